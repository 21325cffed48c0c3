// SPDX-License-Identifier: Apache-2.0
/**
 * Computes the difference between two versions of a zone for an IXFR, record by record. Both
 * versions are in the same table memory, under different roots. A version consists of segments:
 * shards with its names, and denial segments with its NSEC or NSEC3 chain. A "ref" is the offset of
 * a segment, so equal refs mean a shared segment. A "step" is one difference of an IXFR.
 *
 * Segments that both versions reach are equal and are not read, so the work depends on the size of
 * the edit. It compares records and not RRsets, because an IXFR contains records, and because the
 * signatures of one owner are several sets of one type.
 *
 * Invariants
 *   D1  Removed records were in `before`, added ones are in `after`, and no record is in both
 *       lists.
 */
import { Type } from "../../dns/protocol/iana.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { listNsec3NotIn } from "../table/denial-entries.ts";
import { listNodesNotIn } from "../table/edit/splice-shard.ts";
import { listTransferredRRsets } from "../table/flattened.ts";
import { readOverflow } from "../table/overflow.ts";
import type { TableViews } from "../table/reader.ts";
import { readNode, readShard } from "../table/shard-nodes.ts";
import { readZoneRRsets, type ZonePlace } from "../table/zone-records.ts";
import { recordsOf } from "./outgoing.ts";
import type { TransferRecord, TransferStep } from "./receive.ts";

/**
 * At most twice this many segments may differ, those of both versions counted together. Beyond
 * that, a difference is hardly smaller than the zone, and would take too long to compute. A shard
 * has at most 256 owners on average.
 */
export const DIFFERENCE_SEGMENTS_MAX = 512;

/** The step from one version to the other; null if too much differs, or one of them has no SOA. */
export function computeZoneDifference(
  views: TableViews,
  before: ZonePlace,
  after: ZonePlace,
): TransferStep | null {
  const changed = findChangedRecords(views, before, after);
  return changed && stepFromChanges(changed);
}

/** Whether both versions transfer the same records. Also false if too much differs to find out. */
export function haveSameRecords(views: TableViews, before: ZonePlace, after: ZonePlace): boolean {
  const changed = findChangedRecords(views, before, after);
  return changed !== null && changed.removed.length + changed.added.length === 0;
}

type Changed = Pick<TransferStep, "removed" | "added">;

/** The records that only one version has, with the SOAs; null if too many segments differ. */
function findChangedRecords(
  views: TableViews,
  before: ZonePlace,
  after: ZonePlace,
): Changed | null {
  const onlyBefore = keepUnsharedSegments(before, after);
  const onlyAfter = keepUnsharedSegments(after, before);
  if (countSegments(onlyBefore) + countSegments(onlyAfter) > 2 * DIFFERENCE_SEGMENTS_MAX)
    return null;

  // With another number of shards, the names are in other shards, so all records must be decoded
  // and compared.
  if (before.shardBits !== after.shardBits) {
    return dropCommonRecords(
      listTransferRecords(views, onlyBefore),
      listTransferRecords(views, onlyAfter),
    );
  }
  const listRecordsNotIn = (a: ZonePlace, b: ZonePlace) => recordsOf(rrsetsNotIn(views, a, b));
  return dropCommonRecords(
    listRecordsNotIn(onlyBefore, onlyAfter),
    listRecordsNotIn(onlyAfter, onlyBefore),
  );
}

/**
 * The RRsets of `a`, except those of nodes and NSEC3 records that `b` has too: comparing octets is
 * much faster than decoding records. Shard i of `a` corresponds to shard i of `b`.
 */
