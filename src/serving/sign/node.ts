// SPDX-License-Identifier: Apache-2.0
/**
 * Signs one name of a zone. It takes a node of the unsigned zone (the "source") and returns it with
 * its NSEC record, its RRSIGs and, for steered types, a block with a signature for each possible
 * answer ("variant"). A "link" is the name's NSEC or NSEC3 record in the chain. A steered type may
 * have no answer for some client, so it also gets a signed "NODATA record": a copy of the link
 * without that type.
 *
 * Invariants
 *   N1  Only authoritative data is signed: at a cut DS and NSEC, below a cut or a DNAME nothing.
 *   N2  A name's record in the chain lists each type that the name can answer with. The NODATA record
 *       of a steered type lacks that one type and no other, or resolvers would deny the others from
 *       their caches (RFC 8198).
 *   N3  The chain denies the types of a policy without endpoints only for its `negativeTtlSecs`.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import type { Fault } from "../../base/common/faults.ts";
import { NODE_FLAG_APEX } from "../../base/layout/gen/enums.ts";
import { rrsetSizeMax } from "../../base/layout/limits.ts";
import { readReflectedTypes } from "../../dns/protocol/fields-reflect.ts";
import { Type, typeText } from "../../dns/protocol/iana.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { get16 } from "../../dns/protocol/sink.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { ownerOfHash } from "../../dns/zone/signed.ts";
import { NO_POLICY, type SteeredType } from "../table/build/zone-nodes.ts";
import { RR_FIXED_SIZE } from "../table/rrset.ts";
import type { ShardNode } from "../table/shard-nodes.ts";
import type { Window } from "../table/signed-facts.ts";
import { KEY_TYPES } from "./apex.ts";
import { type Batch, type SignedRecords, signRRset } from "./batch.ts";
import {
  chainKeyFromName,
  denialType,
  encodeDenialRdata,
  encodeNsecTypeBitmap,
  findNextChainKey,
  isLink,
} from "./chain.ts";
import type { Basis, Draft } from "./draft.ts";
import { listHintVariants } from "./hint-variants.ts";
import { getPolicyIndex, listPolicyOffers } from "./offers.ts";
import { makeSigningFault, refuseSigning } from "./refusal.ts";
import { isAuthoritative } from "./source.ts";
import { createHintSource, hasHints, readVariantBlock, signVariants } from "./steered.ts";
import { flattenHintedRRset, flattenSteeredType, signForTransfer } from "./transferred.ts";
import { getPolicyVariants } from "./variants.ts";

/** What the nodes of one shard share. */
export interface ShardWork {
  /** The zone's source, keys and chain (draft.ts). */
  readonly draft: Draft;
  /** Collects the messages to sign. They are signed together, after all nodes. */
  readonly batch: Batch;
  /** The validity period of the shard's signatures. */
  readonly window: Window;
  readonly warnings: Fault[];
}

/** Refuses a source that is signed already. `records` says which records show that. */
export function refuseSignedSource(apex: Uint8Array, records: string): never {
  const advice =
    "remove these records, or set `replaceSignatures` to drop them at the next transfer. If another signer takes over, run `azimuth dnssec forget`";
  refuseSigning("DNSSEC_SOURCE_SIGNED", `${nameToText(apex)} has ${records}; ${advice}`);
}

/**
 * The result is complete only after the batch is signed. `before` is the published signed node,
 * whose signatures may be reused.
 */
export function signNode(work: ShardWork, node: ShardNode, before: ShardNode | null): ShardNode {
  const { draft } = work;
  const { name, flags } = node;
  const { apex } = draft.source.built;

  if (node.signatures.length > 0 || node.rrsets.has(Type.NSEC) || node.rrsets.has(Type.NSEC3)) {
    refuseSignedSource(apex, `RRSIG, NSEC or NSEC3 records at ${nameToText(name)}`);
  }
  // Empty non-terminals and occluded names have nothing to sign. These are exactly the names that
  // would get no NSEC, so the test for "nsec" serves in NSEC3 zones too.
  if (!isLink("nsec", flags, node.rrsets.size + node.steered.length)) return node;

  const signatures: RRset[] = [];
  // SVCB and HTTPS RRsets whose address hints follow steering. They get variants in the place of
  // one RRSIG.
  const hinted: SteeredType[] = [];
  for (const rrset of node.rrsets.values()) {
    if (!isAuthoritative(flags, rrset.type)) continue;
    if (rrset.type === Type.REFLECT) warnOfReflect(work, rrset);
    if (hasHints(rrset)) signHinted(work, rrset, before, hinted);
    else signatures.push(signStatic(work, rrset, flags, before));
  }

  let { rrsets } = node;
  if (draft.denial === "nsec") {
    const nsec = buildChainRecord(draft, chainKeyFromName("nsec", name, apex), node);
    rrsets = new Map(rrsets).set(Type.NSEC, nsec);
    signatures.push(signStatic(work, nsec, flags, before));
  }

  const steered = node.steered.length === 0 ? node.steered : signSteered(work, node, before);
  return { name, flags, rrsets, signatures, steered, hinted };
}

