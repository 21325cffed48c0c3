// SPDX-License-Identifier: Apache-2.0
/**
 * The records that signing adds to the apex or changes there: SOA, DNSKEY, CDS, CDNSKEY and
 * NSEC3PARAM. Such records of other providers in the source are published beside ours.
 *
 * RFC 7344 CDS and CDNSKEY; RFC 8078 §4 removing the DS; RFC 8901 §2.1.2 several providers;
 * RFC 9276 §3.1 parameters of NSEC3; RFC 9077 §3 TTL of denial.
 */
import type { Fault } from "../../base/common/faults.ts";
import { sameOctets } from "../../base/common/octets.ts";
import { VARIANT_KEYS_MAX } from "../../base/layout/limits.ts";
import { HASH_LABEL_SIZE } from "../../dns/protocol/hash-label.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { NAME_SIZE_MAX, nameToText } from "../../dns/protocol/names.ts";
import { get32 } from "../../dns/protocol/sink.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { serialAdd, soaSerial, soaWithSerial } from "../../dns/zone/serial.ts";
import type { Digest } from "../table/digest.ts";
import type { ShardNode } from "../table/shard-nodes.ts";
import { canonicalizeRdatas } from "./batch.ts";
import { DS_SHA256, dnskeyOf, dsRdata, keyTag } from "./key-records.ts";
import { makeSigningFault, refuseSigning } from "./refusal.ts";
import type { KeyUse, SigningSpec } from "./types.ts";

/**
 * The types that are signed by the keys with `signsKeys` (the KSKs), and not by those with
 * `signsZone`.
 */
export const KEY_TYPES: ReadonlySet<number> = new Set([Type.DNSKEY, Type.CDS, Type.CDNSKEY]);

/** SHA-1, no flags, no iterations, no salt: an NSEC3PARAM, and the beginning of each NSEC3. */
export const NSEC3_PARAMETERS = Uint8Array.of(1, 0, 0, 0, 0);

/** The RDATA that ask the parent to remove the DS (RFC 8078 §4). */
const DELETE_CDS = Uint8Array.of(0, 0, 0, 0, 0);
const DELETE_CDNSKEY = Uint8Array.of(0, 0, 3, 0, 0);

/** The keys that have this role, in the order of their RRSIGs. */
export function listKeysWithRole({ keys }: SigningSpec, use: "signsKeys" | "signsZone"): KeyUse[] {
  return keys.filter((key) => key[use]).sort((a, b) => a.algorithm - b.algorithm || a.tag - b.tag);
}

/**
 * The TTL of negative answers, and so of NSEC and NSEC3: the lower of the SOA's TTL and its last
 * field, MINIMUM.
 */
export function denialTtlOf({ ttl, rdatas: [rdata] }: RRset): number {
  return Math.min(ttl, get32(rdata!, rdata!.length - 4));
}

/** Refuses a spec with keys by which no validator would accept the zone. */
export function checkSigningSpec(spec: SigningSpec, apex: Uint8Array): void {
  const zone = nameToText(apex);
  const refuseKeys = (problem: string): never =>
    refuseSigning("DNSSEC_KEYS_UNUSABLE", `${zone}: ${problem}`);

  const tags = new Set<string>();
  for (const key of spec.keys) {
    const { algorithm, tag } = key;
    const dnskey = dnskeyOf(key);
    // Octet 3 of a DNSKEY's RDATA is its algorithm.
    if (keyTag(dnskey) !== tag || dnskey[3] !== algorithm) {
      refuseKeys(`the key with the tag ${tag} does not match its DNSKEY`);
    }
    if (tags.has(`${algorithm} ${tag}`)) refuseKeys(`two keys have the tag ${tag}`);
    tags.add(`${algorithm} ${tag}`);
  }

  const published = spec.keys.filter((key) => key.isPublished);
  if (!published.some((key) => key.signsKeys)) refuseKeys("no published key signs the DNSKEY set");
  if (!published.some((key) => key.signsZone)) refuseKeys("no published key signs the zone");

  if (listKeysWithRole(spec, "signsZone").length > VARIANT_KEYS_MAX) {
    refuseKeys(`more than ${VARIANT_KEYS_MAX} keys sign the zone`);
  }
  if (spec.denial === "nsec3" && apex.length + HASH_LABEL_SIZE > NAME_SIZE_MAX) {
    refuseKeys("the name of the zone is too long for NSEC3; use `denial: nsec`");
  }
}

/**
 * Builds the apex as it is served, still without signatures and NSEC. `serialOffset` is added to
 * the serial of the source. Warnings are added to `warnings`.
 */
