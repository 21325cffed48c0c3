// SPDX-License-Identifier: Apache-2.0
/** Signatures of each kind of key verify by the DNSKEY record alone. */
import assert from "node:assert/strict";
import { generateKeyPairSync } from "node:crypto";
import { test } from "node:test";
import { generateKey, publicKeyOf } from "../../../../src/runtime/keys/key-pair.ts";
import { createSigner } from "../../../../src/runtime/keys/signer.ts";

const messages = { octets: Buffer.from("onethree"), ends: Uint32Array.of(3, 3, 8) };
// Small, as imported keys may be, and quick to make.
const rsa = generateKeyPairSync("rsa", { modulusLength: 1024 }).privateKey.export({
  type: "pkcs8",
  format: "der",
});

for (const [algorithm, size] of [
  [5, 128],
  [7, 128],
  [8, 128],
  [10, 128],
  [13, 64],
  [14, 96],
  [15, 64],
  [16, 114],
] as const) {
  test(`algorithm ${algorithm} signs each message of a batch`, () => {
    const pkcs8 = algorithm < 13 ? rsa : generateKey(algorithm, 257).pkcs8;
    const key = publicKeyOf(pkcs8, algorithm, 257);
    const signatures = createSigner(new Map([[key.id, pkcs8]])).sign(key, messages);
    assert.equal(signatures.length, 3 * size);
    const { verify } = createSigner(new Map());
    const at = (i: number) => signatures.subarray(i * size, (i + 1) * size);
    for (const [i, text] of ["one", "", "three"].entries()) {
      assert.ok(verify(key, Buffer.from(text), at(i)));
    }
    assert.ok(!verify(key, Buffer.from("one"), at(2)));
  });
}

test("signing without the private key throws", () => {
  assert.throws(() => createSigner(new Map()).sign(generateKey(13, 257).key, messages), /missing/);
});
