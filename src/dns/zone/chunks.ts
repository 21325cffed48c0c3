// SPDX-License-Identifier: Apache-2.0
/**
 * Scans a large zone file in independent chunks, so that several threads can share the work:
 * cut-zone.ts plans the chunks, `scanChunk` scans one, and `joinChunks` combines the results. An
 * "entry" is one record or directive. A "context" is the scanner's state between two entries:
 * origin, default TTL, last TTL, last owner and class. A "checkpoint" is an offset in the text with
 * its context, from which a later edit can be scanned. The "pool" holds the names and RDATA.
 *
 * A chunk begins at a line whose first octet looks like an owner, with a guess of the scanner's
 * state there. $ORIGIN and $TTL are found by a search for dollar signs at the beginning of lines,
 * which takes a hundredth of the time of a scan. Afterwards the guess is compared with the state at
 * the end of the previous chunk. It can be wrong, since a line may be inside parentheses. In this
 * case, and in all unusual ones, the result is null, and the text is scanned as a whole. So faults,
 * their order and their positions come from the serial scan only.
 *
 * Invariants
 *   K1  If the result is not null, it is that of a serial scan: the same records in the same order,
 *       with the same lines, and no faults. A checkpoint has the state that the serial scan would
 *       have there.
 *   K2  Nothing throws, whatever the input, and the work is that of one scan and the search.
 *
 * K1 rests on this: every chunk was scanned without a fault and ended between two entries, and the
 * next one began with the origin, the default TTL and the class that it ended with. The owner is
 * not inherited, because the chunk begins with one. A chunk does not know the last TTL written
 * before it. A record that would need that TTL gives a fault, and so a serial scan. An SOA would
 * take its own MINIMUM instead, so only the first chunk may hold one.
 */
import { hashLabel, NAME_HASH_ROOT, nameHash } from "../../base/common/hash.ts";
import { Type } from "../protocol/iana.ts";
import type { Checkpoint } from "./checkpoints.ts";
import type { ChunkOptions, ZoneChunk } from "./cut-zone.ts";
import { createScanner, type ScanContext, type Scanner } from "./scan.ts";
import { RECORDS_MAX, type ScanMemory } from "./state.ts";
import {
  RECORD_LINE,
  RECORD_OWNER,
  RECORD_RDATA,
  RECORD_SIZE_TYPE,
  RECORD_WORDS,
  type ZoneValue,
} from "./value.ts";

/** Memory of all chunks. */
export interface ChunkMemory extends ScanMemory {
  /**
   * The hash of each record's owner. The scanning threads compute it while they have the name at
   * hand.
   */
  readonly hashes: Int32Array;
}

/**
 * The result of scanning a chunk without a fault. Its records are in the shared memory, at the
 * offsets that the `ZoneChunk` gives.
 */
export interface ChunkScan {
  readonly recordCount: number;
  /** The octets of the pool that the chunk used. */
  readonly poolUsed: number;
  /** The number of newlines in the chunk. */
  readonly lines: number;
  /** What the next entry inherits, as far as this chunk knows. */
  readonly context: ScanContext;
  /** Positions between two entries, as offsets in the whole text. */
  readonly checkpoints: readonly Checkpoint[];
  readonly hasSoa: boolean;
}

/** The octets passed to a scanner at once. A checkpoint is taken between two pieces. */
export const PIECE_SIZE = 8 * 1024;

/** Scans a chunk into its part of `memory`; null if the text must be scanned as a whole. */
export function scanChunk(
  text: Uint8Array,
  { apex, file }: ChunkOptions,
  chunk: ZoneChunk,
  memory: ChunkMemory,
): ChunkScan | null {
  const { from, to, context, poolAt, poolSize, wordsAt, wordsSize } = chunk;
  const chunkMemory = {
    octets: memory.octets.subarray(poolAt, poolAt + poolSize),
    records: memory.records.subarray(wordsAt, wordsAt + wordsSize),
  };
  const inherited = context === null ? {} : { context };
  // Stop when the chunk outgrows its memory, since the text must then be scanned as a whole anyway.
  const sizeMax = chunkMemory.octets.length + chunkMemory.records.byteLength;
  const scanner = createScanner({ apex, file, memory: chunkMemory, sizeMax, ...inherited });

  const checkpoints = pushPieces(scanner, text, from, to);
  const endsBetweenEntries = from + scanner.position() === to;
  if (!endsBetweenEntries && to < text.length) return null;

  const lines = scanner.line() - 1;
  const { value, faults } = scanner.end();
  const { octets, records, recordCount, files } = value;
  if (faults.length > 0 || files.length > 1) return null;
  // If the memory was too small, the scanner has moved to buffers of its own.
  if (octets.buffer !== memory.octets.buffer || records.buffer !== memory.records.buffer) {
    return null;
  }

  hashOwners(value, memory.hashes.subarray(wordsAt / RECORD_WORDS));
  return {
    recordCount,
    poolUsed: octets.length,
    lines,
    context: scanner.context(),
    checkpoints,
    hasSoa: hasType(records, recordCount, Type.SOA),
  };
}

/**
 * Feeds `text[from, to)` to a new scanner in pieces. Returns the checkpoints between them, as
 * offsets in the whole text.
 */
