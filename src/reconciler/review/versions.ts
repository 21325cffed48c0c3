// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the harms of a new version of a whole zone, such as an edited file: names that disappear or
 * lose addresses, and broken DS records. It compares the compiled shards with the rules of records.ts,
 * and reads only types, DS and TXT records, and targets. addresses.ts reviews the answers of policies.
 */
import { compareOctets } from "../../base/common/octets.ts";
import * as layout from "../../base/layout/gen/table.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { equalName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { type BuiltZone, shardOctets } from "../../serving/table/build/build-zone.ts";
import { DIGEST_SIZE } from "../../serving/table/digest.ts";
import { type TableViews, viewsOf } from "../../serving/table/reader.ts";
import type { ZoneHeader } from "../../serving/table/table-image.ts";
import { ownerShard, type ZonePlace } from "../../serving/table/zone-records.ts";
import type { Children } from "./children.ts";
import { createHiddenNames, type IsZone } from "./hidden-names.ts";
import {
  listOwners,
  type NameTypes,
  readTypes,
  readTypesInTable,
  type Shard,
  type ZonePart,
} from "./name-types.ts";
import { type RecordsAt, withZone, type Zones } from "./pointers.ts";
import { givesAddress, isAnswer, listTypes, type RecordHarms, RecordReview } from "./records.ts";

/**
 * Compares each name of `before` with its next version, and then looks at the new names. `after`
 * reads a name of the next version. `owners` lists at least its new names, in parts. `children`
 * describes the child zones on this server, and `others` gives access to all other zones. It yields
 * after each shard and each part, so that a large zone does not block the thread.
 */
export function* reviewVersion(
  before: ZonePart & { readonly recordsAt: RecordsAt },
  after: (owner: Uint8Array) => NameTypes,
  owners: Iterable<Iterable<Uint8Array>>,
  children: Children,
  others: readonly [before: Zones, after: Zones],
): Generator<void, RecordHarms> {
  const { apex } = before;
  const review = new RecordReview({
    apex,
    typesAfter: (owner) => listTypes(after(owner)),
    children,
    versions: [withZone(others[0], apex, before.recordsAt), withZone(others[1], apex, after)],
  });

  for (const shard of before.shards) {
    for (const owner of listOwners(shard, apex))
      compareName(review, owner, readTypes(shard, before, owner), after(owner));
    yield;
  }

  // A new name no longer gets the answer of a wildcard. Names with steered addresses are left to
  // addresses.ts.
  for (const part of owners) {
    for (const owner of part) {
      if (listTypes(before.recordsAt(owner)).length > 0) continue;
      const { records, steered } = after(owner);
      if (records.length > 0 && !steered.some(givesAddress)) review.follow(owner);
    }
    yield;
  }
  return review.result();
}

/**
 * Reports how one name has changed: removed types, DS records, a new delegation above it, and a new
 * CNAME or ALIAS target. addresses.ts reviews the addresses of steered names, so they are left out
 * here.
 */
function compareName(
  review: RecordReview,
  owner: Uint8Array,
  before: NameTypes,
  after: NameTypes,
): void {
  const isNewlySteered = before.steered.length === 0 && after.steered.length > 0;
  const removedTypes = before.records.filter((type) => !after.records.includes(type));
  if (removedTypes.length > 0 && !isNewlySteered)
    review.noteRemovedTypes(owner, removedTypes, listTypes(after));
  if (after.ds.length > 0) review.compareDs(owner, before.ds, after.ds);
  // The texts of a policy are not in the zone, so a steered TXT may still have the SPF record.
  if (!after.steered.includes(Type.TXT)) review.compareTexts(owner, before.txt, after.txt);

  const isNewlyDelegated = after.isDelegated && !before.isDelegated;
  if (isNewlyDelegated && listTypes(before).some(isAnswer) && listTypes(after).some(isAnswer))
    review.noteHidden(owner);
  if (isSameTarget(before.target, after.target)) return;

  // From here on, the CNAME or ALIAS target was added, removed or changed.
  const hasSteeredAddress = [...before.steered, ...after.steered].some(givesAddress);
  if (listTypes(before).length > 0 && !hasSteeredAddress) review.follow(owner);
  if (after.target === null) return;

  const type = after.records.includes(Type.ALIAS) ? Type.ALIAS : Type.CNAME;
  if (listTypes(before).some(givesAddress)) review.noteNewTarget(owner, type, after.target);
}

const isSameTarget = (a: Uint8Array | null, b: Uint8Array | null): boolean =>
  a && b ? equalName(a, b) : a === b;

/** Access to what lies outside the changed shards. */
interface Neighbours {
  /** Reads a name of this zone from the table in force. */
  readonly inTable: (owner: Uint8Array) => NameTypes;
  /** The child zones on this server. */
  readonly children: Children;
  /** Whether a name is the apex of a zone. */
  readonly isZone: IsZone;
  /** All zones before the edit. */
  readonly served: Zones;
}

