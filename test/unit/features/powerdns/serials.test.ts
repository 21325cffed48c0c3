// SPDX-License-Identifier: Apache-2.0
/** The rules of `soa_edit_api`. */
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  chooseFirstApiSerial,
  findSerialToExceed,
} from "../../../../src/features/powerdns/serials.ts";

const NOW = new Date("2027-01-31T23:00:00Z");
const DATED = { soa_edit_api: "DEFAULT" };

test("a new zone begins at the date, the time, or its own serial", () => {
  const rules = ["DEFAULT", "EPOCH", "INCREASE", "SOA-EDIT-INCREASE"];
  const serials = rules.map((rule) =>
    chooseFirstApiSerial({ soa_edit_api: rule, soa_edit: "INCEPTION-INCREMENT" }, 7, NOW),
  );
  assert.deepEqual(serials, [2027013101, NOW.getTime() / 1000, 8, 2027013101]);
  assert.deepEqual(
    [chooseFirstApiSerial({}, 7, NOW), chooseFirstApiSerial(DATED, 2028010101, NOW)],
    [7, 2028010102],
  );
});

test("a change moves the serial to the day, and never back", () => {
  const serials = [1, 2027013005, 2027013101, 2 ** 32 - 5].map((one) =>
    findSerialToExceed(DATED, one, NOW),
  );
  assert.deepEqual(serials, [2027013100, 2027013100, null, null]);
  assert.equal(findSerialToExceed({}, 1, NOW), null);
});
