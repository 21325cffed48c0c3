// SPDX-License-Identifier: Apache-2.0
/**
 * The records that describe a key: DNSKEY with its tag, and DS. CDNSKEY and CDS have the same RDATA.
 *
 * RFC 4034 §2 DNSKEY, §5 DS, appendix B tag; RFC 4509 SHA-256; RFC 6605 §2 SHA-384.
 */
import { base64Text, hexText } from "../../dns/protocol/fields-code.ts";
import { lowerName } from "../../dns/protocol/names.ts";
import type { PublicKey } from "./types.ts";

/** Flags of a key that only signs the zone. */
export const FLAGS_ZSK = 256;
/** Flags of a key that a DS may point to: a KSK, or a single key. */
export const FLAGS_KSK = 257;
/** Octets of a DNSKEY before its public key: flags, protocol and algorithm. */
export const DNSKEY_HEAD_SIZE = 4;

/** The hash functions of DS records, by digest type. SHA-1 is only for comparing with a parent's DS. */
export const DS_HASHES = { 1: "sha1", 2: "sha256", 4: "sha384" } as const;
/** The digest type of the DS records that Azimuth makes (RFC 8624 §3.3). */
export const DS_SHA256 = 2;
export type DigestType = keyof typeof DS_HASHES;
export type Digest = (name: (typeof DS_HASHES)[DigestType], octets: Uint8Array) => Uint8Array;

export function dnskeyRdata(flags: number, algorithm: number, publicKey: Uint8Array): Uint8Array {
  const rdata = new Uint8Array(DNSKEY_HEAD_SIZE + publicKey.length);
  rdata.set([flags >> 8, flags & 0xff, 3, algorithm]);
  rdata.set(publicKey, DNSKEY_HEAD_SIZE);
  return rdata;
}

/** The RDATA of the key's DNSKEY record. */
export function dnskeyOf({ dnskey }: Pick<PublicKey, "dnskey">): Uint8Array {
  const text = atob(dnskey);
  const rdata = new Uint8Array(text.length);
  for (let i = 0; i < text.length; i += 1) rdata[i] = text.charCodeAt(i);
  return rdata;
}

export function flagsOf(dnskey: Uint8Array): number {
  return (dnskey[0]! << 8) | dnskey[1]!;
}

/** The key tag (RFC 4034 appendix B). Algorithm 1 has another rule, but may not be used. */
export function keyTag(dnskey: Uint8Array): number {
  let sum = 0;
  for (let i = 0; i < dnskey.length; i += 1) sum += i % 2 === 0 ? dnskey[i]! << 8 : dnskey[i]!;
  return (sum + (sum >>> 16)) & 0xffff;
}

/** The key that the RDATA of a DNSKEY record describes. */
export function keyOfDnskey(dnskey: Uint8Array, digest: Digest): PublicKey {
  // The id hashes the RDATA from the algorithm on, so a key keeps its id if its flags change.
  const id = hexText(digest("sha256", dnskey.subarray(DNSKEY_HEAD_SIZE - 1)), 0, 8);
  return {
    id,
    algorithm: dnskey[3]!,
    tag: keyTag(dnskey),
    dnskey: base64Text(dnskey, 0, dnskey.length),
  };
}

/** `apex` is in wire form. */
export function dsRdata(
  apex: Uint8Array,
  dnskey: Uint8Array,
  digestType: DigestType,
  digest: Digest,
): Uint8Array {
  const tag = keyTag(dnskey);
  const hash = digest(DS_HASHES[digestType], Uint8Array.of(...lowerName(apex), ...dnskey));
  return Uint8Array.of(tag >> 8, tag & 0xff, dnskey[3]!, digestType, ...hash);
}

/** Flags, protocol, algorithm and public key, as in a zone file. */
export function dnskeyText(dnskey: Uint8Array): string {
  const publicKey = base64Text(dnskey, DNSKEY_HEAD_SIZE, dnskey.length - DNSKEY_HEAD_SIZE);
  return `${flagsOf(dnskey)} ${dnskey[2]} ${dnskey[3]} ${publicKey}`;
}

/** Tag, algorithm, digest type and digest, as in a zone file. */
export function dsText(ds: Uint8Array): string {
  return `${(ds[0]! << 8) | ds[1]!} ${ds[2]} ${ds[3]} ${hexText(ds, 4, ds.length - 4).toUpperCase()}`;
}
