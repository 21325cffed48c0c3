// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { commaSlip, keySlip, meantBy, slipIn } from "../../../../src/steering/resource/slips.ts";

test("a missing or special space after a colon is reported", () => {
  assert.deepEqual(slipIn("  fra:{ latitude: 1 }"), {
    at: 6,
    text: 'a space is missing after the colon: write "fra: …"',
  });
  assert.match(slipIn("  fra: { latitude:1 }")!.text, /"latitude: …"/);
  assert.equal(slipIn("fra:\u00a0{}")!.at, 4);
  assert.match(slipIn("fra:\u00a0{}")!.text, /a no-break space \(U\+00A0\)/);
  assert.match(slipIn("fra:\u2003{}")!.text, /a special space \(U\+2003\)/);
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
    assert.equal(slipIn(line), null, line);
});

test("a key that has run together with its value is detected", () => {
  assert.equal(keySlip("latitude:1", true)?.at, 9);
  assert.equal(keySlip("a:{ file", false)?.at, 2);
  assert.equal(keySlip("zones\u00a0", false)?.at, 5);
  for (const key of ["a", "2001:db8::/32", "a:b"]) assert.equal(keySlip(key, false), null, key);
});

test("a decimal comma gets a suggestion with a point", () => {
  assert.match(commaSlip("-50", "11")!, /write -50\.11$/);
  assert.equal(commaSlip("50.1", "11"), null);
  assert.equal(commaSlip("50", "a"), null);
  assert.equal(meantBy("50,11", "number"), "; write 50.11");
  assert.match(meantBy("file:x", "object"), /"file: …"/);
  assert.equal(meantBy("x", "object"), "");
  assert.equal(meantBy(1, "string"), "; write it in quotes");
  assert.equal(meantBy(null, "string"), "");
});
