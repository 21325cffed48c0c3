// SPDX-License-Identifier: Apache-2.0
/**
 * The types of the signer's inputs: keys, the signing spec, and the cryptographic functions that it
 * is given. Keys and specs are plain data, so that they can be sent to a thread and kept in the
 * store. Times are seconds of UNIX time.
 */

/** The public half of a key. */
export interface PublicKey {
  /** Names its file and its row: the first 8 octets of SHA-256 of algorithm and public key, hexadecimal. */
  readonly id: string;
  readonly algorithm: number;
  readonly tag: number;
  /** RDATA of its DNSKEY record, in base64. */
  readonly dnskey: string;
}

/** What a key does at one step of its life. */
export interface KeyUse extends PublicKey {
  /** It is in the DNSKEY set. */
  readonly isPublished: boolean;
  /** It signs DNSKEY, CDS and CDNSKEY. */
  readonly signsKeys: boolean;
  /** It signs all other RRsets. */
  readonly signsZone: boolean;
  /** It has a CDS and a CDNSKEY. */
  readonly isForParent: boolean;
}

/** When signatures are renewed, and how that moves the serial. */
export interface Schedule {
  /** How long a signature is valid, and how often it is made again. */
  readonly validitySecs: number;
  readonly renewSecs: number;
  /**
   * At the time `since`, the served serial was that of the source plus `serialOffset`. Each renewal
   * adds to the offset.
   */
  readonly since: number;
  readonly serialOffset: number;
}

/** With the source, the policies and the time, this decides every octet of a signed zone. */
export interface SigningSpec {
  /** Counts the changes of the spec. */
  readonly step: number;
  /**
   * Empty after `dnssec: off`. The source is then served unsigned, but its serial keeps the offset.
   */
  readonly keys: readonly KeyUse[];
  /** CDS and CDNSKEY ask the parent to remove the DS (RFC 8078 §4). */
  readonly deletesDs: boolean;
  /**
   * The keys were handed over to another signer. Only a source that is signed elsewhere may then
   * replace our signatures.
   */
  readonly isHandedOver?: boolean;
  readonly dnskeyTtlSecs: number;
  readonly denial: "nsec" | "nsec3";
  readonly schedule: Schedule;
  /** While the clock is in doubt, the inception of signatures is moved back by this much. */
  readonly backdatedSecs?: number;
}

/** PKCS #8 in DER, by the id of the key. */
export type PrivateKeys = ReadonlyMap<string, Uint8Array>;

/** Message `i` is `octets[ends[i - 1] ?? 0, ends[i])`. */
export interface Messages {
  readonly octets: Uint8Array;
  readonly ends: Uint32Array;
}

export interface Signer {
  /**
   * The signatures in the form that an RRSIG has, all of one size, concatenated. Throws if the
   * private key is missing.
   */
  sign(key: PublicKey, messages: Messages): Uint8Array;
  /** Verifies with the DNSKEY record alone, without the private key. */
  verify(key: PublicKey, message: Uint8Array, signature: Uint8Array): boolean;
}

/** The RRsets that a policy can give for one type. */
export interface TypeVariants {
  /** The highest TTL that a plan can have. */
  readonly originalTtl: number;
  /** Each RDATA once, in canonical form and order. */
  readonly rdatas: readonly Uint8Array[];
  /** Variant `i` has the records `members[ends[i - 1] ?? 0, ends[i])`, ascending indices into `rdatas`. */
  readonly members: Uint32Array;
  readonly ends: Uint32Array;
}
