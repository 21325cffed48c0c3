// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  describeAuditEntry,
  groupRepeatedEntries,
  valueLines,
} from "../../../../../src/app/console/activity/deeds.ts";

const entry = (operation: string, parameters = {}) => {
  return {
    at: "2026-01-05T12:00:00Z",
    who: "ana",
    from: "::1",
    operation,
    parameters,
    status: 200,
    detail: "",
  };
};

test("operations are described in words, also unknown ones", () => {
  assert.equal(
    describeAuditEntry(entry("putResource", { kind: "pools", id: "{zone}" })),
    "Set the pool {zone}",
  );
  assert.equal(
    describeAuditEntry(entry("powerdns.changeZone", { id: "a." })),
    "Change zone a. (PowerDNS API)",
  );
  assert.deepEqual(valueLines('[{"name":"a","data":["x","y"]}]'), ["name: a, data: x, y"]);
  assert.deepEqual(valueLines('[{"na'), ['[{"na…']);
});

test("repeated entries are grouped, but the order of changes is kept", () => {
  const names = ["drain", "undrain", "drain", "drain", "sendVerdicts", "reload", "sendVerdicts"];
  assert.deepEqual(
    groupRepeatedEntries(names.map((one) => entry(one))).map(
      (all) => `${all[0].operation} ${all.length}`,
    ),
    ["sendVerdicts 2", "reload 1", "drain 2", "undrain 1", "drain 1"],
  );
});

test("the end of a forced state is named by that state", () => {
  const titleOf = (parameters: object) => describeAuditEntry(entry("forceAuto", parameters));
  assert.equal(titleOf({ subject: "pop:fra", ended: "draining" }), "End the drain of pop:fra");
  assert.equal(titleOf({ subject: "pop:fra" }), "End the forced state of pop:fra");
  assert.equal(titleOf({ all: "true" }), "End all forced states");
});

test("refusals with different causes are not grouped", () => {
  const refusals = ["a", "b", "b"].map((detail) => ({ ...entry("reload"), status: 422, detail }));
  assert.deepEqual(
    groupRepeatedEntries(refusals).map(({ length }) => length),
    [2, 1],
  );
});
