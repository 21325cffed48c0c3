// SPDX-License-Identifier: Apache-2.0
/**
 * A page of a zone's records for people: sorted by name, filtered, with the steered names.
 *
 * The table is ordered by hash, so each page takes one pass over all names. An index would make that
 * quicker, but cost memory and work while nobody looks.
 *
 * Invariant
 *   S1  The search yields after each shard, and the table may change meanwhile. No place in the table is
 *       kept across a yield. The rows are read at the end, so they are never older than `serial`.
 */
import { aliasOf, isHidden } from "../../../base/common/alias-id.ts";
import { RRSET_FLAG_SIGNED, RRSET_FLAG_STEERED } from "../../../base/layout/gen/enums.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import { Type, typeText } from "../../../dns/protocol/iana.ts";
import { equalName, nameToText } from "../../../dns/protocol/names.ts";
import type { RRset } from "../../../dns/zone/records.ts";
import type { Memory } from "../../../runtime/dataplane/memory.ts";
import { policyIds } from "../../../serving/table/alias-nodes.ts";
import { nsec3At, readDenial } from "../../../serving/table/denial-entries.ts";
import { currentEpoch, currentRoot } from "../../../serving/table/publish.ts";
import type { TableViews } from "../../../serving/table/reader.ts";
import { findNode, labelsAt } from "../../../serving/table/shard-nodes.ts";
import { sourceOf, type ZoneHeader } from "../../../serving/table/table-image.ts";
import { ownerShard, servedZone, wholeNode } from "../../../serving/table/zone-records.ts";
import { baseOf } from "../../../state/store/zone-rows.ts";
import type { RecordRow } from "../schemas.ts";
import { createFirstNames, type FirstNames } from "./first-names.ts";
import { createMatcher, type Matcher, type OwnerPlace } from "./record-match.ts";
import { setOf } from "./records.ts";

/** Names are in the zone, and in lower case. */
export interface Search {
  readonly apex: Uint8Array;
  readonly find: string;
  readonly name: Uint8Array | null;
  readonly type: number | null;
  /** Also the records that signing makes. */
  readonly dnssec: boolean;
  readonly after: SetKey | null;
  readonly limit: number;
}

export type SetKey = Pick<RRset, "owner" | "type">;

export interface Found {
  readonly serial: number;
  readonly rows: readonly RecordRow[];
  /** Null for the last page. */
  readonly next: SetKey | null;
}

const CHAIN_TYPES: readonly number[] = [Type.RRSIG, Type.NSEC, Type.NSEC3, Type.NSEC3PARAM];
/** In an unsigned zone these are data of the operator. */
const KEY_TYPES: readonly number[] = [Type.DNSKEY, Type.CDS, Type.CDNSKEY];

/** One version of the zone, with what is looked for in it. */
interface Look {
  readonly views: TableViews;
  readonly source: ZoneHeader;
  /** With `dnssec` the signed version; else `source`. */
  readonly zone: ZoneHeader;
  readonly policies: readonly string[];
  readonly matcher: Matcher | null;
  readonly isWanted: (type: number) => boolean;
  readonly isOfSigning: (type: number) => boolean;
  /** The name that is looked at. */
  readonly owner: OwnerPlace;
}

/** Null if the zone has no data. */
export function* searchRecords(
  memory: Pick<Memory, "table" | "control">,
  search: Search,
): Generator<void, Found | null> {
  const { apex, name, after, limit } = search;
  const current = createLooks(memory, search);
  const start = current();
  if (start === null) return null;
  // The name of the cursor may have no row left, and one more name shows that there is another page.
  const first = createFirstNames(apex, after?.owner ?? apex, limit + 2);
  const { shardRefs, denialRefs } = start.zone;
  const hasChain = start.isWanted(Type.NSEC3) || start.isWanted(Type.RRSIG);
  const parts = name === null ? shardRefs.length + (hasChain ? denialRefs.length : 0) : 0;
  for (let i = 0; i < parts; i += 1) {
    const look = current();
    if (look?.zone.shardBits !== start.zone.shardBits) return yield* searchRecords(memory, search);
    if (i < shardRefs.length) searchShard(look, look.zone.shardRefs[i]!, first);
    else searchChain(look, look.zone.denialRefs[i - shardRefs.length], first);
    yield;
  }
  const names = name === null ? first.names() : [name];
  const found = { serial: start.source.serial, rows: [] as RecordRow[] };
  let last: SetKey | null = null;
  for (const owner of names) {
    const look = current();
    if (look === null) return null;
    const passed = after !== null && equalName(owner, after.owner) ? rankOf(after.type) : -Infinity;
    for (const [type, row] of rowsAt(look, owner).filter(([one]) => rankOf(one) > passed)) {
      if (found.rows.length === limit) return { ...found, next: last };
      found.rows.push(row);
      last = { owner, type };
    }
    yield;
  }
  // Names have gone meanwhile, and others were left out for them.
  const isCut = names.length === limit + 2;
  return { ...found, next: isCut ? { owner: names.at(-1)!, type: Type.ANY } : null };
}

