// SPDX-License-Identifier: Apache-2.0
/**
 * The scanner's state between two entries, and the buffers for its results.
 *
 * It is one plain record and not a closure, because three files write to it (records, directives,
 * generated records), and because a later scan of a changed span has to begin with the state before
 * that span. `ScanContext` is exactly the state that one line can pass on to the next.
 */
import { type Fault, type FaultKey, faults } from "../../base/common/faults.ts";
import { scratchWords } from "../../base/common/slab.ts";
import { isSubdomain } from "../protocol/names.ts";
import { createSink, type Sink } from "../protocol/sink.ts";
import { placeInEntry, type Tokeniser } from "../protocol/tokens.ts";
import { addToList, createFaultList, type FaultList, hasRoom } from "./fault-list.ts";
import { explainLikelyCause } from "./slips.ts";
import { RECORD_WORDS } from "./value.ts";

/** Files open at once, the zone file not counted; NSD has the same bound. */
export const INCLUDE_DEPTH_MAX = 10;
/** Files of one zone. The file index of a record has 16 bits. */
export const FILES_MAX = 4096;
/** Records of one zone: six words each, 1.5 GiB at most. */
export const RECORDS_MAX = 64 * 1024 * 1024;
/**
 * The limit on the steps of one $GENERATE: an IPv4 /16. One wrong digit in a range would otherwise
 * keep a thread busy for minutes. Larger ranges can be split into several lines.
 */
export const GENERATE_STEPS_MAX = 65_536;
/** Octets of names and RDATA: offsets are 32 bits, and one record more has to fit. */
export const POOL_SIZE_MAX = 0xfff0_0000;

/** What a line may take from the lines before it. */
export interface ScanContext {
  /** Completes relative names; case as written. */
  readonly origin: Uint8Array;
  /** From $TTL, or from an SOA that had none; null if not set. */
  readonly ttlDefault: number | null;
  /** The last TTL that was written at a record; null if there was none. */
  readonly ttlLast: number | null;
  /** Owner of the record before, lower case; null if there was none. */
  readonly owner: Uint8Array | null;
  /** The class number; 1 is IN. */
  readonly class: number;
}

/**
 * A file opened for $INCLUDE. `name` appears in faults, and is the `fromFile` of nested includes.
 */
export interface IncludedFile {
  readonly name: string;
  readonly octets: Uint8Array;
}

export interface ScanOptions {
  /** The zone's name, absolute, in wire form. Becomes the first origin. */
  readonly apex: Uint8Array;
  /** The name of the zone file in faults. */
  readonly file: string;
  /** Reads the file that $INCLUDE names in `fromFile`. Without it $INCLUDE is a fault. */
  readonly open?: (path: string, fromFile: string) => IncludedFile | Uint8Array | Fault;
  /** State to begin with instead of the beginning of a file. */
  readonly context?: ScanContext;
  /** Line number of the first line; 1 unless given. */
  readonly firstLine?: number;
  /** Size of the text if it is known: saves growing. */
  readonly sizeHint?: number;
  /** Lowers RECORDS_MAX. */
  readonly recordsMax?: number;
  /** Octets that names, data and records may take while they are read; POOL_SIZE_MAX unless given. */
  readonly sizeMax?: number;
  /** Each $GENERATE makes only its first record, but counts towards `sizeMax` with all of them. */
  readonly isSample?: boolean;
  /** Called whenever the records have grown by some mebibytes. It may throw to end the scan. */
  readonly onGrowth?: (scanned: { readonly records: number; readonly octets: number }) => void;
  /** Zeroed memory to write to. If it is too small, the scanner moves to memory of its own. */
  readonly memory?: ScanMemory;
}

/** Where a scanner puts octets and records, if the caller provides the memory. */
export interface ScanMemory {
  readonly octets: Uint8Array;
  readonly records: Uint32Array;
}

/** No owner yet. */
export const OWNER_NONE = -1;
/** The owner was refused with a fault: records that would inherit it are skipped. */
export const OWNER_REFUSED = -2;
/** The owner lies outside of the zone, which was reported: its records are left out. */
export const OWNER_OUTSIDE = -3;

export interface ScanState extends FaultList {
  readonly options: ScanOptions;
  readonly apex: Uint8Array;
  /**
   * The pool: the growing buffer with the names and RDATA of all records. Its `origin` is the
   * origin in force.
   */
  readonly sink: Sink;
  /** The origin is at or below the apex, so relative owners need no check. */
  originInside: boolean;
  /** As in `ScanContext`, but -1 if not set. */
  ttlDefault: number;
  ttlLast: number;
  /** A guessed TTL was already reported. */
  ttlWarned: boolean;
  /** The offset of the current owner in the pool, or one of the negative OWNER_ values. */
  ownerAt: number;
  ownerSize: number;
  class: number;
  /** RECORD_WORDS words for each record (value.ts). */
  records: Uint32Array;
  recordCount: number;
  readonly recordsMax: number;
  readonly sizeMax: number;
  /** Up to this size, records are added without a call of `mayGrow`. */
  sizeAllowed: number;
  /** In a sample: the least octets of the records that were not generated. */
  skippedSize: number;
  readonly files: string[];
  /** The index of the current file in `files`. */
  file: number;
  /** $INCLUDE depth. */
  depth: number;
  /** A limit was reached: nothing more is read. */
  stopped: boolean;
}

/**
 * The size of a buffer that the scans of small texts share. A scan needs room for the longest RDATA
 * after every record, and allocating that for each of thousands of small zones takes longer than
 * reading them.
 */
const SPARE_SIZE = 256 * 1024;
/** The shared buffer; null while a scan has borrowed it, and before the first scan. */
let spare: Uint8Array | null = null;

