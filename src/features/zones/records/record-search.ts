// SPDX-License-Identifier: Apache-2.0
/**
 * Searches the records of a zone for editors such as the console. It returns one page: sorted by
 * name, filtered by text, name or type, and including the steered names.
 *
 * The table is ordered by hash, and keeps the names of a zone in shards, with one node for each
 * name. So each page takes one pass over all names. An index would be faster, but would cost memory
 * and work even while no search runs.
 *
 * Invariant
 *   S1  The search yields after each shard, and the table may change meanwhile. So no offset in the
 *       table is kept across a yield. The rows are read at the end, so they are never older than
 *       `serial`.
 */
import { aliasOf, isHidden } from "../../../base/common/alias-id.ts";
import { RRSET_FLAG_SIGNED, RRSET_FLAG_STEERED } from "../../../base/layout/gen/enums.ts";
import * as layout from "../../../base/layout/gen/table.ts";
import { Type, typeText } from "../../../dns/protocol/iana.ts";
import { equalName, nameToText } from "../../../dns/protocol/names.ts";
import type { RRset } from "../../../dns/zone/records.ts";
import type { Memory } from "../../../runtime/dataplane/memory.ts";
import { createPageMeter } from "../../../runtime/http/paging.ts";
import { readPolicyIds } from "../../../serving/table/alias-nodes.ts";
import { findNsec3ByOwner, readDenial } from "../../../serving/table/denial-entries.ts";
import { currentEpoch, currentRoot } from "../../../serving/table/publish.ts";
import type { TableViews } from "../../../serving/table/reader.ts";
import { findNode, labelsAt } from "../../../serving/table/shard-nodes.ts";
import { sourceOf, type ZoneHeader } from "../../../serving/table/table-image.ts";
import { ownerShard, servedZone, wholeNode } from "../../../serving/table/zone-records.ts";
import { baseOf } from "../../../state/store/zone-rows.ts";
import type { RecordRow } from "../schemas.ts";
import { createFirstNames, type FirstNames } from "./first-names.ts";
import { createPolicyDataTest, type Steering } from "./policy-data.ts";
import { createMatcher, type Matcher, type OwnerPlace } from "./record-match.ts";
import { rrsetToRecordSet } from "./records.ts";

