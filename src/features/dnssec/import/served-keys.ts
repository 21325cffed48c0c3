// SPDX-License-Identifier: Apache-2.0
/**
 * Finds out what each key of a zone does at its former signer, from the records that this signer
 * serves, and matches private keys to them. Only signatures that verify count, because flags and
 * the times in key files often disagree with what is served.
 */
import { Type } from "../../../dns/protocol/iana.ts";
import { get16, get32 } from "../../../dns/protocol/sink.ts";
import { soaSerial } from "../../../dns/zone/serial.ts";
import { ALGORITHMS } from "../../../runtime/keys/algorithms.ts";
import { digest, type KeyPair, publicKeyOf } from "../../../runtime/keys/key-pair.ts";
import { createSigner } from "../../../runtime/keys/signer.ts";
import { canonicalizeRdatas, isOfKey, verifyAtApex } from "../../../serving/sign/batch.ts";
import {
  DNSKEY_HEAD_SIZE,
  dnskeyOf,
  flagsOf,
  keyOfDnskey,
} from "../../../serving/sign/key-records.ts";
import type { Role } from "../../../serving/sign/key-state.ts";
import type { PublicKey } from "../../../serving/sign/types.ts";
import type { ApexRecord } from "./apex-records.ts";

export interface ServedKey {
  readonly key: PublicKey;
  readonly role: Role;
  /** It has a valid signature over the DNSKEY records. */
  readonly signsKeys: boolean;
  /** It has a valid signature over the SOA, which stands for the rest of the zone. */
  readonly signsZone: boolean;
}

export interface Served {
  readonly keys: readonly ServedKey[];
  readonly serial: number;
  readonly dnskeyTtlSecs: number;
  readonly largestTtlSecs: number;
  /** When the first signature expires. Seconds of UNIX time. */
  readonly expiresAt: number;
  /** The records of this type at the apex, in canonical form. */
  readonly rdatasOf: (type: number) => readonly Uint8Array[];
}

/** Limits on the work: each key is tried with each signature of its tag, on the control thread. */
const KEYS_MAX = 16;
const SIGNATURES_MAX = 64;

/** Whether the key has the SEP flag, which marks a KSK (RFC 4034 §2.1.1). */
export const isEntryKey = (key: PublicKey): boolean => (flagsOf(dnskeyOf(key)) & 1) === 1;

/**
 * Derives the role of each published key. A string result is the reason why the keys cannot be
 * taken over.
 */
export function analyzeServedKeys(
  apex: Uint8Array,
  records: readonly ApexRecord[],
): Served | string {
  const ofType = (type: number) => records.filter((record) => record.type === type);
  const rdatasOf = (type: number) =>
    canonicalizeRdatas(
      type,
      ofType(type).map(({ rdata }) => rdata),
    );

  const [soa] = rdatasOf(Type.SOA);
  if (soa === undefined) return "there is no SOA record of the zone";
  const dnskeys = rdatasOf(Type.DNSKEY).filter(({ length }) => length > DNSKEY_HEAD_SIZE);
  if (dnskeys.length === 0) return "the zone is not signed there: it has no DNSKEY records";
  const rrsigs = rdatasOf(Type.RRSIG);
  if (dnskeys.length > KEYS_MAX || rrsigs.length > SIGNATURES_MAX) {
    return `the zone has more than ${KEYS_MAX} keys, or ${SIGNATURES_MAX} signatures at its apex`;
  }

  const published = dnskeys.map((dnskey) => keyOfDnskey(dnskey, digest));
  const unsupported = published.find(({ algorithm }) => !ALGORITHMS.has(algorithm));
  if (unsupported)
    return `key ${unsupported.tag} has algorithm ${unsupported.algorithm}, which is not supported`;
  // The RDATA of an RRSIG has the covered type at byte 0, the expiration at byte 8, and the key tag
  // at byte 16 (RFC 4034 §3.1).
  const stray = rrsigs.find((rrsig) => !published.some((key) => isOfKey(rrsig, key)));
  if (stray !== undefined) {
    return `key ${get16(stray, 16)} signs without a DNSKEY record: let the rollover of the algorithm end first`;
  }

  // Verifying needs no private keys.
  const verifier = createSigner(new Map());
  const findSigners = (type: number): PublicKey[] => {
    const rrset = { owner: apex, type, ttl: 0, rdatas: rdatasOf(type) };
    const covering = rrsigs.filter((rrsig) => get16(rrsig, 0) === type);
    return published.filter((key) =>
      covering.some((rrsig) => isOfKey(rrsig, key) && verifyAtApex(verifier, key, rrset, rrsig)),
    );
  };
  const [dnskeySigners, soaSigners] = [findSigners(Type.DNSKEY), findSigners(Type.SOA)];
  if (dnskeySigners.length === 0) return "the DNSKEY records have no valid signature";
  if (soaSigners.length === 0) return "the SOA record has no valid signature";

  const keys = published.map((key): ServedKey => {
    const [signsKeys, signsZone] = [dnskeySigners.includes(key), soaSigners.includes(key)];
    return { key, role: inferRole(key, dnskeySigners, soaSigners), signsKeys, signsZone };
  });
  return {
    keys,
    serial: soaSerial(soa),
    dnskeyTtlSecs: ofType(Type.DNSKEY)[0]!.ttl,
    largestTtlSecs: Math.max(...records.map(({ ttl }) => ttl)),
    expiresAt: Math.min(...rrsigs.map((rrsig) => get32(rrsig, 8))),
    rdatasOf,
  };
}

