// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { octetsDigest } from "../../../../src/state/config/text-digest.ts";

test("equal texts have equal digests", () => {
  const [a, b] = ["zones: {}", "zones: { }"].map((text) => octetsDigest(Buffer.from(text)));
  assert.equal(a, octetsDigest(Buffer.from("zones: {}")));
  assert.notEqual(a, b);
});