/**
 * Warns of a REFLECT record, which answers with the addresses of the query itself. Such answers
 * cannot be signed in advance: the record is signed as data, and the chain denies the types that it
 * would answer.
 */
function warnOfReflect({ warnings }: ShardWork, { owner, rdatas }: RRset): void {
  if (rdatas.every((rdata) => readReflectedTypes(rdata).length === 0)) return;
  const detail = `${nameToText(owner)} REFLECT gives no addresses; move it to an unsigned child zone`;
  warnings.push(makeSigningFault("DNSSEC_REFLECT", detail));
}

/** Queues a static RRset for signing, and returns its RRSIGs. */
function signStatic(work: ShardWork, rrset: RRset, flags: number, before: ShardNode | null): RRset {
  const { draft, batch, window } = work;
  const { owner, type, ttl } = rrset;
  const isKeyRRset = (flags & NODE_FLAG_APEX) !== 0 && KEY_TYPES.has(type);
  const keys = isKeyRRset ? draft.keySigners : draft.zoneSigners;
  // The signatures of DNSKEY, CDS and CDNSKEY are made anew whenever the signing spec has changed.
  const reusable = isKeyRRset && !draft.isSameSpec ? null : findSignedRecords(before, type);
  const rdatas = signRRset(batch, rrset, keys, window, reusable);

  // Warns if the RRset and its RRSIGs do not fit into one message. Their size is known only after
  // the batch is signed.
  const room = rrsetSizeMax(owner.length) - sumRecordSizes(rrset.rdatas);
  if (room < SIGNATURES_SIZE_MAX) {
    batch.afterwards.push(() => {
      if (sumRecordSizes(rdatas) <= room) return;
      const detail = `${nameToText(owner)} ${typeText(type)} has ${sumRecordSizes(rrset.rdatas)} bytes`;
      work.warnings.push(makeSigningFault("DNSSEC_RRSET_TOO_LARGE", detail));
    });
  }

  return { owner, type: Type.RRSIG, ttl, rdatas };
}

/**
 * More than the RRSIGs of any set of keys need. An RRset that leaves this much room is not checked.
 */
const SIGNATURES_SIZE_MAX = 16 * 1024;

function sumRecordSizes(rdatas: readonly Uint8Array[]): number {
  let size = 0;
  for (const rdata of rdatas) size += RR_FIXED_SIZE + rdata.length;
  return size;
}

/** A static RRset of a signed node with its signatures; null if either is missing. */
export function findSignedRecords(node: ShardNode | null, type: number): SignedRecords | null {
  // The first two octets of an RRSIG are the type that it covers.
  const signatures = node?.signatures.find(({ rdatas }) => get16(rdatas[0]!, 0) === type);
  if (signatures === undefined) return null;
  return { rdatas: node!.rrsets.get(type)!.rdatas, signatures: signatures.rdatas };
}

/**
 * Whether the type bitmap lists a steered type. It does if the policy has a variant of that type. A
 * policy whose endpoints are looked up (ALIAS, discovery, host names) may get records at any time,
 * so its types are listed even without a variant. That exception does not hold for CNAME, nor if
 * secondaries get the zone: they would have no records of the type, and need the chain to deny it.
 * For that reason, an address family that they do not get is not listed either.
 */
function isListed(basis: Basis, steered: SteeredType): boolean {
  const { source, states, flattened } = basis;
  const { type, policy } = steered;
  const id = source.built.policies[policy]!;
  const isSent = (sent: number): boolean => flattenSteeredType(basis, policy, sent) !== null;
  if (isAddress(steered) && !isSent(type) && (isSent(Type.A) || isSent(Type.AAAA))) return false;
  if (getPolicyVariants(states, id, type).ends.length > 0) return true;
  // `flattened` is set if secondaries get static RRsets in the place of steered ones.
  if (flattened !== undefined || type === Type.CNAME) return false;
  // A hidden policy is that of an ALIAS.
  return isHidden(id) || listPolicyOffers(states, id).some(({ isLookedUp }) => isLookedUp);
}

/** The types that the name can answer with, in ascending order (N2). */
function listBitmapTypes(basis: Basis, node: ShardNode): number[] {
  const { denial } = basis;
  const { flags } = node;
  const types: number[] = [];
  for (const type of node.rrsets.keys()) if (isAuthoritative(flags, type)) types.push(type);
  for (const steered of node.steered) {
    if (isAuthoritative(flags, steered.type) && isListed(basis, steered)) types.push(steered.type);
  }

  if (denial === "nsec") types.push(Type.NSEC);
  if (types.length > 0) types.push(Type.RRSIG);
  // At a delegation the NS RRset is listed, although it is not signed (RFC 4034 §4.1.2).
  if (!isAuthoritative(flags, Type.NS)) types.push(Type.NS);
  return types.sort((a, b) => a - b);
}