/**
 * Reviews a compiled zone against its served version, `header`, whose policy ids are `policies`.
 * The served shards that differ are copied before this returns, so the table may change during the
 * review. `built` may lack the other shards, whose names `inTable` reads.
 */
export function reviewBuilt(
  views: TableViews,
  header: ZoneHeader,
  policies: readonly string[],
  built: BuiltZone,
  { inTable, children, isZone, served }: Neighbours,
): Generator<void, RecordHarms> {
  const oldShards = copyChangedShards(views, header, built);
  const oldPart = {
    apex: built.apex,
    shards: oldShards.filter((shard) => shard !== null),
    policies,
  };

  const newShards: Shard[] = [];
  const openNewShard = (i: number): Shard =>
    (newShards[i] ??= { views: viewsOf(shardOctets(built.shards, i)), ref: 0 });
  // An empty shard in `built` is unchanged, so its names are read from the table.
  const readAfter = (owner: Uint8Array): NameTypes => {
    const shard = openNewShard(ownerShard(built, owner));
    return shard.views.u8.length === 0 ? inTable(owner) : readTypes(shard, built, owner);
  };
  // An unchanged shard was not copied, and reads the same before and after.
  const readBefore: RecordsAt = (owner) => {
    const shard = oldShards[ownerShard(header, owner)];
    return shard ? readTypes(shard, oldPart, owner) : readAfter(owner);
  };

  // Null marks an unchanged shard. One beyond the old number is undefined, and counts as changed.
  function* listOwnersOfChangedShards(): Generator<Iterable<Uint8Array>> {
    for (let i = 0; i < built.shards.digests.length / DIGEST_SIZE; i += 1)
      if (oldShards[i] !== null) yield listOwners(openNewShard(i), built.apex);
  }

  function* review(): Generator<void, RecordHarms> {
    // Other zones may be edited at the same time, so their records after the change count as
    // unknown (null; undefined means no zone). The caller follows targets there once all are
    // served.
    const unknownZones: Zones = (apex) => (isZone(nameToText(apex)) ? null : undefined);
    const before = { ...oldPart, recordsAt: readBefore };
    const owners = listOwnersOfChangedShards();
    const recordHarms = yield* reviewVersion(before, readAfter, owners, children, [
      served,
      unknownZones,
    ]);

    // A second pass finds new records that a child zone hides.
    const hidden = createHiddenNames(nameToText(built.apex), isZone);
    const recordsBefore = (owner: Uint8Array) => readBefore(owner).records;
    const recordsAfter = (owner: Uint8Array) => readAfter(owner).records;
    for (const part of listOwnersOfChangedShards()) {
      for (const owner of part) hidden.addRecords(owner, recordsBefore, recordsAfter);
      yield;
    }
    return { ...recordHarms, harms: [...recordHarms.harms, ...hidden.harms()] };
  }
  return review();
}

/** Copies the served shards that differ in `built`, which are all if their number has changed. The others are null. */
function copyChangedShards(views: TableViews, header: ZoneHeader, built: BuiltZone) {
  const oldDigests = header.shardDigests;
  const newDigests = built.shards.digests;
  const isSameDigest = (offset: number): boolean =>
    oldDigests.length === newDigests.length &&
    compareOctets(oldDigests, offset, DIGEST_SIZE, newDigests, offset, DIGEST_SIZE) === 0;

  return Array.from(header.shardRefs, (ref, i): Shard | null => {
    if (isSameDigest(i * DIGEST_SIZE)) return null;
    const end = ref + views.u32[(ref + layout.SEGMENT_LENGTH) >> 2]!;
    return { views: viewsOf(views.u8.slice(ref, end)), ref: 0 };
  });
}

/**
 * Finds the names of new zones that a child zone hides. The table may change after each shard, so
 * `find` is called each time.
 */
export function* reviewAddedZones(
  views: TableViews,
  apexes: readonly string[],
  find: (apex: Uint8Array) => ZonePlace | null,
  isZone: IsZone,
): Generator<void, string[]> {
  const harms: string[] = [];
  for (const apexText of apexes) {
    const apex = nameFromText(apexText)!;
    const hidden = createHiddenNames(apexText, isZone);
    // The loop ends after the last shard, or when the zone has left the table.
    for (let i = 0; ; i += 1) {
      const zone = find(apex);
      const ref = zone?.shardRefs[i];
      if (ref === undefined) break;

      const recordsAt = (name: Uint8Array) => readTypesInTable(views, zone, name).records;
      // The zone is new, so no name had records before.
      for (const owner of listOwners({ views, ref }, apex))
        hidden.addRecords(owner, () => [], recordsAt);
      yield;
    }
    for (const line of hidden.harms()) harms.push(line);
  }
  return harms;
}
