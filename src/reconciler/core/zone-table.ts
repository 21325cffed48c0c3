// SPDX-License-Identifier: Apache-2.0
/**
 * Stores the `ZoneRecord` of every configured zone, with sublists such as `compiling` and `waiting`
 * for the few zones that matter for the next publication.
 *
 * There may be a million zones, and a tick comes four times a second. So the records are kept in
 * typed arrays (columns). A zone has a row number instead of an object, and one bit of its row
 * marks its membership of each sublist. These rows have nothing to do with those of the store, and
 * this table is not the one that answers queries.
 *
 * Invariant
 *   exact-lists          Each list contains exactly the zones in the state that `ZoneTable` describes for it.
 */

import type { Fault } from "../../base/common/faults.ts";
import { SortedKeys } from "../../base/common/sorted-keys.ts";
import type { ReadyZone } from "../../serving/table/packed-zone.ts";
import { findQueryRules } from "../../steering/resource/query-rules.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { RowsKnown } from "./event.ts";
import {
  lacksSavedVersion,
  type ZoneList,
  type ZonePhase,
  type ZoneRecord,
  type ZoneTable,
} from "./state.ts";

/**
 * The flag bits of a row. The first LIST_COUNT of them mark membership of the lists of `ZoneTable`
 * (state.ts). USED is the list of all zones.
 */
const USED = 1;
const COMPILING = 2;
const WAITING = 4;
const ABSENT = 8;
const UNSETTLED = 16;
const TOUCHED = 32;
const AWAITED = 64;
const INDEPENDENT = 128;
const SIGNED = 256;
const FAULTY = 512;
const UNRECEIVED = 1024;
const INDIVIDUAL = 2048;
const LIST_COUNT = 12;
const LIST_BITS = (1 << LIST_COUNT) - 1;
/** The remaining bits hold fields of `ZoneRecord`, and have no list. */
const IN_FORCE = 4096;
const HAS_PLACEHOLDER = 8192;
const EXPIRED = 16_384;
const WITH_STEERING = 32_768;
const HAS_FAULTS = 65_536;
/** The bits from this one up hold the index of the phase in PHASES. */
const PHASE_SHIFT = 17;
const PHASES: readonly ZonePhase[] = ["loading", "loaded", "stale", "failed", "expired"];

/**
 * A block has 2^BLOCK_BITS rows. It counts the members of each list, so that a walk over a list
 * skips the blocks without any.
 */
const BLOCK_BITS = 10;
const NO_FAULTS: readonly Fault[] = [];

/** The columns of 2^BLOCK_BITS rows. Each array but `counts` has one entry for each row. */
interface Block {
  /** The flags and the phase. */
  readonly bits: Uint32Array;
  readonly serials: Uint32Array;
  /** The number of owner names. */
  readonly owners: Uint32Array;
  /** NaN for null. */
  readonly loadedAt: Float64Array;
  readonly zones: (Zone | null)[];
  /** Null while no zone of the block waits. */
  waiting: (ReadyZone | null)[] | null;
  /** The number of members of each list in this block. */
  readonly counts: Int32Array;
}

interface Columns {
  /**
   * The apexes of the first rows, as long as they were added in ascending order, as at a start. They
   * need no entry in `otherRows`, and keep their rows even when they are dropped.
   */
  readonly sortedApexes: string[];
  readonly sortedRows: SortedKeys;
  /** The row number of each other apex. */
  readonly otherRows: Map<string, number>;
  readonly blocks: Block[];
  /** The rows of dropped zones, which are used again. */
  readonly freeRows: number[];
  /** The faults of the zones that have any, by row. */
  readonly faults: Map<number, readonly Fault[]>;
  /** The number of members of each list, in all blocks together. */
  readonly counts: Int32Array;
}

type Table = ZoneTable & { readonly columns: Columns };

const indexInBlock = (row: number): number => row & ((1 << BLOCK_BITS) - 1);
/** The position of a flag's bit, which is the index of its list in `counts`. */
const listIndexOfBit = (bit: number): number => 31 - Math.clz32(bit);

