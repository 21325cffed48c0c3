// SPDX-License-Identifier: Apache-2.0
/**
 * Parses a configuration that may list a million steered names. Most entries of its long `steer`
 * blocks are cut out before the YAML parser runs, and are scanned by steer-block.ts. After
 * decoding, `withCutNames` adds their names back to the state.
 *
 * Invariants
 *   S1  The state is the one that the whole text gives; tests compare the two.
 *   S2  A finding about a value is reported for one of the names that have it, and not for each.
 */

import type { Fault, Place } from "../../base/common/faults.ts";
import { mapValues } from "../../base/common/packed-map.ts";
import { collectIfLarge } from "../../base/system/garbage.ts";
import { lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { changeState, findZoneByApex } from "../../steering/resource/changes.ts";
import { createKeyReader, type KeyReader } from "../../steering/resource/decode/owners.ts";
import {
  compactNames,
  iterateSteeredNames,
  withNames,
} from "../../steering/resource/steered-names.ts";
import type { PlainState, SteeredNames, Steering } from "../../steering/resource/types.ts";
import { countLines, toPlainUtf8 } from "./edited-rows.ts";
import { CONFIG_SIZE_MAX, PARSED_SIZE_MAX } from "./read-text.ts";
import {
  findFirstUnscannableEntry,
  readSteerBlock,
  SEVERAL,
  type SteerBlock,
} from "./steer-block.ts";
import { parseYaml } from "./yaml.ts";
import type { Parsed } from "./yaml-values.ts";

export interface CutBlock extends SteerBlock {
  readonly apex: string;
}

export interface ParsedConfig extends Parsed {
  /** The blocks that were cut. `value` has only their kept entries. */
  readonly blocks: readonly CutBlock[];
  /**
   * Whether more than half of the text was cut. Parsing the rest is then faster than looking for
   * its edited rows (edit.ts).
   */
  readonly isMostlyCut?: boolean;
}

/** Blocks of fewer bytes, about two hundred names, are not cut. */
const BLOCK_SIZE_MIN = 4096;

/** The last scanned block of each zone, by apex, so that an edit can be compared with it. */
const lastBlocks = new Map<string, WeakRef<SteerBlock>>();

export function parseConfig(file: string, octets: Uint8Array): ParsedConfig {
  const mayHaveLongBlock = octets.length > BLOCK_SIZE_MIN && octets.length <= CONFIG_SIZE_MAX;
  const plain = mayHaveLongBlock ? toPlainUtf8(octets) : null;
  const text = plain?.includes(" steer:") ? normalizeNewlines(plain) : null;
  const parseWhole = (): ParsedConfig => ({ ...parseYaml(file, octets), blocks: [] });
  if (text === null) return parseWhole();

  const uncut: UncutBlock[] = [];
  const parsed = parseCut(file, text, [...findBlocks(text, uncut)]) ?? parseWhole();
  return {
    ...parsed,
    faults: parsed.faults.map((finding) => explainSizeFault(finding, text, uncut)),
  };
}

/** A long block that could not be scanned, and so goes to the parser whole. */
interface UncutBlock {
  readonly at: number;
  readonly end: number;
  readonly keys: KeyReader;
}

/**
 * Adds the cause to a fault about the file's size. One mistyped entry among a million leaves the
 * block uncut, and so too large for the parser. This points at that entry.
 */
function explainSizeFault(finding: Fault, text: Buffer, uncut: readonly UncutBlock[]): Fault {
  const isSizeFault = finding.key === "CONFIG_TOO_LARGE" && text.length > PARSED_SIZE_MAX;
  if (!isSizeFault || uncut.length === 0) return finding;

  const { at, end, keys } = uncut.reduce((a, b) => (b.end - b.at > a.end - a.at ? b : a));
  const entryAt = at + findFirstUnscannableEntry(text.toString("latin1", at, end), keys);
  const place = { ...finding.place, line: 1 + countLines(text, 0, entryAt), column: 1 };
  const cause =
    "a list of steered names is exempt from this limit only if all its lines are simple, but this line is not a plain ASCII `name: value`, or contains an &";
  return { ...finding, place, detail: `${finding.detail}; ${cause}` };
}

/** Makes every line end with LF alone. Line and column numbers do not change. */
function normalizeNewlines(original: Buffer): Buffer {
  const text = original.includes("\r")
    ? Buffer.from(original.toString().replaceAll("\r\n", "\n"))
    : original;
  return text.at(-1) === NEWLINE ? text : Buffer.concat([text, Buffer.of(NEWLINE)]);
}

interface FoundBlock {
  /** The zone's key, as it is written in the file. */
  readonly zone: string;
  readonly apex: string;
  /** Offset of the block. */
  readonly at: number;
  readonly block: SteerBlock;
}

const NEWLINE = 0x0a;
const SPACE = 0x20;
const HASH = 0x23;
/** Matches a line that has only an indented key: plain, double-quoted or single-quoted. */
const ZONE_LINE = /^ +(?:([\w./-]+)|"([^"\\]+)"|'([^']+)'):(?: +#.*| *)$/;