function* rrsetsNotIn(views: TableViews, a: ZonePlace, b: ZonePlace): Generator<RRset> {
  const { apex } = a;
  for (const [i, ref] of a.shardRefs.entries()) {
    const other = b.shardRefs[i]!;
    // Records that do not fit into an answer are stored outside their nodes, in the shard's
    // overflow. Comparing nodes would miss them, so such a shard is read whole.
    const hasOverflow = [ref, other].some((shard) => readOverflow(views, shard, apex).length > 0);
    const nodes = hasOverflow
      ? readShard(views, ref, apex).values()
      : listNodesNotIn(views, ref, other).map((node) => readNode(views, ref, node, apex));
    for (const node of nodes) yield* listTransferredRRsets(node);
  }
  yield* listNsec3NotIn(views, apex, a.denialRefs, b.denialRefs);
}

function dropCommonRecords(
  oldRecords: Iterable<TransferRecord>,
  newRecords: Iterable<TransferRecord>,
): Changed {
  const removed = new Map<string, TransferRecord>();
  for (const record of oldRecords) removed.set(recordKey(record), record);
  const added: TransferRecord[] = [];
  for (const record of newRecords) {
    if (!removed.delete(recordKey(record))) added.push(record);
  }
  return { removed: [...removed.values()], added };
}

/** Makes a step from lists that still contain the two SOAs; null if one is missing. */
function stepFromChanges({ removed, added }: Changed): TransferStep | null {
  const isSoa = ({ type }: TransferRecord): boolean => type === Type.SOA;
  const from = removed.find(isSoa);
  const to = added.find(isSoa);
  if (from === undefined || to === undefined) return null;
  return {
    from,
    to,
    removed: removed.filter((record) => !isSoa(record)),
    added: added.filter((record) => !isSoa(record)),
  };
}

/** `a`, with only those of its segments that `b` does not share. */
function keepUnsharedSegments(a: ZonePlace, b: ZonePlace): ZonePlace {
  // An unchanged shard keeps its index, but a denial segment may move.
  const shardRefs: number[] = [];
  for (let i = 0; i < a.shardRefs.length; i += 1) {
    if (a.shardRefs[i] !== b.shardRefs[i]) shardRefs.push(a.shardRefs[i]!);
  }
  const denials = new Set(b.denialRefs);
  const denialRefs = a.denialRefs.filter((ref) => !denials.has(ref));
  return { ...a, shardRefs: new Uint32Array(shardRefs), denialRefs };
}

function countSegments({ shardRefs, denialRefs }: ZonePlace): number {
  return shardRefs.length + denialRefs.length;
}

/** The records that the table has for a transfer of a zone, in its order. */
export function* listTransferRecords(
  views: TableViews,
  zone: ZonePlace,
): Generator<TransferRecord> {
  for (const ref of zone.shardRefs) {
    for (const node of readShard(views, ref, zone.apex).values())
      yield* recordsOf(listTransferredRRsets(node));
  }
  // Without its shards, the zone gives only its NSEC3 records.
  yield* recordsOf(readZoneRRsets(views, { ...zone, shardRefs: new Uint32Array(0) }));
}

/** Equal for equal records, and for no others. */
export function recordKey({ owner, type, ttl, rdata }: TransferRecord): string {
  let key = `${type} ${ttl} `;
  for (const octet of owner) key += String.fromCharCode(octet);
  for (const octet of rdata) key += String.fromCharCode(octet);
  return key;
}

/**
 * Merges consecutive steps, at least one, into one (RFC 1995 §4, condensed). A record that is added
 * and removed again is left out.
 */
export function condenseSteps(steps: readonly TransferStep[]): TransferStep {
  const removed = new Map<string, TransferRecord>();
  const added = new Map<string, TransferRecord>();
  for (const step of steps) {
    for (const record of step.removed) {
      const key = recordKey(record);
      if (!added.delete(key)) removed.set(key, record);
    }
    for (const record of step.added) {
      const key = recordKey(record);
      if (!removed.delete(key)) added.set(key, record);
    }
  }
  return {
    from: steps[0]!.from,
    to: steps.at(-1)!.to,
    removed: [...removed.values()],
    added: [...added.values()],
  };
}
