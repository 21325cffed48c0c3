// SPDX-License-Identifier: Apache-2.0
/**
 * What each key of a zone does at its former signer. Only signatures that verify count: flags and the
 * times in key files often say something else.
 */
import { Type } from "../../../dns/protocol/iana.ts";
import { get16, get32 } from "../../../dns/protocol/sink.ts";
import { soaSerial } from "../../../dns/zone/serial.ts";
import { ALGORITHMS } from "../../../runtime/keys/algorithms.ts";
import { digest, type KeyPair, publicKeyOf } from "../../../runtime/keys/key-pair.ts";
import { createSigner } from "../../../runtime/keys/signer.ts";
import { canonicalSet, isOfKey, verifyAtApex } from "../../../serving/sign/batch.ts";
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
  readonly signsKeys: boolean;
  readonly signsZone: boolean;
}

export interface Served {
  readonly keys: readonly ServedKey[];
  readonly serial: number;
  readonly dnskeyTtlSecs: number;
  readonly largestTtlSecs: number;
  /** Of the first signature. */
  readonly expiresAt: number;
  readonly rdatasOf: (type: number) => readonly Uint8Array[];
}

/** Each key is tried with each signature of its tag, on the control thread. */
const KEYS_MAX = 16;
const SIGNATURES_MAX = 64;

export const isEntryKey = (key: PublicKey): boolean => (flagsOf(dnskeyOf(key)) & 1) === 1;

/** A text says why the keys cannot be taken over. */
export function servedOf(apex: Uint8Array, records: readonly ApexRecord[]): Served | string {
  const ofType = (type: number) => records.filter((one) => one.type === type);
  const rdatasOf = (type: number) =>
    canonicalSet(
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
  const published = dnskeys.map((one) => keyOfDnskey(one, digest));
  const odd = published.find(({ algorithm }) => !ALGORITHMS.has(algorithm));
  if (odd) return `key ${odd.tag} has algorithm ${odd.algorithm}, which is not supported`;
  const stray = rrsigs.find((rrsig) => !published.some((key) => isOfKey(rrsig, key)));
  if (stray !== undefined) {
    return `key ${get16(stray, 16)} signs without a DNSKEY record: let the rollover of the algorithm end first`;
  }
  const verifier = createSigner(new Map());
  const signersOf = (type: number): PublicKey[] => {
    const rrset = { owner: apex, type, ttl: 0, rdatas: rdatasOf(type) };
    const own = rrsigs.filter((rrsig) => get16(rrsig, 0) === type);
    return published.filter((key) =>
      own.some((rrsig) => isOfKey(rrsig, key) && verifyAtApex(verifier, key, rrset, rrsig)),
    );
  };
  const [ofKeys, ofZone] = [signersOf(Type.DNSKEY), signersOf(Type.SOA)];
  if (ofKeys.length === 0) return "the DNSKEY records have no valid signature";
  if (ofZone.length === 0) return "the SOA record has no valid signature";
  const keys = published.map((key): ServedKey => {
    const [signsKeys, signsZone] = [ofKeys.includes(key), ofZone.includes(key)];
    return { key, role: roleOf(key, ofKeys, ofZone), signsKeys, signsZone };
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

function roleOf(key: PublicKey, ofKeys: readonly PublicKey[], ofZone: readonly PublicKey[]): Role {
  const alike = (keys: readonly PublicKey[]) => keys.filter((k) => k.algorithm === key.algorithm);
  const hasEntry = alike(ofKeys).some(isEntryKey);
  // Many signers let the ZSK sign the DNSKEY set too. A single key need not have the flag of a KSK.
  const isEntry = (one: PublicKey): boolean =>
    isEntryKey(one)
      ? ofKeys.includes(one) || !ofZone.includes(one)
      : !hasEntry && ofKeys.includes(one);
  if (!isEntry(key)) return "zsk";
  return ofZone.includes(key) || alike(ofZone).every(isEntry) ? "csk" : "ksk";
}

/** The published keys that this is the private half of. One RSA key can serve several algorithms. */
export function pairsOf({ keys }: Served, pkcs8: Uint8Array): KeyPair[] {
  const ids = [...new Set(keys.map(({ key }) => key.algorithm))].flatMap((algorithm) => {
    try {
      return publicKeyOf(pkcs8, algorithm, 0).id;
    } catch {
      // It is of another kind.
      return [];
    }
  });
  return keys.filter(({ key }) => ids.includes(key.id)).map(({ key }) => ({ key, pkcs8 }));
}

/** Why these private keys are not enough; "" if they are. */
export function whyIncomplete({ keys }: Served, pairs: readonly KeyPair[]): string {
  const signer = createSigner(new Map(pairs.map(({ key, pkcs8 }) => [key.id, pkcs8])));
  const probe = { octets: Uint8Array.of(0), ends: Uint32Array.of(1) };
  const isSound = (key: PublicKey): boolean => {
    try {
      return signer.verify(key, probe.octets, signer.sign(key, probe));
    } catch {
      return false;
    }
  };
  const damaged = pairs.find(({ key }) => !isSound(key));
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