/** The parameters of a search. All names are in the zone, and in lower case. */
export interface Search {
  readonly apex: Uint8Array;
  /** The text to find in names, data, policies and their endpoints; "" for no filter. */
  readonly find: string;
  /** Only this name, and only this type; null for any. */
  readonly name: Uint8Array | null;
  readonly type: number | null;
  /** Includes the records that signing generates. */
  readonly dnssec: boolean;
  /** The cursor: the last RRset of the previous page. */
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
/** In an unsigned zone these are ordinary records of the operator. */
const KEY_TYPES: readonly number[] = [Type.DNSKEY, Type.CDS, Type.CDNSKEY];

/** One version of the zone in the table, together with the filters of the search. */
interface Scan {
  readonly views: TableViews;
  /** The zone without the records that signing generates. */
  readonly source: ZoneHeader;
  /** The version to search: the signed one if DNSSEC records are requested, or else `source`. */
  readonly zone: ZoneHeader;
  /** The ids of the zone's policies. A steered RRset holds an index into this list. */
  readonly policies: readonly string[];
  /** Null if no text is searched. */
  readonly matcher: Matcher | null;
  /** Whether the text is in the id of a policy, or in the data of its endpoints for this type. */
  readonly inPolicy: (policy: string, type: number) => boolean;
  /** Whether the filters `type` and `dnssec` admit this type. */
  readonly isWanted: (type: number) => boolean;
  /** Whether signing generates the records of this type. */
  readonly isOfSigning: (type: number) => boolean;
  /**
   * The name being examined. `selectNode` overwrites it for each node, which avoids an allocation.
   */
  readonly owner: OwnerPlace;
}

/**
 * Returns one page, or null if the zone has no data. It first selects the names of the page, and
 * then reads their rows.
 */
export function* searchRecords(
  memory: Pick<Memory, "table" | "control">,
  search: Search,
  steering: Steering,
): Generator<void, Found | null> {
  const { apex, name, after, limit } = search;
  const currentScan = createScanSource(memory, search, steering);
  const start = currentScan();
  if (start === null) return null;

  // `pageNames` keeps the first names in sort order, beginning at the cursor. Two extra names are
  // needed: the name of the cursor may have no row left, and one more name shows that there is
  // another page.
  const pageNames = createFirstNames(apex, after?.owner ?? apex, limit + 2);
  const { shardRefs } = start.zone;
  // A part is a shard or a piece of the NSEC3 chain. A search for one name reads none of them.
  const partCount = name === null ? countParts(start) : 0;
  for (let i = 0; i < partCount; i += 1) {
    const scan = currentScan();
    // The search starts again if the zone has been divided into other shards, or removed.
    if (scan?.zone.shardBits !== start.zone.shardBits)
      return yield* searchRecords(memory, search, steering);
    if (i < shardRefs.length) searchShard(scan, scan.zone.shardRefs[i]!, pageNames);
    else searchChain(scan, scan.zone.denialRefs[i - shardRefs.length], pageNames);
    yield;
  }

  const names = name === null ? pageNames.names() : [name];
  const page = { serial: start.source.serial, rows: [] as RecordRow[] };
  const fits = createPageMeter();
  let last: SetKey | null = null;
  for (const owner of names) {
    const scan = currentScan();
    if (scan === null) return null;
    for (const [type, row] of readRowsAfter(scan, owner, after)) {
      if (page.rows.length === limit || !fits(row)) return { ...page, next: last };
      page.rows.push(row);
      last = { owner, type };
    }
    yield;
  }

  // If the list of names was full, some were deleted meanwhile and later names were left out. So
  // another page follows.
  const hasMoreNames = names.length === limit + 2;
  return { ...page, next: hasMoreNames ? { owner: names.at(-1)!, type: Type.ANY } : null };
}

/** Counts the shards, and the parts of the NSEC3 chain if the search wants their records. */
function countParts({ zone, isWanted }: Scan): number {
  const hasChain = isWanted(Type.NSEC3) || isWanted(Type.RRSIG);
  return zone.shardRefs.length + (hasChain ? zone.denialRefs.length : 0);
}

/** Reads the matching rows of one name that follow the cursor `after`. */
function readRowsAfter(scan: Scan, owner: Uint8Array, after: SetKey | null) {
  const isCursorName = after !== null && equalName(owner, after.owner);
  const cursorRank = isCursorName ? rankType(after.type) : -Infinity;
  return readRows(scan, owner).filter(([type]) => rankType(type) > cursorRank);
}

/**
 * Returns a function that gives the scan of the current version of the zone. It reads the table
 * again after each publication (S1).
 */
function createScanSource(
  { table: views, control }: Pick<Memory, "table" | "control">,
  { apex, find, type: wanted, dnssec }: Search,
  steering: Steering,
): () => Scan | null {
  const matcher = find === "" ? null : createMatcher(find, apex);
  const inText = (text: string): boolean => matcher?.inText(text) ?? true;
  const inEndpoints = createPolicyDataTest(steering, inText);
  const inPolicy: Scan["inPolicy"] = (policy, type) =>
    isHidden(policy)
      ? inText(aliasOf(policy)!.target)
      : inText(policy) || inEndpoints(policy, type);
  const readScan = (): Scan | null => {
    const root = currentRoot(control);
    const served = servedZone(views, root, apex);
    if (served === null) return null;

    const isOfSigning = (type: number): boolean =>
      CHAIN_TYPES.includes(type) || (served.signed && KEY_TYPES.includes(type));
    const wantsSigned = dnssec || (wanted !== null && isOfSigning(wanted));
    const source = sourceOf(served);
    const zone = wantsSigned ? served : source;
    const isWanted = (type: number): boolean =>
      wanted === null ? dnssec || !isOfSigning(type) : type === wanted;

    const owner = { octets: views.u8, at: 0, size: 0 };
    const policies = readPolicyIds(views, root, served.policies);
    return { views, source, zone, policies, matcher, inPolicy, isWanted, isOfSigning, owner };
  };

  // The epoch changes with each publication of the table.
  let [epoch, scan] = [currentEpoch(control), readScan()];
  return () => {
    if (epoch !== currentEpoch(control)) [epoch, scan] = [currentEpoch(control), readScan()];
    return scan;
  };
}

/** Offers each matching name of one shard to `pageNames`. */
function searchShard(scan: Scan, shard: number, pageNames: FirstNames): void {
  const { views, owner } = scan;
  // A shard is a hash table. Each slot has the offset of a node within the shard, or 0 if it is
  // empty.
  const count = views.u32[(shard + layout.SEGMENT_SIZE + layout.ZONE_SHARD_SLOT_COUNT) >> 2]!;
  const slots = shard + layout.SEGMENT_SIZE + layout.ZONE_SHARD_SIZE;
  for (let i = 0; i < count; i += 1) {
    const target = views.u32[(slots + i * layout.SLOT_SIZE + layout.SLOT_TARGET) >> 2]!;
    if (target === 0) continue;
    selectNode(scan, shard + target);
    // `wants` is the cheaper test: whether the name could still be on the page.
    if (pageNames.wants(owner) && matchTypes(scan, shard, shard + target, null))
      pageNames.take(owner);
  }
}

/** Points `scan.owner` at the name of this node. */
function selectNode({ views, owner }: Scan, node: number): void {
  owner.at = labelsAt(views, node);
  owner.size = views.u8[node + layout.NODE_OWNER_SIZE]!;
}

/** Searches one part of the NSEC3 chain, whose owners are not nodes of the shards. */
function searchChain(
  { views, zone, matcher }: Scan,
  ref: number | undefined,
  pageNames: FirstNames,
) {
  for (const { owner: name } of ref === undefined ? [] : readDenial(views, ref, zone.apex)) {
    const owner = { octets: name, at: 0, size: name.length - zone.apex.length };
    if (pageNames.wants(owner) && (matcher?.inName(owner) ?? true)) pageNames.take(owner);
  }
}

/**
 * Whether the selected node has a matching RRset. If `types` is given, the type of each match is
 * added to it.
 */
function matchTypes(scan: Scan, shard: number, node: number, types: Set<number> | null): boolean {
  const { views, matcher, owner, isWanted } = scan;
  const nameMatches = matcher === null || matcher.inName(owner);
  for (let i = 0; i < views.u8[node + layout.NODE_RRSET_COUNT]!; i += 1) {
    const ref = node + layout.NODE_SIZE + i * layout.RRSET_REF_SIZE;
    const flags = views.u16[(ref + layout.RRSET_REF_FLAGS) >> 1]!;
    // For a steered RRset, `data` is the index of its policy. Otherwise it is the offset of its
    // records in the shard.
    const data = views.u32[(ref + layout.RRSET_REF_DATA) >> 2]!;
    const policy = (flags & RRSET_FLAG_STEERED) === 0 ? null : scan.policies[data]!;
    // An ALIAS record is served by a hidden policy, and is shown as the record again.
    const isAlias = policy !== null && isHidden(policy);
    const type = isAlias ? Type.ALIAS : views.u16[(ref + layout.RRSET_REF_TYPE) >> 1]!;

    // Signatures match only by their owner name, because any short text occurs in some signature.
    const isSignature = nameMatches && (flags & RRSET_FLAG_SIGNED) !== 0 && isWanted(Type.RRSIG);
    // If the name does not match, the text is searched in the records, in the target of an ALIAS,
    // or in the policy.
    const isMatch =
      isWanted(type) &&
      (nameMatches ||
        (policy === null
          ? matcher.inData(views, shard + data, owner)
          : scan.inPolicy(policy, type)));

    if (!isMatch && !isSignature) continue;
    if (types === null) return true;
    if (isMatch) types.add(type);
    if (isSignature) types.add(Type.RRSIG);
  }
  return (types?.size ?? 0) > 0;
}

/**
 * Ranks the types of a name for sorting: SOA, NS, and then by number. ANY, in a cursor, ranks after
 * all of them.
 */
function rankType(type: number): number {
  if (type === Type.ANY) return Infinity;
  return type === Type.SOA ? -2 : type === Type.NS ? -1 : type;
}

/** Reads the matching rows of one name, sorted by type. */
function readRows(scan: Scan, owner: Uint8Array): (readonly [type: number, row: RecordRow])[] {
  const { views, source, zone, policies, isOfSigning } = scan;
  const shard = zone.shardRefs[ownerShard(zone, owner)]!;
  const node = findNode(views, shard, zone.apex, owner);
  const types = new Set<number>();
  // Node 0 means that the shard lacks the name, as for an owner in the NSEC3 chain.
  if (node !== 0) {
    selectNode(scan, node);
    matchTypes(scan, shard, node, types);
  }

  const chain = findNsec3ByOwner(views, zone, owner).filter(({ type }) => scan.isWanted(type));
  // The operator's records are read from the source zone, and those that signing generates from the
  // signed one.
  const [sourceNode, signedNode] = [source, zone].map((header) =>
    wholeNode(views, { ...header, aliases: policies }, owner),
  );
  const signedSets = [...(signedNode?.rrsets.values() ?? []), ...(signedNode?.signatures ?? [])];
  const sets = [
    ...[...(sourceNode?.rrsets.values() ?? [])].filter(({ type }) => !isOfSigning(type)),
    ...signedSets.filter(({ type }) => isOfSigning(type)),
  ].filter(({ type }) => types.has(type));

  // The table has one RRSIG set for each covered type. They are joined into one row.
  const rows = [...Map.groupBy([...sets, ...chain], ({ type }) => type)].map(([type, group]) => {
    const set = { ...group[0]!, rdatas: group.flatMap(({ rdatas }) => rdatas) };
    const extraFields = isOfSigning(type) ? { bySigning: true } : { tag: baseOf(set) };
    return [type, { ...rrsetToRecordSet(set), ...extraFields }] as const;
  });

  const steered = (sourceNode?.steered ?? [])
    .filter(({ type }) => types.has(type))
    .map(({ type, policy }) => {
      const name = nameToText(owner);
      const row = { name, type: typeText(type), ttl: 0, data: [], policy: policies[policy]! };
      return [type, row] as const;
    });
  return [...rows, ...steered].sort(([a], [b]) => rankType(a) - rankType(b));
}
