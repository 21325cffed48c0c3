// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  parseSigningSecret,
  type Secret,
  seal,
  unseal,
} from "../../../../src/runtime/keys/seal.ts";

const [ONE, TWO] = ["1".repeat(32), "2".repeat(32)];
const secret = parseSigningSecret(ONE) as Secret;

test("a sealed key opens only unchanged, with its secret, zone and id", () => {
  const key = new TextEncoder().encode("a private key");
  const sealed = seal(secret, "a.", "01", key);
  assert.ok(!Buffer.from(sealed).includes("private"));
  assert.deepEqual(unseal(secret, "a.", "01", sealed), key);
  assert.equal(unseal(secret, "b.", "01", sealed), null);
  assert.equal(unseal(secret, "a.", "02", sealed), null);
  assert.equal(unseal(parseSigningSecret(TWO) as Secret, "a.", "01", sealed), null);
  for (const size of [0, 12, 30]) {
    assert.equal(unseal(secret, "a.", "01", sealed.subarray(0, size)), null);
  }
});

test("a file has one long secret, and perhaps the fingerprint of the one before", () => {
  assert.deepEqual(parseSigningSecret(`# made in May\r\n ${ONE}\r\n\n`), secret);
  const replaces = secret.fingerprint;
  assert.partialDeepStrictEqual(parseSigningSecret(`${TWO}\nreplaces ${replaces}\n`), { replaces });
  assert.match(`${parseSigningSecret("short")}`, /at least 32 characters/);
  assert.match(
    `${parseSigningSecret(`${ONE}\n${TWO}`)}`,
    /^only the line `replaces <fingerprint>`/,
  );
});
