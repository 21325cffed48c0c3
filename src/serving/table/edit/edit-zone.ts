// SPDX-License-Identifier: Apache-2.0
/**
 * A zone in the table and an edit → the zone as buildZone would build it, but only the affected
 * shards are rebuilt.
 *
 * The edit is applied to the table itself. A shard contains all records of its owners, so a
 * compiler needs no copy of a million records to change one of them. An affected owner is read back
 * into records, changed, and written by the same code as before. The other owners of its shard are
 * copied (splice-shard.ts).
 *
 * Null is not an error. It means that the whole zone has to be built: the edit creates or removes
 * an empty non-terminal, affects cuts, aliases or the records of steered owners, or changes the number
 * of shards.
 *
 * Invariants
 *   X1  If the result is not null, its digests are those of buildZone of the edited zone.
 *   X2  If the zone passed its checks without a finding, so does the edited zone. Only the warning
 *       about a target that was steered, and is gone, waits for the next whole build.
 *   X3  With `children`, any owner and type may change (edit-tree.ts), and the caller must ensure
 *       X2. A signed zone may change too, as long as it stays signed and keeps its form of denial.
 */
import { mixHash, nameHash } from "../../../base/common/hash.ts";
import {
  NODE_FLAG_ALIAS,
  NODE_FLAG_CUT,
  NODE_FLAG_DNAME,
  NODE_FLAG_OCCLUDED,
  ZONE_FLAG_NSEC,
  ZONE_FLAG_NSEC3,
} from "../../../base/layout/gen/enums.ts";
import { rrsetSizeMax, SHARD_OWNERS_MAX } from "../../../base/layout/limits.ts";
import { Type } from "../../../dns/protocol/iana.ts";
import { compareNames } from "../../../dns/protocol/names.ts";
import { equalRdata } from "../../../dns/protocol/rdata.ts";
import { coveredBy, type RRset } from "../../../dns/zone/records.ts";
import { type BuiltDenial, NO_DENIAL } from "../build/build-denial.ts";
import { type BuiltZone, shardOctets, soaFields } from "../build/build-zone.ts";
import { type BuiltSegment, bitsFor } from "../build/writer.ts";
import type { SteeredType } from "../build/zone-nodes.ts";
import { nsec3At } from "../denial-entries.ts";
import { DIGEST_SIZE, type Digest, equalDigests } from "../digest.ts";
import { checkShard } from "../open/open-zone.ts";
import { type TableViews, viewsOf } from "../reader.ts";
import { RR_FIXED_SIZE } from "../rrset.ts";
import type { ShardNode } from "../shard-nodes.ts";
import { shardOf } from "../slots.ts";
import { apexKey, type ZoneHeader } from "../table-image.ts";
import { ownerRRsets, wholeNode } from "../zone-records.ts";
import { editDenial } from "./edit-denial.ts";
import {
  type Children,
  countChildren,
  moveChildren,
  type NodeTree,
  type OwnerRecords,
  putOwner,
  steerOwner,
} from "./edit-tree.ts";
import { editShard, type NodeEdit } from "./write-nodes.ts";

export interface ZoneEditInput {
  readonly views: TableViews;
  /** Of the zone in force, whose records `removed` and `added` speak of. */
  readonly header: ZoneHeader;
  /** Ids of the zone's policies, in its own order. */
  readonly policies: readonly string[];
  /** Records of plain types (zone/edit.ts), by owner and type. */
  readonly removed: readonly RRset[];
  readonly added: readonly RRset[];
  /** Keys (apexKey) of owners that an edit must leave alone: the servers of the zone. */
  readonly fixed: ReadonlySet<string>;
  /** For an edit that was checked already (X3); brought up to the edited zone if there is a result. */
  readonly children?: Children;
  /** Owners that are steered differently after the records were edited. */
  readonly steering?: { readonly edits: readonly SteeringEdit[]; readonly children: Children };
  readonly digest: Digest;
}

export interface SteeringEdit {
  readonly owner: Uint8Array;
  /** They fit each other. Empty if it is no longer steered. */
  readonly types: readonly SteeredType[];
}

const isOfNsec3 = (rrset: RRset): boolean => coveredBy(rrset) === Type.NSEC3;

/** A zone while it is edited. */
interface Draft extends ZoneEditInput {
  /** By shard and apexKey. */
  readonly edits: Map<number, Map<string, NodeEdit>>;
  /** By how much the number of children of a node has changed. */
  readonly moved: Map<string, number>;
  ownerCount: number;
  /** With its signatures. */
  soa: readonly RRset[] | null;
}

