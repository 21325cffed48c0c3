// SPDX-License-Identifier: Apache-2.0
/**
 * Cuts a large zone file into chunks, and guesses the scanner's state at the beginning of each.
 * chunks.ts scans them and checks the guesses; its head explains the words and the method.
 */

import { createScanner, type ScanContext } from "./scan.ts";
import { POOL_SIZE_MAX } from "./state.ts";
import { RECORD_WORDS } from "./value.ts";

/** Identifies the zone of a text. */
export interface ChunkOptions {
  /** Lower-case wire form. */
  readonly apex: Uint8Array;
  readonly file: string;
  /**
   * How many leading octets are scanned in full to guess the contexts. The default is HEAD_SIZE.
   */
  readonly headSize?: number;
}

/** A part of the text that can be scanned by itself. */
export interface ZoneChunk {
  readonly from: number;
  readonly to: number;
  /** The guessed state of the scanner at `from`; null for the first chunk. */
  readonly context: ScanContext | null;
  /** The offset and size of this chunk's part of the shared octet pool. */
  readonly poolAt: number;
  readonly poolSize: number;
  /** The offset and size of its part of the shared record array, in words. */
  readonly wordsAt: number;
  readonly wordsSize: number;
}

/** The leading octets of a file that usually contain $ORIGIN, $TTL and the SOA. */
const HEAD_SIZE = 32 * 1024;
/** How many octets are searched for a line at which a chunk can begin. */
const LINE_SEARCH_SIZE = 64 * 1024;
/** $ORIGIN and $TTL lines that are followed to guess a context. */
const DIRECTIVES_MAX = 20_000;
/**
 * Octets of the pool per octet of text. It is generous, because relative names grow: the 14 octets
 * of the line `a A 192.0.2.1` become 6 plus the size of the apex. Room that is not used costs no
 * memory, and a chunk that needs more causes a serial scan.
 */
const POOL_FACTOR = 4;
/** Spare room for one RDATA of the largest size (S1 of ../protocol/sink.ts). */
const POOL_SLACK = 128 * 1024;
/**
 * The octets of text for which room for one record is reserved. It is below the eleven octets of a
 * very short line, `\tA 1.2.3.4\n`.
 */
const TEXT_PER_RECORD_MIN = 8;
const NEWLINE = 0x0a;
const DOLLAR = 0x24;

/** Cuts a text into at most `count` chunks; null if it is to be scanned as a whole. */
export function cutZone(
  text: Uint8Array,
  options: ChunkOptions,
  count: number,
): readonly ZoneChunk[] | null {
  const cuts: number[] = [];
  const { headSize = HEAD_SIZE } = options;
  for (let i = 1; i < count; i += 1) {
    const cut = findCut(text, Math.floor((text.length * i) / count));
    // A cut must lie behind the previous one, and the first behind the head. This also drops -1.
    if (cut > (cuts.at(-1) ?? headSize)) cuts.push(cut);
  }
  if (cuts.length === 0) return null;

  const contexts = guessContexts(text, options, cuts);
  if (contexts === null) return null;

  const chunks: ZoneChunk[] = [];
  let poolAt = 0;
  let wordsAt = 0;
  for (let i = 0; i <= cuts.length; i += 1) {
    const from = cuts[i - 1] ?? 0;
    const to = cuts[i] ?? text.length;
    const poolSize = (to - from) * POOL_FACTOR + POOL_SLACK;
    const wordsSize = (Math.ceil((to - from) / TEXT_PER_RECORD_MIN) + 1) * RECORD_WORDS;
    const context = i === 0 ? null : contexts[i - 1]!;
    chunks.push({ from, to, context, poolAt, poolSize, wordsAt, wordsSize });
    poolAt += poolSize;
    wordsAt += wordsSize;
  }
  return poolAt > POOL_SIZE_MAX ? null : chunks;
}

/** Finds the first line after `at` that seems to begin with an owner. Returns its offset, or -1. */
function findCut(text: Uint8Array, at: number): number {
  const end = Math.min(text.length - 1, at + LINE_SEARCH_SIZE);
  for (let i = at; i < end; i += 1) {
    if (text[i] === NEWLINE && looksLikeOwner(text[i + 1]!)) return i + 1;
  }
  return -1;
}

/** Neither blank nor newline, comment, directive, quote or parenthesis. */
function looksLikeOwner(octet: number): boolean {
  // All of those but `;` (0x3b) come before `*` (0x2a) in ASCII.
  return octet >= 0x2a && octet !== 0x3b;
}

/**
 * Guesses the scanner's state at each cut, assuming that every line that looks like a directive is
 * one.
 */
function guessContexts(
  text: Uint8Array,
  { apex, file, headSize = HEAD_SIZE }: ChunkOptions,
  cuts: readonly number[],
): readonly ScanContext[] | null {
  const headEnd = text.indexOf(NEWLINE, headSize) + 1;
  if (headEnd === 0 || headEnd > cuts[0]!) return null;

  const scanner = createScanner({ apex, file });
  scanner.push(text.subarray(0, headEnd));
  const contexts: ScanContext[] = [];
  const end = cuts.at(-1)!;
  let directives = 0;

  // Go from one `$` to the next, and feed only the directives to the scanner. Each cut that is
  // passed gets the scanner's context. When no `$` is left, all remaining cuts get it, which ends
  // the loop.
  for (let at = text.indexOf(DOLLAR, headEnd); ; at = text.indexOf(DOLLAR, at + 1)) {
    const nextDirectiveAt = at < 0 ? end : at;
    while (contexts.length < cuts.length && cuts[contexts.length]! <= nextDirectiveAt) {
      contexts.push({ ...scanner.context(), ttlLast: null, owner: null });
    }
    if (contexts.length === cuts.length) break;

    if (text[at - 1] !== NEWLINE) continue;
    // In lower case: 0x69 is `i`, 0x6f is `o` and 0x74 is `t`.
    const firstLetter = text[at + 1]! | 0x20;
    // Only $ORIGIN and $TTL change a context. A text with $INCLUDE cannot be scanned in chunks.
    if (firstLetter === 0x69) return null;
    if (firstLetter !== 0x6f && firstLetter !== 0x74) continue;
    directives += 1;
    if (directives > DIRECTIVES_MAX) return null;
    scanner.push(text.subarray(at, text.indexOf(NEWLINE, at) + 1));
  }

  return scanner.end().faults.length > 0 ? null : contexts;
}

/** How much memory all chunks take together: octets of the pool, words of records. */
export function measureChunkMemory(chunks: readonly ZoneChunk[]): {
  octets: number;
  words: number;
} {
  const last = chunks.at(-1)!;
  return { octets: last.poolAt + last.poolSize, words: last.wordsAt + last.wordsSize };
}
