// SPDX-License-Identifier: Apache-2.0
/** Makes keys, and converts between the forms of node:crypto and the public key of a DNSKEY record. */
import {
  createPrivateKey,
  createPublicKey,
  generateKeyPair,
  generateKeyPairSync,
  hash,
  type JsonWebKey,
  type KeyObject,
} from "node:crypto";
import { promisify } from "node:util";
import {
  type Digest,
  DNSKEY_HEAD_SIZE,
  dnskeyOf,
  dnskeyRdata,
  keyOfDnskey,
} from "../../serving/sign/key-records.ts";
import type { PublicKey } from "../../serving/sign/types.ts";
import { type Algorithm, algorithmOf } from "./algorithms.ts";

export interface KeyPair {
  readonly key: PublicKey;
  /** DER. */
  readonly pkcs8: Uint8Array;
}

const RSA_BITS = 2048;

/** For the functions of src/serving/sign/key-records.ts. */
export const digest: Digest = (name, octets) => hash(name, octets, "buffer");

/** An RSA key blocks the thread for up to a second. */
export function generateKey(algorithm: number, flags: number): KeyPair {
  return pairOf(generateKeyPairSync(...parametersOf(algorithm)).privateKey, algorithm, flags);
}

/** The same without blocking the thread. */
export async function generateKeyAsync(algorithm: number, flags: number): Promise<KeyPair> {
  const { privateKey } = await promisify(generateKeyPair)(...parametersOf(algorithm));
  return pairOf(privateKey, algorithm, flags);
}

/** The types of node:crypto have one overload for each kind; all give key objects. */
function parametersOf(number: number): ["ec", { namedCurve: string }] {
  const algorithm = algorithmOf(number);
  const options =
    algorithm.kind === "rsa" ? { modulusLength: RSA_BITS } : { namedCurve: algorithm.curve };
  return [algorithm.kind, options] as ["ec", { namedCurve: string }];
}

function pairOf(privateKey: KeyObject, algorithm: number, flags: number): KeyPair {
  const pkcs8 = new Uint8Array(privateKey.export({ type: "pkcs8", format: "der" }));
  // Not from `privateKey`: Node can deadlock if it collects the job that made a key during its export as JWK.
  return { key: publicKeyOf(pkcs8, algorithm, flags), pkcs8 };
}

/** Throws if the octets are no private key of that algorithm. */
export function publicKeyOf(pkcs8: Uint8Array, algorithm: number, flags: number): PublicKey {
  const jwk = createPublicKey(privateKeyObject(pkcs8)).export({ format: "jwk" });
  const publicKey = publicOctets(jwk, algorithmOf(algorithm));
  return keyOfDnskey(dnskeyRdata(flags, algorithm, publicKey), digest);
}

export function privateKeyObject(pkcs8: Uint8Array): KeyObject {
  return createPrivateKey({ key: Buffer.from(pkcs8), type: "pkcs8", format: "der" });
}

function publicOctets(jwk: JsonWebKey, algorithm: Algorithm): Uint8Array {
  const isFit = algorithm.kind === "rsa" ? jwk.kty === "RSA" : jwk.crv === algorithm.curve;
  if (!isFit) throw new Error(`it is a key for ${jwk.crv ?? jwk.kty}, not for ${algorithm.name}`);
  const octets = (text = ""): Buffer => Buffer.from(text, "base64url");
  if (algorithm.kind !== "rsa") return Buffer.concat([octets(jwk.x), octets(jwk.y)]);
  const exponent = octets(jwk.e);
  const { length } = exponent;
  const size = length < 256 ? [length] : [0, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.from(size), exponent, octets(jwk.n)]);
}

/** Throws if the DNSKEY record has no valid key. */
export function publicKeyObject(key: PublicKey): KeyObject {
  const octets = Buffer.from(dnskeyOf(key).subarray(DNSKEY_HEAD_SIZE));
  return createPublicKey({ key: jwkOf(octets, algorithmOf(key.algorithm)), format: "jwk" });
}

function jwkOf(octets: Buffer, algorithm: Algorithm): JsonWebKey {
  const text = (from: number, to?: number): string => octets.toString("base64url", from, to);
  if (algorithm.kind === "rsa") {
    const from = octets[0] === 0 ? 3 : 1;
    const to = from + (octets[0] || octets.readUInt16BE(1));
    return { kty: "RSA", e: text(from, to), n: text(to) };
  }
  if (algorithm.kind !== "ec") return { kty: "OKP", crv: algorithm.curve, x: text(0) };
  return { kty: "EC", crv: algorithm.curve, x: text(0, algorithm.size), y: text(algorithm.size) };
}
