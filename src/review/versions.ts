// SPDX-License-Identifier: Apache-2.0
/**
 * The harms of another version of a whole zone, as from an edited file. Only types, DS records and the targets of
 * aliases are compared. What a policy gave before is judged by its plans (addresses.ts).
 */
import { aliasOf } from "../base/alias-id.ts";
import { compareOctets } from "../base/octets.ts";
import { Type } from "../dns/iana.ts";
import { equalName, nameFromText, nameToText } from "../dns/names.ts";
import { NODE_FLAG_CUT, NODE_FLAG_OCCLUDED, RRSET_FLAG_STEERED } from "../layout/gen/enums.ts";
import * as layout from "../layout/gen/table.ts";
import { type BuiltZone, shardOctets } from "../table/build/build-zone.ts";
import { DIGEST_SIZE } from "../table/digest.ts";
import { type TableViews, viewsOf } from "../table/reader.ts";
import { findNode, readNames, readRRset } from "../table/shard-nodes.ts";
import type { ZoneHeader } from "../table/table-image.ts";
import { ownerShard, type ZonePlace } from "../table/zone-records.ts";
import type { Children } from "./children.ts";
import { createHiddenNames, type IsZone } from "./hidden-names.ts";
import { type NameRecords, type RecordsAt, withZone, type Zones } from "./pointers.ts";
import {
  allOf,
  createRecordReview,
  givesAddress,
  HIDDEN,
  isAnswer,
  type RecordHarms,
} from "./records.ts";

export interface NameTypes extends NameRecords {
  readonly ds: readonly Uint8Array[];
}

export interface Shard {
  readonly views: TableViews;
  readonly ref: number;
}

/** Some or all names of a zone. */
export interface ZonePart {
  readonly apex: Uint8Array;
  readonly shards: Iterable<Shard>;
  /** The ids of its policies; needed only if it has ALIAS records. */
  readonly policies: readonly string[] | undefined;
}

/** `owners`: at least the new names of `after`, in parts. Yields after each shard and each part. */
export function* reviewVersion(
  before: ZonePart & { readonly recordsAt: RecordsAt },
  after: (owner: Uint8Array) => NameTypes,
  owners: Iterable<Iterable<Uint8Array>>,
  children: Children,
  others: readonly [before: Zones, after: Zones],
): Generator<void, RecordHarms> {
  const { apex } = before;
  const typesAfter = (owner: Uint8Array) => allOf(after(owner));
  const review = createRecordReview({
    apex,
    typesAfter,
    children,
    versions: [withZone(others[0], apex, before.recordsAt), withZone(others[1], apex, after)],
  });
  for (const shard of before.shards) {
    for (const owner of ownersIn(shard, apex)) {
      const [was, is] = [typesIn(shard, before, owner), after(owner)];
      const isNewlySteered = was.steered.length === 0 && is.steered.length > 0;
      const gone = was.records.filter((type) => !is.records.includes(type));
      if (gone.length > 0 && !isNewlySteered) review.add(owner, gone, allOf(is));
      if (is.ds.length > 0) review.compareDs(owner, was.ds, is.ds);
      if (
        is.isDelegated &&
        !was.isDelegated &&
        allOf(was).some(isAnswer) &&
        allOf(is).some(isAnswer)
      )
        review.note(owner, HIDDEN);
      if (was.target && is.target ? equalName(was.target, is.target) : was.target === is.target)
        continue;
      if (allOf(was).length > 0 && ![...was.steered, ...is.steered].some(givesAddress))
        review.follow(owner);
      if (is.target === null) continue;
      const type = is.records.includes(Type.ALIAS) ? Type.ALIAS : Type.CNAME;
      if (allOf(was).some(givesAddress)) review.point(owner, type, is.target);
    }
    yield;
  }
  for (const part of owners) {
    for (const owner of part) {
      if (allOf(before.recordsAt(owner)).length > 0) continue;
      const { records, steered } = after(owner);
      if (records.length > 0 && !steered.some(givesAddress)) review.follow(owner);
    }
    yield;
  }
  return review.result();
}

function* ownersIn({ views, ref }: Shard, apex: Uint8Array): Generator<Uint8Array> {
  for (const labels of readNames(views, ref)) {
    const owner = new Uint8Array(labels.length + apex.length);
    owner.set(labels);
    owner.set(apex, labels.length);
    yield owner;
  }
}

interface Neighbours {
  readonly inTable: (owner: Uint8Array) => NameTypes;
  readonly children: Children;
  readonly isZone: IsZone;
  /** Before the edit. */
  readonly served: Zones;
}

/**
 * The shards in which `built` differs are copied at once, so the table may change during the review. `built` may lack
 * the others: `inTable` is asked for their names.
 */
