// SPDX-License-Identifier: Apache-2.0
/** Names of other servers as patterns, and the rights of a key over several zones. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { buildKeyRights, buildNamePatterns } from "../../../../src/features/import/rights.ts";

test("names become relative, unless they would then be read as absolute", () => {
  const zone = "example.org";
  assert.deepEqual(buildNamePatterns("WWW.example.org.", "equal", zone), ["www"]);
  assert.deepEqual(buildNamePatterns(zone, "equal", zone), ["@"]);
  assert.deepEqual(buildNamePatterns(zone, "sub", zone), ["*.**"]);
  assert.deepEqual(buildNamePatterns("*.example.org", "subOrEqual", zone), ["**.\\*"]);
  assert.deepEqual(buildNamePatterns(`a.${zone}.${zone}`, "equal", zone), [`a.${zone}.${zone}.`]);
  assert.deepEqual(buildNamePatterns("org", "subOrEqual", "."), ["**.org"]);
});

test("a name above the zone matches all of it or nothing, and an unrelated name matches nothing", () => {
  assert.deepEqual(buildNamePatterns("org", "sub", "example.org"), ["**"]);
  assert.deepEqual(buildNamePatterns("org", "equal", "example.org"), []);
  assert.deepEqual(buildNamePatterns("example.net", "subOrEqual", "example.org"), []);
});

test("zones with equal rules share them, and a key without limits gets no rights", () => {
  const txt = [{ types: ["TXT"] }];
  assert.deepEqual(buildKeyRights(new Map(Object.entries({ a: txt, b: [{}], c: txt }))), [
    { zones: ["a", "c"], types: ["TXT"] },
    { zones: ["b"] },
  ]);
  assert.equal(buildKeyRights(new Map([["a", [{}]]])), undefined);
});