/** What is to be done at one owner. */
interface OwnerEdit {
  readonly owner: Uint8Array;
  readonly removed: RRset[];
  readonly added: RRset[];
}

const SIGNING_TYPES: ReadonlySet<number> = new Set([
  Type.DNSKEY,
  Type.RRSIG,
  Type.NSEC,
  Type.NSEC3,
  Type.NSEC3PARAM,
]);

const HIDING = NODE_FLAG_CUT | NODE_FLAG_DNAME | NODE_FLAG_OCCLUDED;

/** The edited zone, with the octets of the touched shards; null if it must be built as a whole. */
export function editZone(input: ZoneEditInput): BuiltZone | null {
  const { header } = input;
  // A placeholder is no state that records could be told from.
  if (header.negativeSoa.length === 0) return null;
  if (!keepsSigning(input)) return null;
  // Hints make one owner depend on another, which only the check of the whole zone sees.
  if (header.hinted) return null;
  const draft: Draft = {
    ...input,
    edits: new Map(),
    moved: new Map(),
    ownerCount: header.ownerCount,
    soa: null,
  };
  const ofNodes = byOwner(input, (rrset) => !isOfNsec3(rrset));
  for (const edit of ofNodes) if (!editOwner(draft, edit)) return null;
  for (const { owner, types } of input.steering?.edits ?? []) {
    if (input.fixed.has(apexKey(owner)) || !steerOwner(treeOf(draft), owner, types)) return null;
  }
  if (bitsFor(draft.ownerCount, SHARD_OWNERS_MAX) !== header.shardBits) return null;
  const written = new Map<number, BuiltSegment>();
  for (const [shard, edits] of draft.edits) {
    const target = { apex: header.apex, policies: input.policies, digest: input.digest };
    const built = editShard(target, input.views, header.shardRefs[shard]!, [...edits.values()]);
    if ("key" in built) return null;
    written.set(shard, built);
  }
  const soa = draft.soa === null ? null : soaFields(header.apex, draft.soa);
  if (soa !== null && soa.signed !== header.signed) return null;
  const denial = header.signed ? editChain(draft) : NO_DENIAL;
  if (denial === null) return null;
  const children = input.children ?? input.steering?.children;
  if (children !== undefined) moveChildren(children, draft.moved);
  return {
    apex: header.apex,
    serial: soa?.serial ?? header.serial,
    ownerCount: draft.ownerCount,
    shardBits: header.shardBits,
    shards: joinShards(header, written),
    negativeSoa: soa?.negativeSoa ?? header.negativeSoa,
    signed: header.signed,
    hinted: false,
    denial,
    policies: input.policies,
  };
}

/** Verifies the shards of an edited zone, so that the thread that publishes it need not. */
export function withVerifiedShards(built: BuiltZone): BuiltZone {
  const { shards } = built;
  const isSound = (end: number, shard: number): boolean => {
    if (end === shards.at[shard]) return true;
    const octets = shardOctets(shards, shard);
    return checkShard({ views: viewsOf(octets), ref: 0, length: octets.length }, null) === null;
  };
  return { ...built, shards: { ...shards, verified: shards.at.subarray(1).every(isSound) } };
}

/** Whether the edit leaves alone if the zone is signed, and which kind of chain it has (X3). */
function keepsSigning({ header, removed, added, children }: ZoneEditInput): boolean {
  const changed = [...removed, ...added];
  if (!header.signed) {
    return header.denialFlag === 0 && !changed.some(({ type }) => SIGNING_TYPES.has(type));
  }
  if (children === undefined || header.denialFlag === 0) return false;
  if (changed.some(({ type }) => type === Type.NSEC3PARAM)) return false;
  if (header.denialFlag === ZONE_FLAG_NSEC3) return true;
  const isFirstLink = ({ owner, type }: RRset): boolean =>
    type === Type.NSEC && owner.length === header.apex.length;
  return !changed.some(isOfNsec3) && (added.some(isFirstLink) || !removed.some(isFirstLink));
}

