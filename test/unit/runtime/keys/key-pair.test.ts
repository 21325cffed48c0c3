// SPDX-License-Identifier: Apache-2.0
/** Private keys and their DNSKEY records. test/slow/dnssec/keys.test.ts compares them with those of ldns. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { generateKeyAsync, publicKeyOf } from "../../../../src/runtime/keys/key-pair.ts";

test("the key of RFC 8080 §6.1 has the tag that is given there", () => {
  const head = Buffer.from("302e020100300506032b657004220420", "hex");
  const seed = Buffer.from("ODIyNjAzODQ2MjgwODAxMjI2NDUxOTAyMDQxNDIyNjI=", "base64");
  assert.equal(publicKeyOf(Buffer.concat([head, seed]), 15, 257).tag, 3613);
});

test("a key of another kind, and an unknown algorithm, are refused", async () => {
  const { key, pkcs8 } = await generateKeyAsync(13, 256);
  assert.deepEqual(publicKeyOf(pkcs8, 13, 256), key);
  assert.throws(() => publicKeyOf(pkcs8, 14, 256), /for P-256, not for ECDSAP384SHA384/);
  assert.throws(() => publicKeyOf(pkcs8, 8, 256), /not for RSASHA256/);
  assert.throws(() => publicKeyOf(pkcs8, 3, 256), /algorithm 3 is not supported/);
});