/**
 * A key with the SEP flag acts as a KSK, unless it signs the zone and not the DNSKEY records. A key
 * without the flag does so only if it signs the DNSKEY records, and no flagged key of its algorithm
 * does. All other keys are ZSKs. A key that acts as a KSK is a CSK (a single key for both jobs) if
 * it signs the zone too, or if its algorithm has no ZSK that does.
 */
function inferRole(
  key: PublicKey,
  dnskeySigners: readonly PublicKey[],
  soaSigners: readonly PublicKey[],
): Role {
  const withSameAlgorithm = (keys: readonly PublicKey[]) =>
    keys.filter((other) => other.algorithm === key.algorithm);
  const hasFlaggedSigner = withSameAlgorithm(dnskeySigners).some(isEntryKey);
  // Many signers let the ZSK sign the DNSKEY set too. A single key need not have the flag of a KSK.
  const actsAsKsk = (candidate: PublicKey): boolean =>
    isEntryKey(candidate)
      ? dnskeySigners.includes(candidate) || !soaSigners.includes(candidate)
      : !hasFlaggedSigner && dnskeySigners.includes(candidate);
  if (!actsAsKsk(key)) return "zsk";
  return soaSigners.includes(key) || withSameAlgorithm(soaSigners).every(actsAsKsk) ? "csk" : "ksk";
}

/**
 * Pairs a private key with the published keys that it belongs to. One RSA key can serve several
 * algorithms.
 */
export function matchPrivateKey({ keys }: Served, pkcs8: Uint8Array): KeyPair[] {
  const ids = [...new Set(keys.map(({ key }) => key.algorithm))].flatMap((algorithm) => {
    try {
      // The flags do not affect the id, so they are 0.
      return publicKeyOf(pkcs8, algorithm, 0).id;
    } catch {
      // The private key does not fit this algorithm.
      return [];
    }
  });
  return keys.filter(({ key }) => ids.includes(key.id)).map(({ key }) => ({ key, pkcs8 }));
}

/** Returns why these private keys are not enough to sign the zone, or "". */
export function whyIncomplete({ keys }: Served, pairs: readonly KeyPair[]): string {
  const signer = createSigner(new Map(pairs.map(({ key, pkcs8 }) => [key.id, pkcs8])));
  // A message of one byte, to test each key with.
  const probe = { octets: Uint8Array.of(0), ends: Uint32Array.of(1) };
  const canSignAndVerify = (key: PublicKey): boolean => {
    try {
      return signer.verify(key, probe.octets, signer.sign(key, probe));
    } catch {
      return false;
    }
  };

  const damaged = pairs.find(({ key }) => !canSignAndVerify(key));
  if (damaged)
    return `the private part of key ${damaged.key.tag} is damaged: its signatures do not verify`;

  const missing = keys
    .filter(({ signsKeys, signsZone }) => signsKeys || signsZone)
    .filter(({ key }) => pairs.every((pair) => pair.key.id !== key.id));
  const names = missing.map(({ key, role }) => `${key.tag} (${role.toUpperCase()})`);
  return names.length === 0
    ? ""
    : `a private key that signs the zone is missing: ${names.join(", ")}`;
}