/** S1. The function gives the version in force. */
function createLooks(
  { table: views, control }: Pick<Memory, "table" | "control">,
  { apex, find, type: wanted, dnssec }: Search,
): () => Look | null {
  const matcher = find === "" ? null : createMatcher(find, apex);
  const read = (): Look | null => {
    const root = currentRoot(control);
    const served = servedZone(views, root, apex);
    if (served === null) return null;
    const isOfSigning = (type: number): boolean =>
      CHAIN_TYPES.includes(type) || (served.signed && KEY_TYPES.includes(type));
    const isAsked = dnssec || (wanted !== null && isOfSigning(wanted));
    const source = sourceOf(served);
    const zone = isAsked ? served : source;
    const isWanted = (type: number): boolean =>
      wanted === null ? dnssec || !isOfSigning(type) : type === wanted;
    const owner = { octets: views.u8, at: 0, size: 0 };
    const policies = policyIds(views, root, served.policies);
    return { views, source, zone, policies, matcher, isWanted, isOfSigning, owner };
  };
  let [epoch, look] = [currentEpoch(control), read()];
  return () => {
    if (epoch !== currentEpoch(control)) [epoch, look] = [currentEpoch(control), read()];
    return look;
  };
}

function searchShard(look: Look, shard: number, first: FirstNames): void {
  const { views, owner } = look;
  const count = views.u32[(shard + layout.SEGMENT_SIZE + layout.ZONE_SHARD_SLOT_COUNT) >> 2]!;
  const slots = shard + layout.SEGMENT_SIZE + layout.ZONE_SHARD_SIZE;
  for (let i = 0; i < count; i += 1) {
    const target = views.u32[(slots + i * layout.SLOT_SIZE + layout.SLOT_TARGET) >> 2]!;
    if (target === 0) continue;
    turnTo(look, shard + target);
    if (first.wants(owner) && matchTypes(look, shard, shard + target, null)) first.take(owner);
  }
}

function turnTo({ views, owner }: Look, node: number): void {
  owner.at = labelsAt(views, node);
  owner.size = views.u8[node + layout.NODE_OWNER_SIZE]!;
}

/** The owners of NSEC3 records are no nodes. */
function searchChain({ views, zone, matcher }: Look, ref: number | undefined, first: FirstNames) {
  for (const { owner: name } of ref === undefined ? [] : readDenial(views, ref, zone.apex)) {
    const owner = { octets: name, at: 0, size: name.length - zone.apex.length };
    if (first.wants(owner) && (matcher?.inName(owner) ?? true)) first.take(owner);
  }
}

/** Whether the node that `look` is turned to has a set that matches. `types` gets all of those. */
function matchTypes(look: Look, shard: number, node: number, types: Set<number> | null): boolean {
  const { views, matcher, owner, isWanted } = look;
  const isNamed = matcher === null || matcher.inName(owner);
  for (let i = 0; i < views.u8[node + layout.NODE_RRSET_COUNT]!; i += 1) {
    const ref = node + layout.NODE_SIZE + i * layout.RRSET_REF_SIZE;
    const flags = views.u16[(ref + layout.RRSET_REF_FLAGS) >> 1]!;
    const data = views.u32[(ref + layout.RRSET_REF_DATA) >> 2]!;
    const policy = (flags & RRSET_FLAG_STEERED) === 0 ? null : look.policies[data]!;
    const isAlias = policy !== null && isHidden(policy);
    const type = isAlias ? Type.ALIAS : views.u16[(ref + layout.RRSET_REF_TYPE) >> 1]!;
    // Signatures are found by their names alone: any short text is in some of them.
    const isSignature = isNamed && (flags & RRSET_FLAG_SIGNED) !== 0 && isWanted(Type.RRSIG);
    const isMatch =
      isWanted(type) &&
      (isNamed ||
        (policy === null
          ? matcher.inData(views, shard + data, owner)
          : matcher.inText(isAlias ? aliasOf(policy)!.target : policy)));
    if (!isMatch && !isSignature) continue;
    if (types === null) return true;
    if (isMatch) types.add(type);
    if (isSignature) types.add(Type.RRSIG);
  }
  return (types?.size ?? 0) > 0;
}

/** The order of the types of a name. ANY stands for the end. */
function rankOf(type: number): number {
  if (type === Type.ANY) return Infinity;
  return type === Type.SOA ? -2 : type === Type.NS ? -1 : type;
}

function rowsAt(look: Look, owner: Uint8Array): (readonly [type: number, row: RecordRow])[] {
  const { views, source, zone, policies, isOfSigning } = look;
  const shard = zone.shardRefs[ownerShard(zone, owner)]!;
  const at = findNode(views, shard, zone.apex, owner);
  const types = new Set<number>();
  if (at !== 0) {
    turnTo(look, at);
    matchTypes(look, shard, at, types);
  }
  const chain = nsec3At(views, zone, owner).filter(({ type }) => look.isWanted(type));
  const [own, signed] = [source, zone].map((one) =>
    wholeNode(views, { ...one, aliases: policies }, owner),
  );
  const made = [...(signed?.rrsets.values() ?? []), ...(signed?.signatures ?? [])];
  const sets = [
    ...[...(own?.rrsets.values() ?? [])].filter(({ type }) => !isOfSigning(type)),
    ...made.filter(({ type }) => isOfSigning(type)),
  ].filter(({ type }) => types.has(type));
  // Signatures are one set for each type that they cover.
  const rows = [...Map.groupBy([...sets, ...chain], ({ type }) => type)].map(([type, all]) => {
    const set = { ...all[0]!, rdatas: all.flatMap(({ rdatas }) => rdatas) };
    const more = isOfSigning(type) ? { bySigning: true } : { tag: baseOf(set) };
    return [type, { ...setOf(set), ...more }] as const;
  });
  const steered = (own?.steered ?? [])
    .filter(({ type }) => types.has(type))
    .map(({ type, policy }) => {
      const name = nameToText(owner);
      const row = { name, type: typeText(type), ttl: 0, data: [], policy: policies[policy]! };
      return [type, row] as const;
    });
  return [...rows, ...steered].sort(([a], [b]) => rankOf(a) - rankOf(b));
}
