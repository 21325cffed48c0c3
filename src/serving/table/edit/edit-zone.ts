// SPDX-License-Identifier: Apache-2.0
/**
 * Applies an edit (removed and added records) to a zone in the table. The result equals what
 * `buildZone` would build, but only the affected shards are rebuilt.
 *
 * The edit is applied to the table itself. A shard is a hash table of some of the zone's "nodes",
 * its names with all their records. So a compiler needs no copy of a million records to change one
 * of them. An affected owner is read back into records, changed, and written by the same code as
 * before. The other owners of its shard are copied (splice-shard.ts).
 *
 * A result of null is not an error. It means that the whole zone has to be built. There are two
 * kinds of edit, and the input `children` tells them apart. An "unchecked" edit lacks it, and has
 * not been compared with the rest of the zone. It gives null if it creates or removes an empty
 * non-terminal, or affects cuts, CNAMEs or the records of steered owners (those that a policy
 * answers for). A "checked" edit has `children`, and may do more (X3). Both give null if the number
 * of shards changes.
 *
 * Invariants
 *   X1  If the result is not null, its digests are those of buildZone of the edited zone.
 *   X2  If the zone passed its checks without a fault or warning, so does the edited zone. Only the
 *       warning about a steered target that was removed waits for the next whole build.
 *   X3  A checked edit may change any owner and type (edit-tree.ts), and its caller must ensure X2.
 *       It may also change a signed zone, as long as that stays signed and keeps its form of denial
 *       (NSEC or NSEC3).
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
import { findNsec3ByOwner } from "../denial-entries.ts";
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
  type NodeTree,
  type OwnerRecords,
  putOwner,
  steerOwner,
  updateChildCounts,
} from "./edit-tree.ts";
import { editShard, type NodeEdit } from "./write-nodes.ts";

export interface ZoneEditInput {
  readonly views: TableViews;
  /** The header of the published zone, which `removed` and `added` refer to. */
  readonly header: ZoneHeader;
  /** Ids of the zone's policies, in its own order. */
  readonly policies: readonly string[];
  /**
   * The records to remove and to add, by owner and type. An unchecked edit has only the PLAIN_TYPES
   * of zone/edit.ts.
   */
  readonly removed: readonly RRset[];
  readonly added: readonly RRset[];
  /**
   * Owners that an edit must not touch: the name servers of the zone. They are given by `apexKey`,
   * which turns any name into a string.
   */
  readonly fixed: ReadonlySet<string>;
  /**
   * The number of children of each node. It is given only for an edit that was already checked,
   * which may then change anything (X3). It is updated if the edit succeeds.
   */
  readonly children?: Children;
  /**
   * Changes of steered types, which are applied after those of the records. They need the numbers
   * of children too, but these `children` do not make the edit a checked one.
   */
  readonly steering?: { readonly edits: readonly SteeringEdit[]; readonly children: Children };
  readonly digest: Digest;
}

export interface SteeringEdit {
  readonly owner: Uint8Array;
  /**
   * All steered types that the owner has from now on. They do not conflict with each other. Empty
   * if it is no longer steered.
   */
  readonly types: readonly SteeredType[];
}

/**
 * True for NSEC3 records and their RRSIGs, which are stored in the denial segments and not at
 * nodes. `coveredBy` gives the covered type for RRSIGs, and for other RRsets their own type.
 */
const isOfNsec3 = (rrset: RRset): boolean => coveredBy(rrset) === Type.NSEC3;

/** A zone while it is edited. */
interface Draft extends ZoneEditInput {
  /** The new or removed nodes, by the number of their shard and then by `apexKey` of their name. */
  readonly edits: Map<number, Map<string, NodeEdit>>;
  /** The change in the number of each node's children, by apexKey. */
  readonly moved: Map<string, number>;
  ownerCount: number;
  /** The new SOA with its signatures; null if the apex was not edited. */
  soa: readonly RRset[] | null;
}

/** The changes at one owner. */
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

/** The flags of a zone cut, of a DNAME, and of a node below one of them. */
const OCCLUSION_FLAGS = NODE_FLAG_CUT | NODE_FLAG_DNAME | NODE_FLAG_OCCLUDED;