/** The denial segments after the edit; null if they must be built as a whole. */
function editChain(draft: Draft): BuiltDenial | null {
  const { views, header } = draft;
  const before: RRset[] = [];
  const after: RRset[] = [];
  const isNsec = header.denialFlag === ZONE_FLAG_NSEC;
  for (const edit of byOwner(draft, isNsec ? ({ type }) => type === Type.NSEC : isOfNsec3)) {
    const old = isNsec
      ? ownerRRsets(views, header, edit.owner).filter(({ type }) => type === Type.NSEC)
      : nsec3At(views, header, edit.owner);
    const now = editRecords(old, edit);
    if (now === null) return null;
    // The segments of NSEC have only the owners.
    if (isNsec && old.length === now.rrsets.size) continue;
    before.push(...old);
    after.push(...now.rrsets.values(), ...now.signatures);
  }
  return editDenial({ views, header, before, after, digest: draft.digest });
}

/**
 * The edits by owner; parents come before what lies below them. Owners that only lose records are the
 * other way round, and first: a cut can go when the glue below it is gone.
 */
function byOwner(
  { removed, added, children }: ZoneEditInput,
  isWanted: (rrset: RRset) => boolean,
): OwnerEdit[] {
  const edits = new Map<string, OwnerEdit>();
  const of = (owner: Uint8Array): OwnerEdit => {
    const key = apexKey(owner);
    const edit = edits.get(key) ?? { owner: owner.slice(), removed: [], added: [] };
    edits.set(key, edit);
    return edit;
  };
  for (const rrset of removed.filter(isWanted)) of(rrset.owner).removed.push(rrset);
  for (const rrset of added.filter(isWanted)) of(rrset.owner).added.push(rrset);
  const sorted = [...edits.values()].sort((a, b) => compareNames(a.owner, b.owner));
  if (children === undefined) return sorted;
  const losing = sorted.filter((edit) => edit.added.length === 0);
  return [...losing.reverse(), ...sorted.filter((edit) => edit.added.length > 0)];
}

function nodeOf(draft: Draft, owner: Uint8Array): ShardNode | undefined {
  const edit = draft.edits.get(shardFor(draft, owner))?.get(apexKey(owner));
  return (
    (edit === undefined ? wholeNode(draft.views, draft.header, owner) : edit.node) ?? undefined
  );
}

function setNode(draft: Draft, name: Uint8Array, node: ShardNode | null): void {
  const shard = shardFor(draft, name);
  const edits = draft.edits.get(shard) ?? new Map<string, NodeEdit>();
  draft.edits.set(shard, edits.set(apexKey(name), { name, node }));
}

function shardFor(draft: Draft, owner: Uint8Array): number {
  return shardOf(mixHash(nameHash(owner, 0, owner.length)), draft.header.shardBits);
}

/** Carries out the edit of one owner; false if it is not a plain one. */
function editOwner(draft: Draft, edit: OwnerEdit): boolean {
  const { owner } = edit;
  if (draft.fixed.has(apexKey(owner))) return false;
  const isFree = draft.children !== undefined;
  const node = nodeOf(draft, owner) ?? (isFree ? null : newNode(draft, owner));
  if (!isFree && (node === null || !isPlainNode(node))) return false;
  const records = editRecords(node ? [...node.rrsets.values(), ...node.signatures] : [], edit);
  if (records === null) return false;
  const { rrsets, signatures } = records;
  const isApex = owner.length === draft.header.apex.length;
  const soa = rrsets.get(Type.SOA);
  if (isApex !== (soa !== undefined) || (soa !== undefined && soa.rdatas.length !== 1)) {
    return false;
  }
  if (isApex) draft.soa = [soa!, ...signatures.filter((one) => coveredBy(one) === Type.SOA)];
  if (isFree) return putOwner(treeOf(draft), owner, records);
  // Without records it would end, or become an empty non-terminal: its children are not known here.
  if (rrsets.size === 0) return false;
  setNode(draft, owner, { ...node!, rrsets });
  return true;
}

function isPlainNode({ flags, steered }: ShardNode): boolean {
  return (flags & (HIDING | NODE_FLAG_ALIAS)) === 0 && steered.length === 0;
}

/** The records of an owner after its edit; null if that does not fit them. */
function editRecords(before: readonly RRset[], edit: OwnerEdit): OwnerRecords | null {
  const rrsets = new Map<number, RRset>();
  const signatures = new Map<number, RRset>();
  const placeOf = (rrset: RRset) =>
    [rrset.type === Type.RRSIG ? signatures : rrsets, coveredBy(rrset)] as const;
  for (const rrset of before) {
    const [sets, type] = placeOf(rrset);
    sets.set(type, rrset);
  }
  for (const gone of edit.removed) {
    const [sets, type] = placeOf(gone);
    const left = without(sets.get(type), gone);
    if (left === null) return null;
    if (left.rdatas.length === 0) sets.delete(type);
    else sets.set(type, left);
  }
  for (const more of edit.added) {
    const [sets, type] = placeOf(more);
    const joined = joinedWith(sets.get(type), more);
    if (joined === null) return null;
    sets.set(type, joined);
  }
  // The table has no place for a signature that covers nothing.
  for (const type of signatures.keys()) if (!rrsets.has(type)) return null;
  return { rrsets, signatures: [...signatures.values()] };
}

