// SPDX-License-Identifier: Apache-2.0
/**
 * Generates DNSSEC key pairs, and converts between the key formats of node:crypto and the public
 * key of a DNSKEY record.
 */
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
  return keyObjectToPair(
    generateKeyPairSync(...buildKeyParameters(algorithm)).privateKey,
    algorithm,
    flags,
  );
}

/** The same without blocking the thread. */
export async function generateKeyAsync(algorithm: number, flags: number): Promise<KeyPair> {
  const { privateKey } = await promisify(generateKeyPair)(...buildKeyParameters(algorithm));
  return keyObjectToPair(privateKey, algorithm, flags);
}

/**
 * Returns the arguments for generating a key. The cast picks one overload of node:crypto; all of
 * them return key objects.
 */
function buildKeyParameters(number: number): ["ec", { namedCurve: string }] {
  const algorithm = algorithmOf(number);
  const options =
    algorithm.kind === "rsa" ? { modulusLength: RSA_BITS } : { namedCurve: algorithm.curve };
  return [algorithm.kind, options] as ["ec", { namedCurve: string }];
}

function keyObjectToPair(privateKey: KeyObject, algorithm: number, flags: number): KeyPair {
  const pkcs8 = new Uint8Array(privateKey.export({ type: "pkcs8", format: "der" }));
  // Not from `privateKey`: Node can deadlock if it collects the job that made a key during its export as JWK.
  return { key: publicKeyOf(pkcs8, algorithm, flags), pkcs8 };
}

/** Derives the public key. Throws if `pkcs8` is not a private key of that algorithm. */
export function publicKeyOf(pkcs8: Uint8Array, algorithm: number, flags: number): PublicKey {
  const jwk = createPublicKey(privateKeyObject(pkcs8)).export({ format: "jwk" });
  const publicKey = jwkToDnskeyOctets(jwk, algorithmOf(algorithm));
  return keyOfDnskey(dnskeyRdata(flags, algorithm, publicKey), digest);
}

export function privateKeyObject(pkcs8: Uint8Array): KeyObject {
  return createPrivateKey({ key: Buffer.from(pkcs8), type: "pkcs8", format: "der" });
}

function jwkToDnskeyOctets(jwk: JsonWebKey, algorithm: Algorithm): Uint8Array {
  const fitsAlgorithm = algorithm.kind === "rsa" ? jwk.kty === "RSA" : jwk.crv === algorithm.curve;
  if (!fitsAlgorithm)
    throw new Error(`it is a key for ${jwk.crv ?? jwk.kty}, not for ${algorithm.name}`);

  const decode = (text = ""): Buffer => Buffer.from(text, "base64url");
  if (algorithm.kind !== "rsa") return Buffer.concat([decode(jwk.x), decode(jwk.y)]);

  // RSA has the length of the exponent, the exponent, and the modulus (RFC 3110 §2).
  const exponent = decode(jwk.e);
  const { length } = exponent;
  const lengthOctets = length < 256 ? [length] : [0, length >> 8, length & 0xff];
  return Buffer.concat([Buffer.from(lengthOctets), exponent, decode(jwk.n)]);
}

/** Throws if the DNSKEY record has no valid key. */
export function publicKeyObject(key: PublicKey): KeyObject {
  const octets = Buffer.from(dnskeyOf(key).subarray(DNSKEY_HEAD_SIZE));
  return createPublicKey({
    key: dnskeyOctetsToJwk(octets, algorithmOf(key.algorithm)),
    format: "jwk",
  });
}

function dnskeyOctetsToJwk(octets: Buffer, algorithm: Algorithm): JsonWebKey {
  const encode = (from: number, to?: number): string => octets.toString("base64url", from, to);
  if (algorithm.kind === "rsa") {
    const exponentStart = octets[0] === 0 ? 3 : 1;
    const exponentEnd = exponentStart + (octets[0] || octets.readUInt16BE(1));
    return { kty: "RSA", e: encode(exponentStart, exponentEnd), n: encode(exponentEnd) };
  }

  if (algorithm.kind !== "ec") return { kty: "OKP", crv: algorithm.curve, x: encode(0) };
  return {
    kty: "EC",
    crv: algorithm.curve,
    x: encode(0, algorithm.size),
    y: encode(algorithm.size),
  };
}