/**
 * Returns the first buffer for a text of `hint` octets: the shared one for a small text, and a new
 * one for a large text.
 */
function borrowOctets(hint: number): Uint8Array {
  if (hint > SPARE_SIZE / 4) return new Uint8Array(128 * 1024 + hint);
  const octets = spare ?? new Uint8Array(SPARE_SIZE);
  spare = null;
  return octets;
}

/**
 * Returns the scanned octets. Those of a small zone are copied, so that the shared buffer is free
 * again.
 */
export function takeOctets({ sink, options }: ScanState): Uint8Array {
  const octets = sink.octets.subarray(0, sink.at);
  // The shared buffer is recognised by its size.
  if (options.memory !== undefined || sink.octets.length !== SPARE_SIZE) return octets;
  spare = sink.octets;
  return octets.slice();
}

export function createState(options: ScanOptions, apex: Uint8Array): ScanState {
  const hint = options.sizeHint ?? 0;
  const context = options.context;
  const { memory } = options;
  const origin = context?.origin ?? options.apex;
  const sink = createSink(origin, 0);
  sink.octets = memory?.octets ?? borrowOctets(hint);

  const state: ScanState = {
    options,
    apex,
    sink,
    originInside: isSubdomain(sink.origin, apex),
    ttlDefault: context?.ttlDefault ?? -1,
    ttlLast: context?.ttlLast ?? -1,
    ttlWarned: false,
    ownerAt: OWNER_NONE,
    ownerSize: 0,
    class: context?.class ?? 1,
    /** Begin with room for one record per 32 octets of text. */
    records: memory?.records ?? scratchWords(RECORD_WORDS * (16 + (hint >>> 5))),
    recordCount: 0,
    recordsMax: Math.min(options.recordsMax ?? RECORDS_MAX, RECORDS_MAX),
    sizeMax: Math.min(options.sizeMax ?? POOL_SIZE_MAX, POOL_SIZE_MAX),
    sizeAllowed: 0,
    skippedSize: 0,
    files: [options.file],
    ...createFaultList(),
    file: 0,
    depth: 0,
    stopped: false,
  };

  // Put the inherited owner into the pool, as if a record before had written it.
  if (context?.owner) {
    sink.octets.set(context.owner, 0);
    sink.at = context.owner.length;
    state.ownerAt = 0;
    state.ownerSize = context.owner.length;
  }
  return state;
}

/**
 * Estimates the zone's size in octets after `more` further records, each with at least one octet in
 * the pool.
 */
export function estimateSizeWith(state: ScanState, more: number): number {
  return state.sink.at + (state.recordCount + more) * RECORD_WORDS * 4 + more;
}

/** Octets between two calls of `onGrowth`. */
const GROWTH_STEP = 2 * 1024 * 1024;

/**
 * Whether there is room for one more record. If so, it also reports the growth, and raises
 * `sizeAllowed` so that the next call comes GROWTH_STEP octets later.
 */
export function mayGrow(state: ScanState): boolean {
  const size = estimateSizeWith(state, 1);
  if (size > state.sizeMax) return false;

  if (size > GROWTH_STEP)
    state.options.onGrowth?.({ records: state.recordCount, octets: state.sink.at });
  state.sizeAllowed = Math.min(state.sizeMax, size + GROWTH_STEP);
  return true;
}

/** Reports that the zone is too large, and reads no more of it. */
export function stopTooLarge(state: ScanState, tokeniser: Tokeniser): void {
  const mib = Math.floor(state.sizeMax / 2 ** 20);
  const detail =
    state.recordCount >= state.recordsMax
      ? `the zone has more than ${state.recordCount} records`
      : `its records need more than the ${mib} MiB that one zone may use: raise node.limits.tableMiB`;
  addFault(state, tokeniser, "ZONE_TOO_LARGE", 0, detail);
  state.stopped = true;
}

/** What the next line would inherit. */
export function captureScanContext(state: ScanState): ScanContext {
  return {
    origin: state.sink.origin,
    ttlDefault: state.ttlDefault < 0 ? null : state.ttlDefault,
    ttlLast: state.ttlLast < 0 ? null : state.ttlLast,
    owner:
      state.ownerAt < 0
        ? null
        : state.sink.octets.slice(state.ownerAt, state.ownerAt + state.ownerSize),
    class: state.class,
  };
}

export function setOrigin(state: ScanState, origin: Uint8Array): void {
  state.sink.origin = origin;
  state.originInside = isSubdomain(origin, state.apex);
}

/** Adds a fault at a position in the current file, if the list has room. */
export function addFaultAt(
  state: ScanState,
  key: FaultKey,
  line: number,
  column: number,
  detail: string,
): void {
  addToList(state, key, { file: state.files[state.file]!, line, column }, detail);
}

/** Adds a fault at token `index` of the current entry, or after its last token. */
export function addFault(
  state: ScanState,
  tokeniser: Tokeniser,
  key: FaultKey,
  index: number,
  detail: string,
): void {
  if (!hasRoom(state, key)) return;

  const { list } = tokeniser;
  let offset = tokeniser.start;
  // A quoted token (flag 1) begins one octet earlier, at its quote.
  if (index < list.count) offset = list.start[index]! - (list.flags[index]! & 1);
  else if (list.count > 0) offset = list.end[list.count - 1]!;

  const { line, column } = placeInEntry(tokeniser, offset);
  // An error gets a hint on the probable mistake, if there is one.
  const cause = faults[key].severity === "error" ? explainLikelyCause(list) : "";
  addFaultAt(state, key, line, column, `${detail}${cause}`);
}