/** All nodes of the draft, whichever shard they lie in. */
function treeOf(draft: Draft): NodeTree {
  const countOf = (key: string): number => {
    const { views, header } = draft;
    const known = draft.children ?? draft.steering!.children;
    known.counts ??= countChildren(views, header);
    return (known.counts.get(key) ?? 0) + (draft.moved.get(key) ?? 0);
  };
  return {
    apex: draft.header.apex,
    get: (owner) => nodeOf(draft, owner),
    children: (owner) => countOf(apexKey(owner)),
    set(owner, node) {
      const delta = (node === null ? 0 : 1) - (nodeOf(draft, owner) === undefined ? 0 : 1);
      setNode(draft, owner, node);
      if (delta !== 0) countNode(draft, owner, delta);
    },
  };
}

/** A node has come or gone. */
function countNode(draft: Draft, owner: Uint8Array, delta: number): void {
  draft.ownerCount += delta;
  const parent = apexKey(owner.subarray(1 + owner[0]!));
  draft.moved.set(parent, (draft.moved.get(parent) ?? 0) + delta);
}

/** A node for an owner that is not there yet; null if that is more than a leaf below a node. */
function newNode(draft: Draft, owner: Uint8Array): ShardNode | null {
  // A source of synthesis marks its parent.
  if (owner[0] === 1 && owner[1] === 0x2a) return null;
  const parent = owner.subarray(1 + owner[0]!);
  const above = nodeOf(draft, parent);
  if (above === undefined || (above.flags & HIDING) !== 0) return null;
  countNode(draft, owner, 1);
  return { name: owner, flags: 0, rrsets: new Map(), signatures: [], steered: [] };
}

/** An RRset less some of its records; null if one of them is not there. */
function without(rrset: RRset | undefined, gone: RRset): RRset | null {
  if (rrset === undefined || rrset.ttl !== gone.ttl) return null;
  const { type } = rrset;
  const rdatas = [...rrset.rdatas];
  for (const rdata of gone.rdatas) {
    const at = rdatas.findIndex((one) => equalRdata(type, one, rdata));
    if (at < 0) return null;
    rdatas.splice(at, 1);
  }
  return { ...rrset, rdatas };
}

/** An RRset and more records; null if the whole would not pass the checks. */
function joinedWith(rrset: RRset | undefined, more: RRset): RRset | null {
  const sizeMax = rrsetSizeMax(more.owner.length);
  if (rrset === undefined) return sizeOf(more) > sizeMax ? null : more;
  if (rrset.ttl !== more.ttl) return null;
  const { type } = rrset;
  const twice = more.rdatas.some((rdata) =>
    rrset.rdatas.some((one) => equalRdata(type, one, rdata)),
  );
  const joined = { ...rrset, rdatas: [...rrset.rdatas, ...more.rdatas] };
  return twice || sizeOf(joined) > sizeMax ? null : joined;
}

function sizeOf({ rdatas }: RRset): number {
  return rdatas.reduce((sum, rdata) => sum + RR_FIXED_SIZE + rdata.length, 0);
}

/** The list of all shards, with octets of those that are not what they were. */
function joinShards(
  header: ZoneHeader,
  written: ReadonlyMap<number, BuiltSegment>,
): BuiltZone["shards"] {
  const count = header.shardRefs.length;
  const digests = header.shardDigests.slice();
  const at = new Uint32Array(count + 1);
  const parts: Uint8Array[] = [];
  for (let shard = 0; shard < count; shard += 1) {
    const built = written.get(shard);
    const from = shard * DIGEST_SIZE;
    const changed = built !== undefined && !equalDigests(digests, from, built.digest, 0);
    if (changed) {
      digests.set(built.digest, from);
      parts.push(built.octets);
    }
    at[shard + 1] = at[shard]! + (changed ? built.octets.length : 0);
  }
  const octets = new Uint8Array(at[count]!);
  let next = 0;
  for (const part of parts) {
    octets.set(part, next);
    next += part.length;
  }
  return { parts: [octets], at, digests, verified: false };
}