export function buildServedApex(
  node: ShardNode,
  spec: SigningSpec,
  serialOffset: number,
  digest: Digest,
  warnings: Fault[],
): ShardNode {
  const owner = node.name;
  const rrsets = new Map(node.rrsets);
  const put = (type: number, ttl: number, rdatas: readonly Uint8Array[]): void => {
    if (rdatas.length === 0) rrsets.delete(type);
    else rrsets.set(type, { owner, type, ttl, rdatas: canonicalizeRdatas(type, rdatas) });
  };
  // The records that the source already has. They belong to other providers.
  const foreign = (type: number): readonly Uint8Array[] => node.rrsets.get(type)?.rdatas ?? [];

  const soa = rrsets.get(Type.SOA)!;
  const rdatas = soa.rdatas.map((rdata) =>
    limitSoaTimes(soaWithSerial(rdata, serialAdd(soaSerial(rdata), serialOffset)), spec),
  );
  rrsets.set(Type.SOA, { ...soa, rdatas });

  // Signing changes the zone, so the digest of the source would be wrong.
  if (rrsets.delete(Type.ZONEMD)) {
    warnings.push(
      makeSigningFault("DNSSEC_ZONEMD", `the ZONEMD of ${nameToText(owner)} is not served`),
    );
  }
  // After `dnssec: off` there are no keys, and only the serial differs from the source.
  if (spec.keys.length === 0) return { ...node, rrsets };

  const ttl = spec.dnskeyTtlSecs;
  const published = spec.keys.filter((key) => key.isPublished).map(dnskeyOf);
  put(Type.DNSKEY, ttl, [...published, ...foreign(Type.DNSKEY)]);
  warnings.push(...foreign(Type.DNSKEY).flatMap((dnskey) => checkForeignKey(dnskey, spec, owner)));

  const forParent = spec.keys.filter((key) => key.isForParent).map(dnskeyOf);
  const digests = forParent.map((dnskey) =>
    dsRdata(owner, dnskey, DS_SHA256, (_, octets) => digest(octets)),
  );
  for (const [type, ownRdatas, deletion] of [
    [Type.CDS, digests, DELETE_CDS],
    [Type.CDNSKEY, forParent, DELETE_CDNSKEY],
  ] as const) {
    // The record that requests removal of the DS must be alone in its RRset. If we request removal,
    // all other records are dropped. If we publish keys for the parent, another provider's request
    // is dropped.
    const others = foreign(type).filter(
      (rdata) => ownRdatas.length === 0 || !sameOctets(rdata, deletion),
    );
    put(type, ttl, spec.deletesDs ? [deletion] : [...ownRdatas, ...others]);
  }

  put(Type.NSEC3PARAM, denialTtlOf(soa), spec.denial === "nsec3" ? [NSEC3_PARAMETERS] : []);
  return { ...node, rrsets };
}

/**
 * A secondary that loses its primary just before a renewal keeps the old signatures, so the zone must
 * expire there before they do (RFC 6781 §4.4.1). It then needs several refreshes within that time.
 */
function limitSoaTimes(rdata: Uint8Array, { keys, schedule }: SigningSpec): Uint8Array {
  // REFRESH, RETRY and EXPIRE are followed only by MINIMUM.
  const [refreshAt, retryAt, expireAt] = [rdata.length - 16, rdata.length - 12, rdata.length - 8];
  const leftSecs = schedule.validitySecs - schedule.renewSecs;
  if (keys.length === 0 || get32(rdata, expireAt) >>> 0 <= leftSecs) return rdata;

  const limited = Uint8Array.from(rdata);
  const view = new DataView(limited.buffer);
  view.setUint32(expireAt, leftSecs);
  for (const at of [refreshAt, retryAt])
    view.setUint32(at, Math.min(view.getUint32(at), Math.ceil(leftSecs / 4)));
  return limited;
}

/**
 * Warns of another provider's DNSKEY with an unused algorithm or a colliding tag. The key is still
 * published, because the answers of that provider need it.
 */
function checkForeignKey(dnskey: Uint8Array, { keys }: SigningSpec, apex: Uint8Array): Fault[] {
  if (keys.some((key) => sameOctets(dnskeyOf(key), dnskey))) return [];

  const [algorithm, tag] = [dnskey[3], keyTag(dnskey)];
  const sameAlgorithm = keys.filter((key) => key.algorithm === algorithm);
  const keyText = `the DNSKEY with the tag ${tag} in ${nameToText(apex)}`;
  if (!sameAlgorithm.some((key) => key.signsZone)) {
    const detail = `${keyText} has the algorithm ${algorithm}, with which the zone is not signed`;
    return [
      makeSigningFault("DNSSEC_FOREIGN_KEY", `${detail}; remove it, or set the same \`algorithm\``),
    ];
  }

  if (!sameAlgorithm.some((key) => key.tag === tag)) return [];
  const detail = `${keyText} has the tag of one of the zone's own keys; replace one of the two`;
  return [makeSigningFault("DNSSEC_FOREIGN_KEY", detail)];
}
