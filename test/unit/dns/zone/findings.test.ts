// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { RR_TYPES } from "../../../../src/dns/protocol/iana.ts";
import { createFaultList } from "../../../../src/dns/zone/fault-list.ts";
import {
  describeOwnerAndType,
  mayCoexistWithCname,
  report,
  reportZone,
} from "../../../../src/dns/zone/findings.ts";
import { indexZone } from "../../../../src/dns/zone/owner-index.ts";
import { createSteeredTypes } from "../../../../src/dns/zone/steered.ts";
import { faultTexts, scan } from "./zones.ts";

test("a finding is located at its record, or at the zone as a whole", () => {
  const { value } = scan("\na 5 A 192.0.2.1\n");
  const index = indexZone(value);
  const c = { zone: value, index, apex: -1, steered: createSteeredTypes([]), ...createFaultList() };
  report(c, "ZONE_DUPLICATE", 0, describeOwnerAndType(c, 0));
  reportZone(c, "ZONE_NO_SOA", "none");
  assert.deepEqual(faultTexts(c.faults), [
    "zone:2:1 ~ZONE_DUPLICATE a.example.org. A",
    "zone:0:0 ZONE_NO_SOA none",
  ]);
});

test("only certain types are allowed beside a CNAME", () => {
  const beside = RR_TYPES.filter((row) => mayCoexistWithCname(row.number)).map(
    (row) => row.mnemonic,
  );
  assert.deepEqual(beside, ["CNAME", "SIG", "KEY", "NXT", "RRSIG", "NSEC"]);
});
