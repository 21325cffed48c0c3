// SPDX-License-Identifier: Apache-2.0
/**
 * Allocates the memories that threads share, and returns them as typed-array views. No other module
 * depends on the kind of buffer behind them.
 *
 * Why SharedArrayBuffers of full size and not growable ones: the operating system commits pages only
 * when they are written, so 1 GiB costs nothing until it is used, and the address never moves;
 * views that track a growable buffer's length were measured to read 30 times slower
 * (docs/internals/decisions/0001-fixed-table-memory.md).
 */

import { POLICY_TALLIES_AT } from "../../base/layout/gen/counters.ts";
import { SETTINGS_SIZE } from "../../base/layout/gen/settings.ts";
import { PLAN_ROWS_MAX, TABLE_SIZE_MAX, TALLIES_MAX } from "../../base/layout/limits.ts";
import { LIMIT_MEMORY_WORDS } from "../../serving/answer/limit.ts";
import { FORWARD_MEMORY_SIZE } from "../../serving/table/cache-entries.ts";
import { PLAN_ROW_SIZE, PLAN_ROW_WORDS } from "../../serving/table/plans.ts";
import { CONTROL_MEMORY_SIZE, initControl } from "../../serving/table/publish.ts";
import { type TableViews, tableViews } from "../../serving/table/reader.ts";
import { OVERLOAD_MEMORY_SIZE } from "./overload.ts";

/** The shared buffers, as they are passed to a thread in its workerData. */
export interface SharedMemory {
  readonly table: SharedArrayBuffer;
  /** The plans: how each policy answers each region. They change in place. */
  readonly plans: SharedArrayBuffer;
  /** The root of the table in force, and the version that each reader is using. */
  readonly control: SharedArrayBuffer;
  /** One block of READER_WORDS for each reader, a thread that answers queries. */
  readonly counters: SharedArrayBuffer;
  readonly settings: SharedArrayBuffer;
  /** Buckets of the rate limiter. */
  readonly limits: SharedArrayBuffer;
  /** The cache of forwarded zones. */
  readonly forwarded: SharedArrayBuffer;
  /** The filter of regular resolvers, and samples of queries (overload.ts). */
  readonly overload: SharedArrayBuffer;
  /** Null unless the buffers are shared with the XDP program (mapped.ts). */
  readonly maps?: MemoryMaps | null;
}

/** Typed-array views of the shared buffers. */
export interface Memory {
  readonly shared: SharedMemory;
  readonly table: TableViews;
  readonly plans: Int32Array;
  readonly control: Int32Array;
  readonly settings: Int32Array;
  readonly limits: Int32Array;
  readonly forwarded: TableViews;
  readonly overload: Uint32Array;
}

/**
 * Allocates all memories. `tableMiB` is capped at the largest size that references in the table can
 * address. `bpfMemory` has the buffers that were already created for the XDP program (mapped.ts).
 */
export function createMemory(tableMiB: number, bpfMemory: Partial<SharedMemory> = {}): Memory {
  const size = Math.min(tableMiB * 1024 * 1024, TABLE_SIZE_MAX);
  const memory = mapMemory({
    /** Rounded down to a multiple of 64 octets. */
    table: bpfMemory.table ?? new SharedArrayBuffer(size - (size % 64)),
    plans: bpfMemory.plans ?? new SharedArrayBuffer(PLAN_ROWS_MAX * PLAN_ROW_SIZE),
    control: bpfMemory.control ?? new SharedArrayBuffer(CONTROL_MEMORY_SIZE),
    counters: new SharedArrayBuffer(USUAL_READERS * READER_WORDS * 8),
    settings: bpfMemory.settings ?? new SharedArrayBuffer(SETTINGS_SIZE),
    limits: bpfMemory.limits ?? new SharedArrayBuffer(LIMIT_MEMORY_WORDS * 4),
    forwarded: new SharedArrayBuffer(FORWARD_MEMORY_SIZE),
    overload: bpfMemory.overload ?? new SharedArrayBuffer(OVERLOAD_MEMORY_SIZE),
    maps: bpfMemory.maps ?? null,
  });
  initControl(memory.control);
  return memory;
}

/**
 * Readers (threads that answer queries) that get counters by default. Each takes 8 MiB of address
 * space, and Linux refuses to fork a process that has too much.
 */
const USUAL_READERS = 16;

/**
 * Returns the memory with counters for at least `readers` readers. Call it before any reader
 * counts.
 */
export function withReaders(memory: Memory, readers: number): Memory {
  if (readers <= countReaders(memory.shared)) return memory;
  const counters = new SharedArrayBuffer(readers * READER_WORDS * 8);
  return { ...memory, shared: { ...memory.shared, counters } };
}

/** Returns the number of readers that have a counter block. */
export function countReaders({ counters }: SharedMemory): number {
  return counters.byteLength / (READER_WORDS * 8);
}

/**
 * Creates the views of shared buffers. Lengths are explicit, because a buffer shared with XDP is
 * rounded up to whole pages.
 */
export function mapMemory(shared: SharedMemory): Memory {
  const { plans } = shared;
  return {
    shared,
    table: tableViews(shared.table),
    plans: new Int32Array(plans, 0, countPlanMemoryRows(plans) * PLAN_ROW_WORDS),
    control: new Int32Array(shared.control, 0, CONTROL_MEMORY_SIZE >> 2),
    settings: new Int32Array(shared.settings, 0, SETTINGS_SIZE >> 2),
    limits: new Int32Array(shared.limits, 0, LIMIT_MEMORY_WORDS),
    forwarded: tableViews(shared.forwarded),
    overload: new Uint32Array(shared.overload, 0, OVERLOAD_MEMORY_SIZE >> 2),
  };
}

/** Returns the number of rows that fit in plan memory. */
export function countPlanMemoryRows(plans: ArrayBufferLike): number {
  return Math.floor(plans.byteLength / PLAN_ROW_SIZE);
}

/** f64 words of one reader: its counters, its answers by zone, and those by policy and POP (tallies.ts). */
export const READER_WORDS = POLICY_TALLIES_AT + TALLIES_MAX;

/** The counter block of one reader. Only its owner writes. */
export function counterBlock(shared: SharedMemory, reader: number): Float64Array {
  return new Float64Array(shared.counters, reader * READER_WORDS * 8, READER_WORDS);
}

/** File descriptors of the BPF maps, valid in every thread of the process. */
export interface MemoryMaps {
  readonly table: number;
  readonly plans: number;
  readonly control: number;
  readonly settings: number;
  readonly limits: number;
  readonly overload: number;
}