/** A live view of the rows that have one flag bit set. */
class List implements ZoneList {
  readonly columns: Columns;
  readonly #bit: number;

  constructor(columns: Columns, bit: number) {
    this.columns = columns;
    this.#bit = bit;
  }

  get size(): number {
    return this.columns.counts[listIndexOfBit(this.#bit)]!;
  }

  has(apex: string): boolean {
    return this.#rowOf(apex) >= 0;
  }

  get(apex: string): ZoneRecord | undefined {
    const row = this.#rowOf(apex);
    return row < 0 ? undefined : recordAt(this.columns, row);
  }

  *values(): Generator<ZoneRecord> {
    for (const row of rowsWith(this.columns, this.#bit)) yield recordAt(this.columns, row);
  }

  *keys(): Generator<string> {
    const { blocks } = this.columns;
    for (const row of rowsWith(this.columns, this.#bit)) {
      yield blocks[row >> BLOCK_BITS]!.zones[indexInBlock(row)]!.apex;
    }
  }

  /** Returns -1 if the zone is not in this list. */
  #rowOf(apex: string): number {
    const row = this.size === 0 ? undefined : findRow(this.columns, apex);
    if (row === undefined) return -1;
    return this.columns.blocks[row >> BLOCK_BITS]!.bits[indexInBlock(row)]! & this.#bit ? row : -1;
  }
}

function findRow({ sortedRows, otherRows }: Columns, apex: string): number | undefined {
  const row = sortedRows.rowOf(apex);
  if (row >= 0) return row;
  return otherRows.size === 0 ? undefined : otherRows.get(apex);
}

function* rowsWith(columns: Columns, bit: number): Generator<number> {
  for (let row = findNextRow(columns, bit, 0); row >= 0; row = findNextRow(columns, bit, row + 1))
    yield row;
}

/** The first row from `from` on that has the bit, or -1. */
function findNextRow({ blocks, counts }: Columns, bit: number, from: number): number {
  const list = listIndexOfBit(bit);
  if (counts[list] === 0) return -1;
  const firstBlock = from >> BLOCK_BITS;
  for (let b = firstBlock; b < blocks.length; b += 1) {
    const block = blocks[b]!;
    if (block.counts[list] === 0) continue;
    const start = b === firstBlock ? indexInBlock(from) : 0;
    for (let i = start; i < block.bits.length; i += 1)
      if (block.bits[i]! & bit) return (b << BLOCK_BITS) + i;
  }
  return -1;
}

function recordAt({ blocks, faults }: Columns, row: number): ZoneRecord {
  const block = blocks[row >> BLOCK_BITS]!;
  const i = indexInBlock(row);
  const bits = block.bits[i]!;
  const loadedAt = block.loadedAt[i]!;
  return {
    zone: block.zones[i]!,
    phase: PHASES[bits >> PHASE_SHIFT]!,
    serial: block.serials[i]!,
    owners: block.owners[i]!,
    faults: bits & HAS_FAULTS ? faults.get(row)! : NO_FAULTS,
    waiting: bits & WAITING ? block.waiting![i]! : null,
    compiling: (bits & COMPILING) !== 0,
    isWithSteering: (bits & WITH_STEERING) !== 0,
    inForce: (bits & IN_FORCE) !== 0,
    held: (bits & HAS_PLACEHOLDER) !== 0,
    expired: (bits & EXPIRED) !== 0,
    loadedAt: Number.isNaN(loadedAt) ? null : loadedAt,
  };
}

export function createZoneTable(): ZoneTable {
  const counts = new Int32Array(LIST_COUNT);
  const sortedApexes: string[] = [];
  const columns: Columns = {
    sortedApexes,
    sortedRows: new SortedKeys(sortedApexes),
    otherRows: new Map(),
    blocks: [],
    freeRows: [],
    faults: new Map(),
    counts,
  };
  return Object.assign(new List(columns, USED), {
    compiling: new List(columns, COMPILING),
    waiting: new List(columns, WAITING),
    awaited: new List(columns, AWAITED),
    independent: new List(columns, INDEPENDENT),
    signed: new List(columns, SIGNED),
    faulty: new List(columns, FAULTY),
    unreceived: new List(columns, UNRECEIVED),
    absent: new List(columns, ABSENT),
    unsettled: new List(columns, UNSETTLED),
    touched: new List(columns, TOUCHED),
    individual: new List(columns, INDIVIDUAL),
  });
}

export function putZone(table: ZoneTable, apex: string, record: ZoneRecord): void {
  const { columns } = table as Table;
  const row = findRow(columns, apex) ?? addRow(columns, apex);
  const block = columns.blocks[row >> BLOCK_BITS]!;
  const i = indexInBlock(row);

  block.zones[i] = record.zone;
  block.serials[i] = record.serial;
  block.owners[i] = record.owners;
  block.loadedAt[i] = record.loadedAt ?? Number.NaN;
  setBits(columns, row, encodeFlags(record));

  if (record.faults.length > 0) columns.faults.set(row, record.faults);
  if (record.waiting !== null) putWaiting(block, i, record.waiting);
}

function putWaiting(block: Block, i: number, version: ReadyZone): void {
  block.waiting ??= new Array<ReadyZone | null>(1 << BLOCK_BITS).fill(null);
  block.waiting[i] = version;
}

/**
 * Ends the compilation of many primary zones without faults, more cheaply than `putZone`. Rows with
 * equal flags get equal new ones, so these are computed only where they differ from the row before.
 */
export function finishZonesInBulk(
  table: ZoneTable,
  { now, zones, owners, built }: RowsKnown,
): void {
  const { columns } = table as Table;
  let oldFlags = 0;
  let newFlags = 0;
  zones.forEach(({ apex }, n) => {
    const row = findRow(columns, apex)!;
    const block = columns.blocks[row >> BLOCK_BITS]!;
    const i = indexInBlock(row);
    if (block.bits[i] !== oldFlags) {
      oldFlags = block.bits[i]!;
      const old = recordAt(columns, row);
      const waiting = built?.[n] ?? old.waiting;
      newFlags = encodeFlags({
        ...old,
        phase: "loaded",
        faults: NO_FAULTS,
        compiling: false,
        waiting,
      });
    }

    block.owners[i] = owners[n]!;
    block.loadedAt[i] = now;
    // A private zone stays INDIVIDUAL: private-zones.ts looks only there for `allowQuery` lists.
    const isPublic = findQueryRules(block.zones[i]!.transfer) === undefined;
    setBits(columns, row, isPublic ? newFlags & ~(TOUCHED | INDIVIDUAL) : newFlags);
    if (built !== undefined) putWaiting(block, i, built[n]!);
  });
}

/** Records that the version of `finishZonesInBulk` is in force. Returns false for a zone that needs `putZone`. */
export function markBulkZoneInForce(table: ZoneTable, apex: string, version: ReadyZone): boolean {
  const { columns } = table as Table;
  const row = findRow(columns, apex);
  if (row === undefined) return false;
  const block = columns.blocks[row >> BLOCK_BITS]!;
  const i = indexInBlock(row);
  const bits = block.bits[i]!;
  const isWaitingBulkZone = (bits & (INDIVIDUAL | WAITING)) === WAITING;
  if (!isWaitingBulkZone) return false;

  block.serials[i] = version.serial;
  const ended = WAITING | INDEPENDENT | WITH_STEERING | ABSENT | UNSETTLED | HAS_PLACEHOLDER;
  setBits(columns, row, (bits & ~ended) | IN_FORCE);
  return true;
}

/** Computes the flags of a record, and so its lists. Every write sets TOUCHED and INDIVIDUAL. */
function encodeFlags(record: ZoneRecord): number {
  const { phase, compiling, waiting, inForce, held: hasPlaceholder, expired, faults } = record;
  // The tie to new steering ends when the version is published, or has failed.
  const isWithSteering = record.isWithSteering && (compiling || waiting !== null);
  const isSettled = phase === "loaded" && inForce && waiting === null;
  const isUnreceived = !inForce && !expired && lacksSavedVersion(record.zone, faults);
  return (
    USED |
    TOUCHED |
    INDIVIDUAL |
    (compiling ? COMPILING : 0) |
    (waiting === null ? 0 : WAITING) |
    (isWithSteering ? WITH_STEERING : 0) |
    (isWithSteering && compiling ? AWAITED : 0) |
    (isWithSteering || waiting === null ? 0 : INDEPENDENT) |
    (waiting?.signing ? SIGNED : 0) |
    (inForce || hasPlaceholder ? 0 : ABSENT) |
    (isSettled ? 0 : UNSETTLED) |
    (inForce ? IN_FORCE : 0) |
    (hasPlaceholder ? HAS_PLACEHOLDER : 0) |
    (expired ? EXPIRED : 0) |
    (faults.length > 0 ? HAS_FAULTS : 0) |
    (isUnreceived ? UNRECEIVED : 0) |
    (faults.length > 0 && !isUnreceived ? FAULTY : 0) |
    (PHASES.indexOf(phase) << PHASE_SHIFT)
  );
}

/**
 * Sets the flags of a row, updates the counts of the lists, and releases the objects that the row
 * no longer needs.
 */
function setBits(columns: Columns, row: number, bits: number): void {
  const block = columns.blocks[row >> BLOCK_BITS]!;
  const i = indexInBlock(row);
  const before = block.bits[i]!;
  block.bits[i] = bits;

  let changedLists = (before ^ bits) & LIST_BITS;
  while (changedLists !== 0) {
    const lowestBit = changedLists & -changedLists;
    changedLists &= ~lowestBit;
    const list = listIndexOfBit(lowestBit);
    const delta = bits & lowestBit ? 1 : -1;
    block.counts[list]! += delta;
    columns.counts[list]! += delta;
  }

  const clearedBits = before & ~bits;
  if (clearedBits & HAS_FAULTS) columns.faults.delete(row);
  if (clearedBits & USED) block.zones[i] = null;
  if (!(clearedBits & WAITING)) return;
  if (block.counts[listIndexOfBit(WAITING)] === 0) block.waiting = null;
  else block.waiting![i] = null;
}

function addRow(columns: Columns, apex: string): number {
  const { sortedApexes, otherRows, blocks, freeRows, counts } = columns;
  // Without a free row, all rows up to the count of apexes are taken.
  const row = freeRows.pop() ?? sortedApexes.length + otherRows.size;
  const areAllSortedAndUsed =
    otherRows.size + freeRows.length === 0 && counts[listIndexOfBit(USED)] === row;
  if (areAllSortedAndUsed && apex > (sortedApexes.at(-1) ?? "")) sortedApexes.push(apex);
  else otherRows.set(apex, row);

  const size = 1 << BLOCK_BITS;
  blocks[row >> BLOCK_BITS] ??= {
    bits: new Uint32Array(size),
    serials: new Uint32Array(size),
    owners: new Uint32Array(size),
    loadedAt: new Float64Array(size),
    zones: new Array<Zone | null>(size).fill(null),
    waiting: null,
    counts: new Int32Array(LIST_COUNT),
  };
  return row;
}

/** Yields the zones whose record was replaced, and removes each from the `touched` list. */
export function* takeTouched(table: ZoneTable): Generator<ZoneRecord> {
  const { columns } = table as Table;
  for (const row of rowsWith(columns, TOUCHED)) {
    setBits(columns, row, columns.blocks[row >> BLOCK_BITS]!.bits[indexInBlock(row)]! & ~TOUCHED);
    yield recordAt(columns, row);
  }
}

export function dropZone(table: ZoneTable, apex: string): void {
  const { columns } = table as Table;
  const row = findRow(columns, apex);
  if (row === undefined) return;
  setBits(columns, row, 0);
  if (columns.otherRows.delete(apex)) columns.freeRows.push(row);
}
