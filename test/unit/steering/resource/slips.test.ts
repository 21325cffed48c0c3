// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import {
  findCommaSlip,
  findMisspeltKey,
  findSlip,
  suggestValueFix,
} from "../../../../src/steering/resource/slips.ts";

test("a missing or special space after a colon is reported", () => {
  assert.deepEqual(findSlip("  fra:{ latitude: 1 }"), {
    at: 6,
    text: 'a space is missing after the colon: write "fra: …"',
  });
  assert.match(findSlip("  fra: { latitude:1 }")!.text, /"latitude: …"/);
  assert.equal(findSlip("fra:\u00a0{}")!.at, 4);
  assert.match(findSlip("fra:\u00a0{}")!.text, /a no-break space \(U\+00A0\)/);
  assert.match(findSlip("fra:\u2003{}")!.text, /a special space \(U\+2003\)/);
});

test("text that only resembles a typo is not reported", () => {
  const sound = [
    "a: b",
    "a: fe80::1",
    "fe80::1",
    "  db8::/32: x",
    "a: http://b",
    "a: b # c:d\u00a0",
  ];
  for (const line of [...sound, 'a: "b\u00a0c"', "a: 'b,c:d'"])
    assert.equal(findSlip(line), null, line);
});

test("a key that has run together with its value is detected", () => {
  assert.equal(findMisspeltKey("latitude:1", true)?.at, 9);
  assert.equal(findMisspeltKey("a:{ file", false)?.at, 2);
  assert.equal(findMisspeltKey("zones\u00a0", false)?.at, 5);
  for (const key of ["a", "2001:db8::/32", "a:b"])
    assert.equal(findMisspeltKey(key, false), null, key);
});

test("a decimal comma gets a suggestion with a point", () => {
  assert.match(findCommaSlip("-50", "11")!, /write -50\.11$/);
  assert.equal(findCommaSlip("50.1", "11"), null);
  assert.equal(findCommaSlip("50", "a"), null);
  assert.equal(suggestValueFix("50,11", "number"), "; write 50.11");
  assert.match(suggestValueFix("file:x", "object"), /"file: …"/);
  assert.equal(suggestValueFix("x", "object"), "");
  assert.equal(suggestValueFix(1, "string"), "; write it in quotes");
  assert.equal(suggestValueFix(null, "string"), "");
});