/**
 * Finds and scans the long `steer` blocks. Those that cannot be scanned are appended to `uncut`.
 */
function* findBlocks(text: Buffer, uncut: UncutBlock[]): Generator<FoundBlock> {
  for (const [apex, blockRef] of lastBlocks)
    if (blockRef.deref() === undefined) lastBlocks.delete(apex);

  for (
    let matchAt = text.indexOf(" steer:");
    matchAt >= 0;
    matchAt = text.indexOf(" steer:", matchAt + 1)
  ) {
    // The key must be the first word of its line.
    let keyAt = matchAt;
    while (text[keyAt] === SPACE) keyAt -= 1;
    if (text[keyAt] !== NEWLINE) continue;
    keyAt += 1;

    const indent = matchAt + 1 - keyAt;
    const blockAt = text.indexOf(NEWLINE, matchAt) + 1;
    const end = findBlockEnd(text, blockAt, indent);
    if (end - blockAt < BLOCK_SIZE_MIN) continue;
    // Only a comment may follow the key on its line.
    if (!/^ steer:(?: +#.*| *)\n$/.test(text.toString("latin1", matchAt, blockAt))) continue;

    const [, plainKey, doubleQuoted, singleQuoted] =
      ZONE_LINE.exec(findParentLine(text, keyAt, indent)) ?? [];
    const zone = plainKey ?? doubleQuoted ?? singleQuoted;
    const origin = zone === undefined ? null : nameFromText(zone);
    if (zone === undefined || origin === null) continue;

    const apex = nameToText(lowerName(origin));
    const before = lastBlocks.get(apex)?.deref();
    const keys = createKeyReader(origin);
    const block = readSteerBlock(text.toString("latin1", blockAt, end), keys, before);
    matchAt = end - 1;
    if (block === null) {
      uncut.push({ at: blockAt, end, keys });
      continue;
    }

    lastBlocks.set(apex, new WeakRef(block));
    yield { zone, apex, at: blockAt, block };
  }
}

/**
 * Returns the offset after the last line that is indented more than `indent`, or has no content.
 */
function findBlockEnd(text: Buffer, from: number, indent: number): number {
  const { length } = text;
  for (let lineStart = from; ; ) {
    let offset = lineStart;
    while (offset < length && text[offset] === SPACE) offset += 1;
    if (offset - lineStart <= indent && text[offset] !== NEWLINE && text[offset] !== HASH)
      return lineStart;
    while (offset < length && text[offset] !== NEWLINE) offset += 1;
    if (offset === length) return lineStart;
    lineStart = offset + 1;
  }
}

/** Returns the nearest line with content before `at` that is indented less than `indent`. */
function findParentLine(text: Buffer, at: number, indent: number): string {
  for (let end = at - 1; end > 0; ) {
    const start = text.lastIndexOf(NEWLINE, end - 1) + 1;
    const line = text.toString("utf8", start, end);
    // A line without content counts as fully indented, so it is skipped.
    if ((/^ *(?=[^ #])/.exec(line)?.[0].length ?? indent) < indent) return line;
    end = start - 1;
  }
  return "";
}

/**
 * Parses the text without the entries that are not kept. Returns null if there is no block, or if
 * one only looked like the `steer` of a zone.
 */
function parseCut(file: string, text: Buffer, blocks: readonly FoundBlock[]): ParsedConfig | null {
  if (blocks.length === 0) return null;

  const pieces: Buffer[] = [];
  const gaps: Gap[] = [];
  // The line of each block's `steer` key in the shortened text.
  const keyLines: number[] = [];
  let line = 1;
  // Appends a range of `text` to the shortened text. `line` is the line at which the next piece
  // starts.
  const keep = (from: number, to: number): void => {
    pieces.push(text.subarray(from, to));
    for (let at = from; at < to; at += 1) if (text[at] === NEWLINE) line += 1;
  };

  // The start of the text that is not handled yet. It is an offset in `text`, but inside the inner
  // loop an offset in the block.
  let from = 0;
  for (const { at, block } of blocks) {
    keep(from, at);
    keyLines.push(line - 1);
    from = 0;
    // The added empty entry records the gap after the last kept one.
    for (const entry of [...block.kept, { at: block.text.length, end: block.text.length }]) {
      if (entry.at > from) gaps.push({ line, block, from, to: entry.at });
      keep(at + entry.at, at + entry.end);
      from = entry.end;
    }
    from += at;
  }
  keep(from, text.length);

  const shortened = Buffer.concat(pieces);
  const { hasOpenBracket, ...parsed } = parseYaml(file, shortened);
  // A block is real if the parser finds `zones.ZONE.steer` on the line where the scan found it.
  const isZoneSteerBlock = ({ zone }: FoundBlock, i: number): boolean =>
    parsed.placeOf(["zones", zone, "steer"], "key").line === keyLines[i];
  if (parsed.value !== null && !blocks.every(isZoneSteerBlock)) return null;

  collectIfLarge(text.length);
  const toOriginalPlace = createPlaceMapper(gaps);
  // The parser reports an unclosed bracket at the next entry. In the original text, that is the
  // first entry of a gap.
  const relocateFault = (finding: Fault): Fault => {
    const line = hasOpenBracket
      ? toOriginalPlace({ ...finding.place, line: finding.place.line - 1 }).line + 1
      : null;
    return {
      ...finding,
      place: line === null ? toOriginalPlace(finding.place) : { ...finding.place, line },
    };
  };

  return {
    ...parsed,
    placeOf: withPlaceMapping(parsed.placeOf, toOriginalPlace),
    faults: parsed.faults.map(relocateFault),
    blocks: blocks.map(({ apex, block }) => ({ ...block, apex })),
    isMostlyCut: shortened.length < text.length / 2,
  };
}

/** This is a separate function, so that the closure does not keep the caller's text alive. */
function withPlaceMapping(
  placeOf: Parsed["placeOf"],
  move: (place: Place) => Place,
): Parsed["placeOf"] {
  return (path, part) => move(placeOf(path, part));
}

/**
 * The range `from`..`to` of a block, which was cut out before line `line` of the shortened text.
 */
interface Gap {
  readonly line: number;
  readonly block: SteerBlock;
  readonly from: number;
  readonly to: number;
  /** The number of lines in the range, counted when first needed. */
  lines?: number;
}

function createPlaceMapper(gaps: readonly Gap[]): (place: Place) => Place {
  const countGapLines = ({ block: { text }, from, to }: Gap): number => {
    let count = 0;
    for (let at = from; at < to; at = text.indexOf("\n", at) + 1) count += 1;
    return count;
  };
  return (place) => {
    let { line } = place;
    for (const gap of gaps) if (gap.line <= place.line) line += gap.lines ??= countGapLines(gap);
    return { ...place, line };
  };
}

/**
 * Adds the names that were cut out. `state` must have been decoded without errors from the value
 * that came with `blocks`.
 */
export function withCutNames(state: PlainState, blocks: readonly CutBlock[]): PlainState {
  if (blocks.length === 0) return state;
  const put = blocks.map((block) => {
    const zone = findZoneByApex(state, block.apex)!;
    return { ...zone, steered: expandSteeredNames(block, zone.steered) };
  });
  return changeState(state, { zones: { removed: [], put } });
}

/**
 * Gives every owner of the block the steering that was decoded for the kept entry with the same
 * value.
 */
function expandSteeredNames({ values, kept }: SteerBlock, decoded: SteeredNames): SteeredNames {
  const byOwner = Map.groupBy(iterateSteeredNames(decoded), ({ owner }) => owner);
  const entries = Map.groupBy(kept, ({ owner }) => owner!);

  const steeringByValue = new Map<string, Steering>([[SEVERAL, []]]);
  // Only an owner with one entry shows what the text of a value means.
  for (const [owner, [entry, other]] of entries) {
    if (other !== undefined) continue;
    const rows = byOwner.get(owner)?.map(({ types, policy }) => ({ types, policy }));
    if (rows !== undefined) steeringByValue.set(entry!.value, rows);
  }

  const names = mapValues(values, (value) => steeringByValue.get(value) ?? []);
  // Owners with several entries keep what was decoded for them.
  const otherOwners = [...byOwner].filter(([owner]) => entries.get(owner)?.length !== 1);
  return compactNames(withNames(names, otherOwners));
}
