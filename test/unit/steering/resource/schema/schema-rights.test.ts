// SPDX-License-Identifier: Apache-2.0
/** Rules that would mean something else than they say are refused, with their field. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { checkWithSchema } from "../../../../../src/steering/resource/issues.ts";
import { placeNowhere } from "../../../../../src/steering/resource/place.ts";
import { keyFields } from "../../../../../src/steering/resource/schema/schema-transfer.ts";

const read = (rule: object) =>
  checkWithSchema(keyFields, { rights: [rule] }, ["k"], placeNowhere(""));

test("a single name or type stands for a list", () => {
  const { value } = read({ zones: "**", names: "_acme-challenge.**", types: "TXT" });
  assert.deepEqual(value?.rights, [
    { zones: ["**"], names: ["_acme-challenge.**"], types: ["TXT"] },
  ]);
});

test("each refusal names its field", () => {
  const zones = ["**"];
  const cases: readonly [object, RegExp][] = [
    [{ names: ["www"] }, /rights\[0\]\.zones is missing/],
    [{ zones, names: [] }, /rights\[0\]\.names/],
    [{ zones, names: ["www*"] }, /names\[0\].*whole labels/],
    [{ zones, types: ["TXTT"] }, /types\[0\].*not a record type.*TXT/],
    [{ zones, types: ["AXFR"] }, /types\[0\].*not a record type/],
    [{ zones, types: ["ANY"] }, /types.*ANY may be used only in a rule with deny/],
    [{ zones, types: ["A"], manage: true }, /manage.*all records/],
    [{ zones, deny: true, manage: true }, /manage.*all records/],
  ];
  for (const [rule, text] of cases) {
    const { value, faults } = read(rule);
    assert.equal(value, null);
    assert.match(faults[0]!.detail, text);
  }
});
