// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createZoneNameTest } from "../../../../src/features/zones/zone-search.ts";

const ZONES = [".", "a.test.", "sub.a.test.", "other.example.", "xn--bcher-kva.test."];

function found(text: string) {
  const { named, matches } = createZoneNameTest(text, (apex) => ZONES.includes(apex));
  return [named, ZONES.filter(matches)];
}

test("a part of a name finds zones, and a host name the closest one", () => {
  assert.deepEqual(found(""), [undefined, ZONES]);
  assert.deepEqual(found("THER.ex"), [undefined, ["other.example."]]);
  assert.deepEqual(found("www.SUB.a.test."), ["sub.a.test.", ["sub.a.test."]]);
  assert.equal(found(".")[0], ".");
});

test("an international name is found in both forms", () => {
  for (const text of ["BÜCH", "bu\u0308ch", "xn--bch", "www.bücher.test"])
    assert.deepEqual(found(text)[1], ["xn--bcher-kva.test."], text);
});
