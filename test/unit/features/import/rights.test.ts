// SPDX-License-Identifier: Apache-2.0
/** Names of other servers as patterns, and the rights of a key over several zones. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { patternsOf, rightsOf } from "../../../../src/features/import/rights.ts";

test("names become relative, unless they would then be read as absolute", () => {
  const zone = "example.org";
  assert.deepEqual(patternsOf("WWW.example.org.", "equal", zone), ["www"]);
  assert.deepEqual(patternsOf(zone, "equal", zone), ["@"]);
  assert.deepEqual(patternsOf(zone, "sub", zone), ["*.**"]);
  assert.deepEqual(patternsOf("*.example.org", "subOrEqual", zone), ["**.\\*"]);
  assert.deepEqual(patternsOf(`a.${zone}.${zone}`, "equal", zone), [`a.${zone}.${zone}.`]);
  assert.deepEqual(patternsOf("org", "subOrEqual", "."), ["**.org"]);
});

test("a name above the zone matches all of it or nothing, and an unrelated name matches nothing", () => {
  assert.deepEqual(patternsOf("org", "sub", "example.org"), ["**"]);
  assert.deepEqual(patternsOf("org", "equal", "example.org"), []);
  assert.deepEqual(patternsOf("example.net", "subOrEqual", "example.org"), []);
});

test("zones with equal rules share them, and a key without limits gets no rights", () => {
  const txt = [{ types: ["TXT"] }];
  assert.deepEqual(rightsOf(new Map(Object.entries({ a: txt, b: [{}], c: txt }))), [
    { zones: ["a", "c"], types: ["TXT"] },
    { zones: ["b"] },
  ]);
  assert.equal(rightsOf(new Map([["a", [{}]]])), undefined);
});
