// SPDX-License-Identifier: Apache-2.0
/** Fields on the command line. test/e2e/steering/resources.test.ts runs the commands against a server. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseFieldPatch } from "../../../../src/features/resources/run.ts";

test("field values are parsed as YAML, and dots select nested keys", () => {
  const patch = parseFieldPatch([
    "weight=5",
    "v6=2001:db8::",
    "v4=",
    "match.EU/DE=[a, b]",
    "match.NA=c",
  ]);
  const match = { "EU/DE": ["a", "b"], NA: "c" };
  assert.deepEqual(JSON.parse(JSON.stringify(patch)), {
    weight: 5,
    v6: "2001:db8::",
    v4: null,
    match,
  });
  assert.equal(parseFieldPatch(["weight"]), '"weight" is not key=value');
  assert.equal(parseFieldPatch(["pools=[a"]), "the value of pools is not valid YAML");
});