/** The NSEC or NSEC3 record of a node. `key` is its sort key in the chain. */
export function buildChainRecord(draft: Draft, key: Uint8Array, node: ShardNode): RRset {
  const record = buildLinkRecord(
    draft,
    key,
    encodeNsecTypeBitmap(listBitmapTypes(draft, node)),
    node.name,
  );
  return node.steered.length === 0
    ? record
    : { ...record, ttl: computeSteeredLinkTtl(draft, node) };
}

/**
 * The TTL of a steered name's link. The link denies the steered types that it does not list, so its
 * TTL is capped at `negativeTtlSecs` of their policies (N3). A missing A beside a listed AAAA, or
 * the reverse, does not count: that is usually permanent, and a short TTL would shorten the denials
 * of other names too.
 */
function computeSteeredLinkTtl(basis: Basis, { steered }: ShardNode): number {
  const { source, states, denialTtl } = basis;
  const listed = steered.filter((entry) => isListed(basis, entry));
  const hasAddresses = listed.some(isAddress);
  const ttls = steered
    .filter((entry) => !listed.includes(entry) && !(hasAddresses && isAddress(entry)))
    .map(({ policy }) => source.built.policies[policy]!)
    .flatMap((id) =>
      states.flatMap((state) => getPolicyIndex(state).byId.get(id)?.negativeTtlSecs ?? []),
    );
  return Math.min(denialTtl, ...ttls);
}

const isAddress = ({ type }: SteeredType): boolean => type === Type.A || type === Type.AAAA;

/** The NSEC or NSEC3 of a name with these types. */
function buildDenialRecord(draft: Draft, name: Uint8Array, types: readonly number[]): RRset {
  const key = chainKeyFromName(draft.denial, name, draft.source.built.apex);
  return buildLinkRecord(draft, key, encodeNsecTypeBitmap(types), name);
}

/** The NSEC or NSEC3 record for a key of the chain. An NSEC3 needs no `name`. */
export function buildLinkRecord(
  { denial, denialTtl, chain, source }: Draft,
  key: Uint8Array,
  bitmap: ArrayLike<number>,
  name?: Uint8Array,
): RRset {
  const { apex } = source.built;
  const owner = denial === "nsec" ? name! : ownerOfHash(key, 0, apex);
  const rdata = encodeDenialRdata(denial, apex, findNextChainKey(chain, key), bitmap);
  return { owner, type: denialType(denial), ttl: denialTtl, rdatas: [rdata] };
}

/**
 * Signs the variants of each steered type, and the NODATA record for the case that it has no
 * answer.
 */
function signSteered(work: ShardWork, node: ShardNode, old: ShardNode | null): SteeredType[] {
  const { draft, batch, window } = work;
  const { apex, policies } = draft.source.built;
  const owner = node.name;
  const listed = listBitmapTypes(draft, node);
  const hash = draft.denial === "nsec" ? null : chainKeyFromName("nsec3", owner, apex);
  const steered = [...node.steered];

  for (const [i, { type, policy }] of node.steered.entries()) {
    if (!isAuthoritative(node.flags, type)) continue;
    const before = readVariantBlock(old, type);
    const otherTypes = listed.filter((listedType) => listedType !== type);
    const record = buildDenialRecord(draft, owner, otherTypes);
    const reusable = before?.nodata ? { ...before.nodata, rdatas: [before.nodata.rdata] } : null;
    const signatures = signRRset(batch, record, draft.zoneSigners, window, reusable);
    const nodata = { hash, ttl: record.ttl, rdata: record.rdatas[0]!, signatures };

    const variants = getPolicyVariants(draft.states, policies[policy]!, type);
    const flat = flattenSteeredType(draft, policy, type);
    // Queues the static RRset that secondaries get, and returns a function that adds it to the
    // block of variants.
    const addTransferRRset = signForTransfer(work, { owner, type }, flat, old);
    signVariants(draft, batch, { owner, type, variants, nodata, window, before }, (block) => {
      steered[i] = { type, policy, signed: addTransferRRset(block) };
    });
  }
  return steered;
}

/**
 * Signs the variants of an SVCB or HTTPS RRset with `auto` hints. They join `hinted` when the batch
 * is signed.
 */
function signHinted(
  work: ShardWork,
  rrset: RRset,
  old: ShardNode | null,
  hinted: SteeredType[],
): void {
  const { draft, batch, window } = work;
  const { owner, type } = rrset;
  const variants = listHintVariants(draft.states, rrset, createHintSource(draft.source));
  const input = {
    owner,
    type,
    variants,
    nodata: null,
    window,
    before: readVariantBlock(old, type),
  };
  const addTransferRRset = signForTransfer(work, rrset, flattenHintedRRset(draft, rrset), old);
  signVariants(draft, batch, input, (block) => {
    hinted.push({ type, policy: NO_POLICY, signed: addTransferRRset(block) });
  });
}
