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
import { ZONE_FLAG_NSEC, ZONE_FLAG_NSEC3 } from "../../../base/layout/gen/enums.ts";
import { SHARD_OWNERS_MAX } from "../../../base/layout/limits.ts";
import { Type } from "../../../dns/protocol/iana.ts";
import { compareNames } from "../../../dns/protocol/names.ts";
import { coveredBy, type RRset } from "../../../dns/zone/records.ts";
import { type BuiltDenial, NO_DENIAL } from "../build/build-denial.ts";
import { type BuiltZone, shardOctets, soaFields } from "../build/build-zone.ts";
import { type BuiltSegment, bitsFor } from "../build/writer.ts";
import { findNsec3ByOwner } from "../denial-entries.ts";
import { DIGEST_SIZE, equalDigests } from "../digest.ts";
import { checkShard } from "../open/open-shard.ts";
import { viewsOf } from "../reader.ts";
import { apexKey, type ZoneHeader } from "../table-image.ts";
import { ownerRRsets } from "../zone-records.ts";
import { editDenial } from "./edit-denial.ts";
import { createNodeTree, type Draft, editOwner, type ZoneEditInput } from "./edit-owner.ts";
import { editRecords, type OwnerEdit } from "./edit-records.ts";
import { steerOwner, updateChildCounts } from "./edit-tree.ts";
import { editShard } from "./write-nodes.ts";

/**
 * True for NSEC3 records and their RRSIGs, which are stored in the denial segments and not at
 * nodes. `coveredBy` gives the covered type for RRSIGs, and for other RRsets their own type.
 */
const isOfNsec3 = (rrset: RRset): boolean => coveredBy(rrset) === Type.NSEC3;

const SIGNING_TYPES: ReadonlySet<number> = new Set([
  Type.DNSKEY,
  Type.RRSIG,
  Type.NSEC,
  Type.NSEC3,
  Type.NSEC3PARAM,
]);

/** The edited zone, with the octets of the touched shards; null if it must be built as a whole. */
export function editZone(input: ZoneEditInput): BuiltZone | null {
  const { header } = input;
  const isPlaceholder = header.negativeSoa.length === 0;
  if (isPlaceholder) return null;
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
  const keepsShardCount = bitsFor(draft.ownerCount, SHARD_OWNERS_MAX) === header.shardBits;
  if (!keepsShardCount) return null;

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
