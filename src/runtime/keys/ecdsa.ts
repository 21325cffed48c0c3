// SPDX-License-Identifier: Apache-2.0
/**
 * Computes ECDSA signatures in batches. With the addon they depend only on key and message
 * (RFC 6979), so all signers of a cluster produce the same octets. Without it they are random, and just
 * as valid.
 *
 * Other side: native/src/addon/ecdsa.hh.
 */
import { sign } from "node:crypto";
import type { Messages } from "../../serving/sign/types.ts";
import type { NativeAddon } from "../dataplane/native-addon.ts";
import { currentAddon } from "../dataplane/native-sources.ts";
import { privateKeyObject } from "./key-pair.ts";

/**
 * Signs each message with the private key `pkcs8`, and returns the signatures one after another.
 * `size` is the octets of each half of a signature, and of the hash.
 */
export type SignEcdsa = (pkcs8: Uint8Array, size: number, messages: Messages) => Uint8Array;

export interface Ecdsa {
  readonly sign: SignEcdsa;
  /** Why equal messages get different signatures; "" if they do not. */
  readonly whyRandom: string;
}

/**
 * Signatures per call of the addon. It is limited because a thread can be terminated only between
 * two calls.
 */
const CALL_SIGNATURES = 512;
/** The most octets that DER adds to the two halves of a signature. */
const DER_OVERHEAD = 8;

/** The public test vector of RFC 6979, A.2.5, with the head of PKCS #8. */
const TEST_VECTOR = {
  pkcs8:
    "3041020100301306072a8648ce3d020106082a8648ce3d030107042730250201010420" +
    "c9afa9d845ba75166b5c215767b1d6934e50c3db36e89b127b8a622b120f6721",
  message: "sample",
  signature:
    "efd48b2aacb6a8fd1140dd9cd45e81d69d2c877b56aaf991c34d0ea84eaf3716" +
    "f7cb1c942d657c41d436c7a1b6e29f65f3e900dbb9aff4064dc4ab2f843acda8",
};

let chosen: Ecdsa | undefined;

/** Returns the implementation for this thread, which is chosen on first use. */
export function currentEcdsa(): Ecdsa {
  chosen ??= chooseEcdsa(currentAddon());
  return chosen;
}

/** For the status: why signers of a cluster make different signatures; "" if they do not. */
export function whyNotDeterministic(): string {
  return currentEcdsa().whyRandom;
}

/** Chooses the addon if it reproduces the test vector, or else Node.js. */
export function chooseEcdsa(addon: Pick<NativeAddon, "signEcdsa"> | null): Ecdsa {
  if (addon === null) return { sign: signByNode, whyRandom: "the addon is not loaded" };

  const byAddon: SignEcdsa = (...batch) => signByAddon(addon, ...batch);
  if (passesTestVector(byAddon)) return { sign: byAddon, whyRandom: "" };

  const whyRandom = `the addon cannot sign by RFC 6979 with OpenSSL ${process.versions.openssl}`;
  return { sign: signByNode, whyRandom };
}

function passesTestVector(signEcdsa: SignEcdsa): boolean {
  const octets = Buffer.from(TEST_VECTOR.message);
  const messages = { octets, ends: Uint32Array.of(octets.length) };
  try {
    const signature = signEcdsa(Buffer.from(TEST_VECTOR.pkcs8, "hex"), 32, messages);
    return Buffer.from(signature).toString("hex") === TEST_VECTOR.signature;
  } catch {
    return false;
  }
}

function signByAddon(
  addon: Pick<NativeAddon, "signEcdsa">,
  pkcs8: Uint8Array,
  size: number,
  { octets, ends }: Messages,
): Uint8Array {
  const signatures = new Uint8Array(2 * size * ends.length);
  const derSizeMax = 2 * size + DER_OVERHEAD;
  const der = new Uint8Array(derSizeMax * Math.min(ends.length, CALL_SIGNATURES));
  // A 0 followed by the ends, so that message i lies between bounds i and i + 1.
  const bounds = new Uint32Array(ends.length + 1);
  bounds.set(ends, 1);

  for (let first = 0; first < ends.length; first += CALL_SIGNATURES) {
    const callBounds = bounds.subarray(first, first + CALL_SIGNATURES + 1);
    const count = callBounds.length - 1;
    if (
      !addon.signEcdsa(pkcs8, 8 * size, octets, callBounds, der.subarray(0, count * derSizeMax))
    ) {
      throw new Error("OpenSSL cannot sign with this key");
    }
    for (let i = 0; i < count; i += 1)
      copyDerSignature(der, i * derSizeMax, signatures, first + i, size);
  }

  return signatures;
}

function signByNode(pkcs8: Uint8Array, size: number, { octets, ends }: Messages): Uint8Array {
  const signatures = new Uint8Array(2 * size * ends.length);
  const key = privateKeyObject(pkcs8);
  ends.forEach((end, i) => {
    const der = sign(`sha${8 * size}`, octets.subarray(ends[i - 1] ?? 0, end), key);
    copyDerSignature(der, 0, signatures, i, size);
  });
  return signatures;
}

/**
 * Converts a DER signature to the DNSSEC format, two integers of `size` octets each, and stores it
 * as signature `index`. Node's own conversion takes longer than signing. With these curves all DER
 * lengths have the short form.
 */
function copyDerSignature(
  der: Uint8Array,
  derStart: number,
  signatures: Uint8Array,
  index: number,
  size: number,
): void {
  // DER has two octets of head, and then for each half a tag, a length and the integer. The integer
  // may be shorter than `size`, or have an extra leading zero, so it is copied backwards from its
  // end.
  for (let half = 1, offset = derStart + 2; half <= 2; half += 1) {
    const length = Math.min(der[offset + 1]!, size);
    const end = (2 * index + half) * size;
    offset += 2 + der[offset + 1]!;
    for (let i = 1; i <= length; i += 1) signatures[end - i] = der[offset - i]!;
  }
}
