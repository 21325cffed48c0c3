// SPDX-License-Identifier: Apache-2.0
/**
 * Supplies the TSIG code with cryptography from node:crypto: HMAC, and a comparison in constant
 * time.
 */
import { createHmac, createSecretKey, timingSafeEqual } from "node:crypto";
import { remembered } from "../../base/common/remembered.ts";
import type { TsigAlgorithm, TsigCrypto } from "../../dns/protocol/tsig.ts";

const HASHES: Readonly<Record<TsigAlgorithm, string>> = {
  "hmac-sha256": "sha256",
  "hmac-sha384": "sha384",
  "hmac-sha512": "sha512",
  "hmac-sha1": "sha1",
  "hmac-md5": "md5",
};

/**
 * Key objects are cached, because with plain octets Node.js takes five times as long to begin a
 * signature.
 */
const cachedKeyObject = remembered((secret: Uint8Array) => createSecretKey(secret));

export const tsigCrypto: TsigCrypto = {
  begin: (algorithm, secret) => createHmac(HASHES[algorithm], cachedKeyObject(secret)),
  equal: (a, b) => a.length === b.length && timingSafeEqual(a, b),
};
