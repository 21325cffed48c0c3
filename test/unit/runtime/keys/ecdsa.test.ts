// SPDX-License-Identifier: Apache-2.0
/** ECDSA with the addon, without it, and with an OpenSSL that does not know RFC 6979. */
import assert from "node:assert/strict";
import { sign, verify } from "node:crypto";
import { test } from "node:test";
import { chooseEcdsa } from "../../../../src/runtime/keys/ecdsa.ts";
import { generateKey, privateKeyObject } from "../../../../src/runtime/keys/key-pair.ts";
import { nativeForTests } from "../../../support/native.ts";

const { addon, reason: skip } = nativeForTests();
const { pkcs8 } = generateKey(13, 257);
const options = { key: privateKeyObject(pkcs8), dsaEncoding: "ieee-p1363" } as const;
const octets = new Uint8Array(Uint16Array.from({ length: 600 }, (_, i) => i).buffer);
const batchOf = (length: number) => ({
  octets,
  ends: Uint32Array.from({ length }, (_, i) => 2 * i + 2),
});
const isValid = (all: Uint8Array, i: number): boolean =>
  verify("sha256", octets.subarray(2 * i, 2 * i + 2), options, all.subarray(64 * i, 64 * i + 64));

test("the addon gives equal signatures for equal input, also across its calls", { skip }, () => {
  const ecdsa = chooseEcdsa(addon);
  assert.equal(ecdsa.whyRandom, "");
  const all = ecdsa.sign(pkcs8, 32, batchOf(600));
  assert.deepEqual(ecdsa.sign(pkcs8, 32, batchOf(3)), all.subarray(0, 3 * 64));
  // One integer in 256 is short.
  const short = [...Array(600).keys()].filter((i) => all[64 * i] === 0 || all[64 * i + 32] === 0);
  for (const i of [0, 1, 511, 512, 599, ...short]) assert.ok(isValid(all, i), `signature ${i}`);
  assert.equal(ecdsa.sign(pkcs8, 32, batchOf(0)).length, 0);
});

test("the addon refuses damaged keys, other curves and bad bounds", { skip }, () => {
  const { sign } = chooseEcdsa(addon);
  for (const key of [new Uint8Array(), pkcs8.subarray(0, 40), generateKey(14, 257).pkcs8]) {
    assert.throws(() => sign(key, 32, batchOf(1)), /cannot sign/);
  }
  assert.throws(() => sign(pkcs8, 32, batchOf(601)), /cannot sign/);
});

test("without the addon signatures are valid, and reported as random", () => {
  const ecdsa = chooseEcdsa(null);
  assert.match(ecdsa.whyRandom, /addon/);
  const all = ecdsa.sign(pkcs8, 32, batchOf(8));
  for (let i = 0; i < 8; i += 1) assert.ok(isValid(all, i));
});

test("an OpenSSL that ignores the request for RFC 6979 is noticed", () => {
  const ecdsa = chooseEcdsa({
    signEcdsa(key, _bits, message, _ends, out) {
      out.set(sign("sha256", message, privateKeyObject(key)));
      return true;
    },
  });
  assert.match(ecdsa.whyRandom, /RFC 6979/);
  assert.ok(isValid(ecdsa.sign(pkcs8, 32, batchOf(2)), 1));
  assert.match(chooseEcdsa({ signEcdsa: () => false }).whyRandom, /RFC 6979/);
});