export function reviewBuilt(
  views: TableViews,
  header: ZoneHeader,
  policies: readonly string[],
  built: BuiltZone,
  { inTable, children, isZone, served }: Neighbours,
): Generator<void, RecordHarms> {
  const [old, next] = [header.shardDigests, built.shards.digests];
  const isSame = (at: number): boolean =>
    old.length === next.length && compareOctets(old, at, DIGEST_SIZE, next, at, DIGEST_SIZE) === 0;
  const copies = Array.from(header.shardRefs, (ref, i): Shard | null => {
    if (isSame(i * DIGEST_SIZE)) return null;
    const end = ref + views.u32[(ref + layout.SEGMENT_LENGTH) >> 2]!;
    return { views: viewsOf(views.u8.slice(ref, end)), ref: 0 };
  });
  const before = { apex: built.apex, shards: copies.filter((one) => one !== null), policies };
  const opened: Shard[] = [];
  const open = (i: number): Shard =>
    (opened[i] ??= { views: viewsOf(shardOctets(built.shards, i)), ref: 0 });
  const after = (owner: Uint8Array): NameTypes => {
    const shard = open(ownerShard(built, owner));
    return shard.views.u8.length === 0 ? inTable(owner) : typesIn(shard, built, owner);
  };
  const recordsAt: RecordsAt = (owner) => {
    const copy = copies[ownerShard(header, owner)];
    return copy ? typesIn(copy, before, owner) : after(owner);
  };
  const had = (owner: Uint8Array) => recordsAt(owner).records;
  function* changedOwners(): Generator<Iterable<Uint8Array>> {
    for (let i = 0; i < next.length / DIGEST_SIZE; i += 1)
      if (copies[i] !== null) yield ownersIn(open(i), built.apex);
  }
  function* review(): Generator<void, RecordHarms> {
    // Other zones may be edited at the same time, so the caller follows targets there once all are served.
    const later: Zones = (apex) => (isZone(nameToText(apex)) ? null : undefined);
    const found = yield* reviewVersion({ ...before, recordsAt }, after, changedOwners(), children, [
      served,
      later,
    ]);
    const hidden = createHiddenNames(nameToText(built.apex), isZone);
    for (const part of changedOwners()) {
      for (const owner of part) hidden.addRecords(owner, had, (name) => after(name).records);
      yield;
    }
    return { ...found, harms: [...found.harms, ...hidden.harms()] };
  }
  return review();
}

/** The hidden names of zones that were added. The table may change after each shard, so `find` is asked each time. */
export function* reviewAdded(
  views: TableViews,
  apexes: readonly string[],
  find: (apex: Uint8Array) => ZonePlace | null,
  isZone: IsZone,
): Generator<void, string[]> {
  const harms: string[] = [];
  for (const text of apexes) {
    const [apex, hidden] = [nameFromText(text)!, createHiddenNames(text, isZone)];
    for (let i = 0; ; i += 1) {
      const zone = find(apex);
      const ref = zone?.shardRefs[i];
      if (ref === undefined) break;
      const has = (name: Uint8Array) => typesInTable(views, zone, name).records;
      for (const owner of ownersIn({ views, ref }, apex)) hidden.addRecords(owner, () => [], has);
      yield;
    }
    for (const line of hidden.harms()) harms.push(line);
  }
  return harms;
}

function typesIn(
  { views, ref: shard }: Shard,
  { apex, policies }: Omit<ZonePart, "shards">,
  owner: Uint8Array,
): NameTypes {
  const at = findNode(views, shard, apex, owner);
  const [records, steered]: [number[], number[]] = [[], []];
  if (at === 0) return NO_NAME;
  let { target, dname, ds } = NO_NAME;
  for (let i = 0; i < views.u8[at + layout.NODE_RRSET_COUNT]!; i += 1) {
    const ref = at + layout.NODE_SIZE + i * layout.RRSET_REF_SIZE;
    const type = views.u16[(ref + layout.RRSET_REF_TYPE) >> 1]!;
    const data = views.u32[(ref + layout.RRSET_REF_DATA) >> 2]!;
    const isSteered = (views.u16[(ref + layout.RRSET_REF_FLAGS) >> 1]! & RRSET_FLAG_STEERED) !== 0;
    const alias = isSteered ? aliasOf(policies?.[data] ?? "") : null;
    if (alias) target = nameFromText(alias.target);
    else if (type === Type.CNAME && !isSteered)
      target = readRRset(views, shard + data, owner, apex).rdatas[0]!;
    else if (type === Type.DNAME && !isSteered)
      dname = readRRset(views, shard + data, owner, apex).rdatas[0]!;
    else if (type === Type.DS) ds = readRRset(views, shard + data, owner, apex).rdatas;
    (isSteered && !alias ? steered : records).push(alias ? Type.ALIAS : type);
  }
  const flags = views.u16[(at + layout.NODE_FLAGS) >> 1]!;
  return {
    records,
    steered,
    target,
    dname,
    ds,
    hasNamesBelow: () => records.length + steered.length === 0,
    isDelegated: (flags & (NODE_FLAG_CUT | NODE_FLAG_OCCLUDED)) !== 0,
  };
}

const NO_NAME: NameTypes = {
  records: [],
  steered: [],
  target: null,
  dname: null,
  ds: [],
  isDelegated: false,
  hasNamesBelow: () => false,
};

/** A name of a zone in the table. */
export function typesInTable(
  views: TableViews,
  zone: ZonePlace | null,
  owner: Uint8Array,
): NameTypes {
  if (zone === null) return NO_NAME;
  const shard = { views, ref: zone.shardRefs[ownerShard(zone, owner)]! };
  return typesIn(shard, { apex: zone.apex, policies: zone.aliases }, owner);
}