/** The edited zone, with the octets of the touched shards; null if it must be built as a whole. */
export function editZone(input: ZoneEditInput): BuiltZone | null {
  const { header } = input;
  // A zone without a SOA is only a placeholder, and has no records to edit.
  if (header.negativeSoa.length === 0) return null;
  if (!keepsSigning(input)) return null;
  // The `auto` address hints of SVCB and HTTPS make one owner depend on another, which only the
  // check of the whole zone sees.
  if (header.hinted) return null;

  const draft: Draft = {
    ...input,
    edits: new Map(),
    moved: new Map(),
    ownerCount: header.ownerCount,
    soa: null,
  };

  const ownerEdits = groupByOwner(input, (rrset) => !isOfNsec3(rrset));
  for (const edit of ownerEdits) if (!editOwner(draft, edit)) return null;
  for (const { owner, types } of input.steering?.edits ?? []) {
    if (input.fixed.has(apexKey(owner)) || !steerOwner(createNodeTree(draft), owner, types))
      return null;
  }
  // The new number of nodes must still give the same number of shards.
  if (bitsFor(draft.ownerCount, SHARD_OWNERS_MAX) !== header.shardBits) return null;

  const written = new Map<number, BuiltSegment>();
  for (const [shard, edits] of draft.edits) {
    const target = { apex: header.apex, policies: input.policies, digest: input.digest };
    const built = editShard(target, input.views, header.shardRefs[shard]!, [...edits.values()]);
    // Only a fault has a `key`.
    if ("key" in built) return null;
    written.set(shard, built);
  }

  const soa = draft.soa === null ? null : soaFields(header.apex, draft.soa);
  if (soa !== null && soa.signed !== header.signed) return null;
  const denial = header.signed ? editChain(draft) : NO_DENIAL;
  if (denial === null) return null;

  const children = input.children ?? input.steering?.children;
  if (children !== undefined) updateChildCounts(children, draft.moved);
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
export function verifyEditedShards(built: BuiltZone): BuiltZone {
  const { shards } = built;
  const isShardValid = (end: number, shard: number): boolean => {
    // A shard without octets is unchanged.
    if (end === shards.at[shard]) return true;
    // With null for its zone, `checkShard` verifies only what the shard alone shows.
    const octets = shardOctets(shards, shard);
    return checkShard({ views: viewsOf(octets), ref: 0, length: octets.length }, null) === null;
  };
  return { ...built, shards: { ...shards, verified: shards.at.subarray(1).every(isShardValid) } };
}

/** Whether the edit keeps the zone signed or unsigned, and keeps its form of denial (X3). */
function keepsSigning({ header, removed, added, children }: ZoneEditInput): boolean {
  const changed = [...removed, ...added];
  if (!header.signed) {
    // An unsigned zone must have no NSEC or NSEC3 chain (`denialFlag` 0), and get no DNSSEC
    // records.
    return header.denialFlag === 0 && !changed.some(({ type }) => SIGNING_TYPES.has(type));
  }

  // A signed zone needs a checked edit and a chain, and its NSEC3 parameters must stay.
  if (children === undefined || header.denialFlag === 0) return false;
  if (changed.some(({ type }) => type === Type.NSEC3PARAM)) return false;
  if (header.denialFlag === ZONE_FLAG_NSEC3) return true;

  // A zone with NSEC must get no NSEC3, and must not lose the NSEC of its apex.
  const isApexNsec = ({ owner, type }: RRset): boolean =>
    type === Type.NSEC && owner.length === header.apex.length;
  return !changed.some(isOfNsec3) && (added.some(isApexNsec) || !removed.some(isApexNsec));
}

/** The denial segments after the edit; null if they must be built as a whole. */
function editChain(draft: Draft): BuiltDenial | null {
  const { views, header } = draft;
  const before: RRset[] = [];
  const after: RRset[] = [];
  const isNsec = header.denialFlag === ZONE_FLAG_NSEC;
  // For each owner whose NSEC or NSEC3 is edited, collect that RRset as it is and as it will be.
  for (const edit of groupByOwner(draft, isNsec ? ({ type }) => type === Type.NSEC : isOfNsec3)) {
    const old = isNsec
      ? ownerRRsets(views, header, edit.owner).filter(({ type }) => type === Type.NSEC)
      : findNsec3ByOwner(views, header, edit.owner);
    const edited = editRecords(old, edit);
    if (edited === null) return null;
    // The segments of NSEC have only the owners. So they change only if an owner gains or loses its
    // NSEC. Both counts here are 0 or 1.
    if (isNsec && old.length === edited.rrsets.size) continue;
    before.push(...old);
    after.push(...edited.rrsets.values(), ...edited.signatures);
  }
  return editDenial({ views, header, before, after, digest: draft.digest });
}

/**
 * Groups the changes by owner, parents before their descendants. In a checked edit, owners that
 * only lose records come first, and in reverse order: a cut can be removed once the glue below it
 * is gone.
 */
function groupByOwner(
  { removed, added, children }: ZoneEditInput,
  isWanted: (rrset: RRset) => boolean,
): OwnerEdit[] {
  const edits = new Map<string, OwnerEdit>();
  const ensureEdit = (owner: Uint8Array): OwnerEdit => {
    const key = apexKey(owner);
    const edit = edits.get(key) ?? { owner: owner.slice(), removed: [], added: [] };
    edits.set(key, edit);
    return edit;
  };

  for (const rrset of removed.filter(isWanted)) ensureEdit(rrset.owner).removed.push(rrset);
  for (const rrset of added.filter(isWanted)) ensureEdit(rrset.owner).added.push(rrset);

  const sorted = [...edits.values()].sort((a, b) => compareNames(a.owner, b.owner));
  if (children === undefined) return sorted;
  const losing = sorted.filter((edit) => edit.added.length === 0);
  return [...losing.reverse(), ...sorted.filter((edit) => edit.added.length > 0)];
}

/**
 * The node as the edit has left it so far, or else the published one. Undefined if there is none,
 * or the edit has removed it.
 */
function findDraftNode(draft: Draft, owner: Uint8Array): ShardNode | undefined {
  const edit = draft.edits.get(shardOfOwner(draft, owner))?.get(apexKey(owner));
  return (
    (edit === undefined ? wholeNode(draft.views, draft.header, owner) : edit.node) ?? undefined
  );
}

function setNode(draft: Draft, name: Uint8Array, node: ShardNode | null): void {
  const shard = shardOfOwner(draft, name);
  const edits = draft.edits.get(shard) ?? new Map<string, NodeEdit>();
  draft.edits.set(shard, edits.set(apexKey(name), { name, node }));
}

function shardOfOwner(draft: Draft, owner: Uint8Array): number {
  return shardOf(mixHash(nameHash(owner, 0, owner.length)), draft.header.shardBits);
}

/** Applies the edit of one owner. Returns false if the whole zone must be rebuilt instead. */
function editOwner(draft: Draft, edit: OwnerEdit): boolean {
  const { owner } = edit;
  if (draft.fixed.has(apexKey(owner))) return false;

  const isChecked = draft.children !== undefined;
  // A checked edit may find no node: `putOwner` creates it below. An unchecked edit can only create
  // a leaf (`createLeafNode`), and only change a node that passes `isPlainNode`.
  const node = findDraftNode(draft, owner) ?? (isChecked ? null : createLeafNode(draft, owner));
  if (!isChecked && (node === null || !isPlainNode(node))) return false;

  const records = editRecords(node ? [...node.rrsets.values(), ...node.signatures] : [], edit);
  if (records === null) return false;
  const { rrsets, signatures } = records;

  const isApex = owner.length === draft.header.apex.length;
  const soa = rrsets.get(Type.SOA);
  // The apex must have exactly one SOA, and other owners none.
  if (isApex !== (soa !== undefined) || (soa !== undefined && soa.rdatas.length !== 1)) {
    return false;
  }
  if (isApex) draft.soa = [soa!, ...signatures.filter((rrsigs) => coveredBy(rrsigs) === Type.SOA)];

  if (isChecked) return putOwner(createNodeTree(draft), owner, records);
  // An unchecked edit must leave some records. Without them the node is removed or becomes an empty
  // non-terminal. That depends on its children, which are not known here.
  if (rrsets.size === 0) return false;
  setNode(draft, owner, { ...node!, rrsets });
  return true;
}

/** Whether a node is not steered, has no CNAME, and is neither a cut or a DNAME nor below one. */
function isPlainNode({ flags, steered }: ShardNode): boolean {
  return (flags & (OCCLUSION_FLAGS | NODE_FLAG_ALIAS)) === 0 && steered.length === 0;
}

/** The records of an owner after its edit; null if the edit does not match them. */
function editRecords(before: readonly RRset[], edit: OwnerEdit): OwnerRecords | null {
  const rrsets = new Map<number, RRset>();
  const signatures = new Map<number, RRset>();
  // The map that an RRset belongs in, and its key there: its type, or for RRSIGs the type that they
  // cover.
  const placeOf = (rrset: RRset) =>
    [rrset.type === Type.RRSIG ? signatures : rrsets, coveredBy(rrset)] as const;

  for (const rrset of before) {
    const [sets, type] = placeOf(rrset);
    sets.set(type, rrset);
  }

  for (const removed of edit.removed) {
    const [sets, type] = placeOf(removed);
    const remaining = removeRecords(sets.get(type), removed);
    if (remaining === null) return null;
    if (remaining.rdatas.length === 0) sets.delete(type);
    else sets.set(type, remaining);
  }

  for (const added of edit.added) {
    const [sets, type] = placeOf(added);
    const joined = addRecords(sets.get(type), added);
    if (joined === null) return null;
    sets.set(type, joined);
  }

  // The table has no place for a signature that covers nothing.
  for (const type of signatures.keys()) if (!rrsets.has(type)) return null;
  return { rrsets, signatures: [...signatures.values()] };
}

/** A view of the draft as a tree of nodes, across all shards. */
function createNodeTree(draft: Draft): NodeTree {
  const countChildrenOf = (key: string): number => {
    const { views, header } = draft;
    const children = draft.children ?? draft.steering!.children;
    children.counts ??= countChildren(views, header);
    // The published count, plus the change that this edit has made so far.
    return (children.counts.get(key) ?? 0) + (draft.moved.get(key) ?? 0);
  };
  return {
    apex: draft.header.apex,
    get: (owner) => findDraftNode(draft, owner),
    children: (owner) => countChildrenOf(apexKey(owner)),
    set(owner, node) {
      // 1 if the node is new, −1 if it is removed, and 0 if it is replaced.
      const delta = (node === null ? 0 : 1) - (findDraftNode(draft, owner) === undefined ? 0 : 1);
      setNode(draft, owner, node);
      if (delta !== 0) countNode(draft, owner, delta);
    },
  };
}

/** Counts a node that was added (+1) or removed (−1). */
function countNode(draft: Draft, owner: Uint8Array, delta: number): void {
  draft.ownerCount += delta;
  const parent = apexKey(owner.subarray(1 + owner[0]!));
  draft.moved.set(parent, (draft.moved.get(parent) ?? 0) + delta);
}

/**
 * Creates the node of a new owner, and counts it. Null if the owner is a wildcard, or if its parent
 * is missing, is a cut or a DNAME, or is below one.
 */
function createLeafNode(draft: Draft, owner: Uint8Array): ShardNode | null {
  // A wildcard (the label `*`, 0x2a) would change the flags of its parent.
  if (owner[0] === 1 && owner[1] === 0x2a) return null;
  const parent = owner.subarray(1 + owner[0]!);
  const parentNode = findDraftNode(draft, parent);
  if (parentNode === undefined || (parentNode.flags & OCCLUSION_FLAGS) !== 0) return null;
  countNode(draft, owner, 1);
  return { name: owner, flags: 0, rrsets: new Map(), signatures: [], steered: [] };
}

/** An RRset less some of its records; null if one of them is not there. */
function removeRecords(rrset: RRset | undefined, removed: RRset): RRset | null {
  if (rrset === undefined || rrset.ttl !== removed.ttl) return null;
  const { type } = rrset;
  const rdatas = [...rrset.rdatas];
  for (const rdata of removed.rdatas) {
    const index = rdatas.findIndex((existing) => equalRdata(type, existing, rdata));
    if (index < 0) return null;
    rdatas.splice(index, 1);
  }
  return { ...rrset, rdatas };
}

/**
 * Adds records to an RRset. Null if the result would fail the checks: another TTL, a duplicate, or
 * too large.
 */
function addRecords(rrset: RRset | undefined, added: RRset): RRset | null {
  const sizeMax = rrsetSizeMax(added.owner.length);
  if (rrset === undefined) return sumRecordSizes(added) > sizeMax ? null : added;
  if (rrset.ttl !== added.ttl) return null;

  const { type } = rrset;
  const hasDuplicate = added.rdatas.some((rdata) =>
    rrset.rdatas.some((existing) => equalRdata(type, existing, rdata)),
  );
  const joined = { ...rrset, rdatas: [...rrset.rdatas, ...added.rdatas] };
  return hasDuplicate || sumRecordSizes(joined) > sizeMax ? null : joined;
}

function sumRecordSizes({ rdatas }: RRset): number {
  return rdatas.reduce((sum, rdata) => sum + RR_FIXED_SIZE + rdata.length, 0);
}

/**
 * Lists all shards in one buffer. Shard i is [at[i], at[i + 1]) of it, which is empty if the shard
 * is unchanged.
 */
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
