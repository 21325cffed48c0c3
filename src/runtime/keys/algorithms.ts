// SPDX-License-Identifier: Apache-2.0
/**
 * The DNSSEC algorithms that zones can be signed with, in the terms of node:crypto.
 *
 * RFC 3110 and 5702 RSA, RFC 6605 ECDSA, RFC 8080 EdDSA.
 */

export type Algorithm = { readonly name: string } & (
  | { readonly kind: "rsa"; readonly hash: string }
  /** `size`: octets of a coordinate, and of each half of a signature. */
  | { readonly kind: "ec"; readonly hash: string; readonly curve: string; readonly size: number }
  | { readonly kind: "ed25519" | "ed448"; readonly hash: null; readonly curve: string }
);

export const ALGORITHMS: ReadonlyMap<number, Algorithm> = new Map<number, Algorithm>([
  [5, { name: "RSASHA1", kind: "rsa", hash: "sha1" }],
  [7, { name: "RSASHA1-NSEC3-SHA1", kind: "rsa", hash: "sha1" }],
  [8, { name: "RSASHA256", kind: "rsa", hash: "sha256" }],
  [10, { name: "RSASHA512", kind: "rsa", hash: "sha512" }],
  [13, { name: "ECDSAP256SHA256", kind: "ec", hash: "sha256", curve: "P-256", size: 32 }],
  [14, { name: "ECDSAP384SHA384", kind: "ec", hash: "sha384", curve: "P-384", size: 48 }],
  [15, { name: "ED25519", kind: "ed25519", hash: null, curve: "Ed25519" }],
  [16, { name: "ED448", kind: "ed448", hash: null, curve: "Ed448" }],
]);

/** Throws if the algorithm is not supported. */
export function algorithmOf(number: number): Algorithm {
  const algorithm = ALGORITHMS.get(number);
  if (algorithm === undefined) throw new Error(`algorithm ${number} is not supported`);
  return algorithm;
}
