// SPDX-License-Identifier: Apache-2.0
/**
 * The difference between two versions of a zone, record by record, from two tables in the same
 * memory.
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
import { nsec3NotIn } from "../table/denial-entries.ts";
import { nodesNotIn } from "../table/edit/splice-shard.ts";
import { transferredOf } from "../table/flattened.ts";
import { readOverflow } from "../table/overflow.ts";
import type { TableViews } from "../table/reader.ts";
import { readNode, readShard } from "../table/shard-nodes.ts";
import { type ZonePlace, zoneRRsets } from "../table/zone-records.ts";
import { recordsOf } from "./outgoing.ts";
import type { TransferRecord, TransferStep } from "./receive.ts";

/**
 * Segments that may differ: beyond, a difference is hardly smaller than the zone, and would take
 * longer to find than it may. A shard has 256 owners at most on average.
 */
export const DIFFERENCE_SEGMENTS_MAX = 512;

/** The step from one version to the other; null if too much differs, or one of them has no SOA. */
export function differenceOf(
  views: TableViews,
  before: ZonePlace,
  after: ZonePlace,
): TransferStep | null {
  const changed = changedRecords(views, before, after);
  return changed && stepOf(changed);
}

/** Whether both versions are transferred alike; false too if too much differs to find that out. */
export function haveSameRecords(views: TableViews, before: ZonePlace, after: ZonePlace): boolean {
  const changed = changedRecords(views, before, after);
  return changed !== null && changed.removed.length + changed.added.length === 0;
}

type Changed = Pick<TransferStep, "removed" | "added">;

function changedRecords(views: TableViews, before: ZonePlace, after: ZonePlace): Changed | null {
  const gone = without(before, after);
  const come = without(after, before);
  if (segments(gone) + segments(come) > 2 * DIFFERENCE_SEGMENTS_MAX) return null;
  if (before.shardBits !== after.shardBits) {
    return withoutCommon(records(views, gone), records(views, come));
  }
  const only = (a: ZonePlace, b: ZonePlace) => recordsOf(rrsetsNotIn(views, a, b));
  return withoutCommon(only(gone, come), only(come, gone));
}

/**
 * The RRsets of `a`, less those of nodes and links that `b` has too: octets are compared much sooner
 * than records are read. The shards of both are pairs.
 */
function* rrsetsNotIn(views: TableViews, a: ZonePlace, b: ZonePlace): Generator<RRset> {
  const { apex } = a;
  for (const [i, ref] of a.shardRefs.entries()) {
    const other = b.shardRefs[i]!;
    const hasOverflow = [ref, other].some((one) => readOverflow(views, one, apex).length > 0);
    const nodes = hasOverflow
      ? readShard(views, ref, apex).values()
      : nodesNotIn(views, ref, other).map((at) => readNode(views, ref, at, apex));
    for (const node of nodes) yield* transferredOf(node);
  }
  yield* nsec3NotIn(views, apex, a.denialRefs, b.denialRefs);
}

function withoutCommon(gone: Iterable<TransferRecord>, come: Iterable<TransferRecord>): Changed {
  const removed = new Map<string, TransferRecord>();
  for (const record of gone) removed.set(recordKey(record), record);
  const added: TransferRecord[] = [];
  for (const record of come) {
    if (!removed.delete(recordKey(record))) added.push(record);
  }
  return { removed: [...removed.values()], added };
}

/** A step whose lists still have the two SOA among them; null if they have not. */
function stepOf({ removed, added }: Changed): TransferStep | null {
  const isSoa = ({ type }: TransferRecord): boolean => type === Type.SOA;
  const from = removed.find(isSoa);
  const to = added.find(isSoa);
  if (from === undefined || to === undefined) return null;
  return {
    from,
    to,
    removed: removed.filter((one) => !isSoa(one)),
    added: added.filter((one) => !isSoa(one)),
  };
}

/** `a` with those of its segments that `b` does not reach. */
function without(a: ZonePlace, b: ZonePlace): ZonePlace {
  // A shard that stays keeps its number, but a segment of denials may move.
  const shardRefs: number[] = [];
  for (let i = 0; i < a.shardRefs.length; i += 1) {
    if (a.shardRefs[i] !== b.shardRefs[i]) shardRefs.push(a.shardRefs[i]!);
  }
  const denials = new Set(b.denialRefs);
  const denialRefs = a.denialRefs.filter((ref) => !denials.has(ref));
  return { ...a, shardRefs: new Uint32Array(shardRefs), denialRefs };
}

function segments({ shardRefs, denialRefs }: ZonePlace): number {
  return shardRefs.length + denialRefs.length;
}

/** The records that the table has for a transfer of a zone, in its order. */
export function* records(views: TableViews, zone: ZonePlace): Generator<TransferRecord> {
  for (const ref of zone.shardRefs) {
    for (const node of readShard(views, ref, zone.apex).values())
      yield* recordsOf(transferredOf(node));
  }
  yield* recordsOf(zoneRRsets(views, { ...zone, shardRefs: new Uint32Array(0) }));
}

/** Equal for equal records, and for no others. */
export function recordKey({ owner, type, ttl, rdata }: TransferRecord): string {
  let key = `${type} ${ttl} `;
  for (const octet of owner) key += String.fromCharCode(octet);
  for (const octet of rdata) key += String.fromCharCode(octet);
  return key;
}

/**
 * Several steps in a row as one (RFC 1995 §4, condensed): what comes and goes again is left out.
 * There is at least one.
 */
export function condense(steps: readonly TransferStep[]): TransferStep {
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