export function pushPieces(
  scanner: Scanner,
  text: Uint8Array,
  from: number,
  to: number,
): readonly Checkpoint[] {
  const checkpoints: Checkpoint[] = [];
  for (let at = from; at < to; at += PIECE_SIZE) {
    const position = from + scanner.position();
    // A piece in the middle of one long entry gives no new checkpoint.
    if (position > (checkpoints.at(-1)?.at ?? -1)) {
      checkpoints.push({ at: position, context: scanner.context() });
    }
    scanner.push(text.subarray(at, Math.min(at + PIECE_SIZE, to)));
  }
  return checkpoints;
}

/**
 * Hashes the owner of each record. The parent's hash is reused, since most owners have the same
 * parent as the previous one.
 */
export function hashOwners({ octets, records, recordCount }: ZoneValue, hashes: Int32Array): void {
  let parentAt = 0;
  let parentSize = 1;
  let parentHash = NAME_HASH_ROOT;
  let hasParent = false;
  for (let i = 0; i < recordCount; i += 1) {
    const at = records[i * RECORD_WORDS + RECORD_OWNER]!;
    // The size of the owner is in the high half of this word, and the type in the low half.
    const size = records[i * RECORD_WORDS + RECORD_SIZE_TYPE]! >>> 16;
    const labelSize = octets[at]!;
    const from = at + 1 + labelSize;
    if (labelSize === 0) {
      hashes[i] = NAME_HASH_ROOT;
      continue;
    }
    // Hash the parent anew unless it equals the previous one.
    if (
      !hasParent ||
      size - 1 - labelSize !== parentSize ||
      !areSpansEqual(octets, from, parentAt, parentSize)
    ) {
      hasParent = true;
      parentAt = from;
      parentSize = size - 1 - labelSize;
      parentHash = nameHash(octets, from, parentSize);
    }
    hashes[i] = hashLabel(parentHash, octets, at + 1, labelSize);
  }
}

function areSpansEqual(octets: Uint8Array, a: number, b: number, size: number): boolean {
  for (let i = 0; i < size; i += 1) if (octets[a + i] !== octets[b + i]) return false;
  return true;
}

function hasType(records: Uint32Array, count: number, type: number): boolean {
  for (let i = 0; i < count; i += 1) {
    if ((records[i * RECORD_WORDS + RECORD_SIZE_TYPE]! & 0xffff) === type) return true;
  }
  return false;
}

export interface JoinedChunks {
  readonly zone: ZoneValue;
  /** The hash of each record's owner. */
  readonly hashes: Int32Array;
  readonly checkpoints: readonly Checkpoint[];
}

/**
 * Joins the scanned chunks into one zone, within their memory. Returns null if a scan failed or a
 * guessed context was wrong.
 */
export function joinChunks(
  options: ChunkOptions,
  chunks: readonly ZoneChunk[],
  scans: readonly (ChunkScan | null)[],
  memory: ChunkMemory,
): JoinedChunks | null {
  let recordCount = 0;
  let previousContext: ScanContext | null = null;
  const checkpoints: Checkpoint[] = [];

  for (const [i, scan] of scans.entries()) {
    if (scan === null) return null;
    const { context } = chunks[i]!;
    // Every chunk but the first must have begun with the right context, and must have no SOA (K1).
    if (
      context !== null &&
      (previousContext === null || scan.hasSoa || !isGuessCorrect(context, previousContext))
    ) {
      return null;
    }
    for (const checkpoint of scan.checkpoints) {
      checkpoints.push({
        at: checkpoint.at,
        context: completeContext(checkpoint.context, previousContext),
      });
    }
    previousContext = completeContext(scan.context, previousContext);
    recordCount += scan.recordCount;
  }
  if (recordCount > RECORDS_MAX) return null;

  // The gaps between the chunks are closed in place: fresh memory costs more than the loop.
  const { records, hashes } = memory;
  let targetWord = 0;
  let linesBefore = 0;
  for (const [i, scan] of scans.entries()) {
    const { poolAt, wordsAt } = chunks[i]!;
    const end = wordsAt + scan!.recordCount * RECORD_WORDS;
    for (let from = wordsAt; from < end; from += RECORD_WORDS, targetWord += RECORD_WORDS) {
      for (let word = 0; word < RECORD_WORDS; word += 1)
        records[targetWord + word] = records[from + word]!;
      hashes[targetWord / RECORD_WORDS] = hashes[from / RECORD_WORDS]!;
      // A chunk counts offsets and lines from its own beginning.
      records[targetWord + RECORD_OWNER]! += poolAt;
      records[targetWord + RECORD_RDATA]! += poolAt;
      records[targetWord + RECORD_LINE]! += linesBefore;
    }
    linesBefore += scan!.lines;
  }

  const end = chunks.at(-1)!.poolAt + scans.at(-1)!.poolUsed;
  const { apex, file } = options;
  const octets = memory.octets.subarray(0, end);
  const zone = {
    apex,
    octets,
    records: records.subarray(0, targetWord),
    recordCount,
    files: [file],
  };
  return { zone, hashes: hashes.subarray(0, recordCount), checkpoints };
}

/** Fills in the last owner and TTL from the previous chunk, where this chunk has not set them. */
function completeContext(context: ScanContext, before: ScanContext | null): ScanContext {
  if (before === null || (context.owner !== null && context.ttlLast !== null)) return context;
  return {
    ...context,
    owner: context.owner ?? before.owner,
    ttlLast: context.ttlLast ?? before.ttlLast,
  };
}

function isGuessCorrect(guess: ScanContext, before: ScanContext): boolean {
  const { origin } = guess;
  return (
    guess.ttlDefault === before.ttlDefault &&
    guess.class === before.class &&
    origin.length === before.origin.length &&
    origin.every((octet, i) => octet === before.origin[i])
  );
}
