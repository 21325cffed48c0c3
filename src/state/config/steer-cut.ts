// SPDX-License-Identifier: Apache-2.0
/**
 * Parses a configuration without most entries of its long `steer` blocks (steer-block.ts), and adds their
 * names to the decoded state.
 *
 * Invariants
 *   S1  The state is the one that the whole text gives; tests compare the two.
 *   S2  A finding about a value is reported for one of the names that have it, and not for each.
 */

import type { Fault, Place } from "../../base/common/faults.ts";
import { mapValues } from "../../base/common/packed-map.ts";
import { collectIfLarge } from "../../base/system/garbage.ts";
import { lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { changeState, zoneAt } from "../../steering/resource/changes.ts";
import { createKeyReader, type KeyReader } from "../../steering/resource/decode/decode-zones.ts";
import { compactNames, namesIn, withNames } from "../../steering/resource/steered-names.ts";
import type { PlainState, SteeredNames, Steering } from "../../steering/resource/types.ts";
import { countLines, plainText } from "./edited-rows.ts";
import { CONFIG_SIZE_MAX, PARSED_SIZE_MAX } from "./read-text.ts";
import { firstOtherEntry, readSteerBlock, SEVERAL, type SteerBlock } from "./steer-block.ts";
import { parseYaml } from "./yaml.ts";
import type { Parsed } from "./yaml-values.ts";

export interface CutBlock extends SteerBlock {
  readonly apex: string;
}

export interface ParsedConfig extends Parsed {
  /** Its value has only the entries that these have kept. */
  readonly blocks: readonly CutBlock[];
  /** The rest is so small that reading it is quicker than looking for its edited rows (edit.ts). */
  readonly isMostlyCut?: boolean;
}

/** Octets of the shortest block that is cut: some two hundred names. */
const BLOCK_SIZE_MIN = 4096;

/** By apex: the last block that was read, as long as its configuration is in use. */
const lastBlocks = new Map<string, WeakRef<SteerBlock>>();

export function parseConfig(file: string, octets: Uint8Array): ParsedConfig {
  const isSized = octets.length > BLOCK_SIZE_MIN && octets.length <= CONFIG_SIZE_MAX;
  const plain = isSized ? plainText(octets) : null;
  const text = plain?.includes(" steer:") ? withNewlines(plain) : null;
  const whole = (): ParsedConfig => ({ ...parseYaml(file, octets), blocks: [] });
  if (text === null) return whole();
  const uncut: Uncut[] = [];
  const parsed = parseCut(file, text, [...findBlocks(text, uncut)]) ?? whole();
  return { ...parsed, faults: parsed.faults.map((one) => withCause(one, text, uncut)) };
}

/** A long block that has to be parsed as it is. */
interface Uncut {
  readonly at: number;
  readonly end: number;
  readonly keys: KeyReader;
}

/** One mistyped entry among a million makes the text too large for the parser, which cannot name it. */
function withCause(one: Fault, text: Buffer, uncut: readonly Uncut[]): Fault {
  const isSize = one.key === "CONFIG_TOO_LARGE" && text.length > PARSED_SIZE_MAX;
  if (!isSize || uncut.length === 0) return one;
  const { at, end, keys } = uncut.reduce((a, b) => (b.end - b.at > a.end - a.at ? b : a));
  const entryAt = at + firstOtherEntry(text.toString("latin1", at, end), keys);
  const place = { ...one.place, line: 1 + countLines(text, 0, entryAt), column: 1 };
  const cause =
    "a list of steered names is exempt from this limit only if all its lines are simple, but this line is not a plain ASCII `name: value`, or contains an &";
  return { ...one, place, detail: `${one.detail}; ${cause}` };
}

/** Each line ends with a newline alone. Lines and columns stay as they are. */
function withNewlines(given: Buffer): Buffer {
  const text = given.includes("\r")
    ? Buffer.from(given.toString().replaceAll("\r\n", "\n"))
    : given;
  return text.at(-1) === NEWLINE ? text : Buffer.concat([text, Buffer.of(NEWLINE)]);
}

interface Found {
  /** The key of the zone. */
  readonly zone: string;
  readonly apex: string;
  /** Offset of the block. */
  readonly at: number;
  readonly block: SteerBlock;
}

const NEWLINE = 0x0a;
const SPACE = 0x20;
const HASH = 0x23;
const ZONE_LINE = /^ +(?:([\w./-]+)|"([^"\\]+)"|'([^']+)'):(?: +#.*| *)$/;

function* findBlocks(text: Buffer, uncut: Uncut[]): Generator<Found> {
  for (const [apex, known] of lastBlocks) if (known.deref() === undefined) lastBlocks.delete(apex);
  for (let next = text.indexOf(" steer:"); next >= 0; next = text.indexOf(" steer:", next + 1)) {
    let keyAt = next;
    while (text[keyAt] === SPACE) keyAt -= 1;
    if (text[keyAt] !== NEWLINE) continue;
    keyAt += 1;
    const indent = next + 1 - keyAt;
    const at = text.indexOf(NEWLINE, next) + 1;
    const end = blockEnd(text, at, indent);
    if (end - at < BLOCK_SIZE_MIN) continue;
    if (!/^ steer:(?: +#.*| *)\n$/.test(text.toString("latin1", next, at))) continue;
    const [, plain, double, single] = ZONE_LINE.exec(lineAbove(text, keyAt, indent)) ?? [];
    const zone = plain ?? double ?? single;
    const origin = zone === undefined ? null : nameFromText(zone);
    if (zone === undefined || origin === null) continue;
    const apex = nameToText(lowerName(origin));
    const before = lastBlocks.get(apex)?.deref();
    const keys = createKeyReader(origin);
    const block = readSteerBlock(text.toString("latin1", at, end), keys, before);
    next = end - 1;
    if (block === null) {
      uncut.push({ at, end, keys });
      continue;
    }
    lastBlocks.set(apex, new WeakRef(block));
    yield { zone, apex, at, block };
  }
}

/** Behind the last line that is indented more than `indent`, or has no content. */
function blockEnd(text: Buffer, from: number, indent: number): number {
  const { length } = text;
  for (let line = from; ; ) {
    let at = line;
    while (at < length && text[at] === SPACE) at += 1;
    if (at - line <= indent && text[at] !== NEWLINE && text[at] !== HASH) return line;
    while (at < length && text[at] !== NEWLINE) at += 1;
    if (at === length) return line;
    line = at + 1;
  }
}

/** The nearest line with content before `at` that is indented less than `indent`. */
function lineAbove(text: Buffer, at: number, indent: number): string {
  for (let end = at - 1; end > 0; ) {
    const start = text.lastIndexOf(NEWLINE, end - 1) + 1;
    const line = text.toString("utf8", start, end);
    if ((/^ *(?=[^ #])/.exec(line)?.[0].length ?? indent) < indent) return line;
    end = start - 1;
  }
  return "";
}

/** Null if there is no block, or one only looked like the `steer` of a zone. */
function parseCut(file: string, text: Buffer, found: readonly Found[]): ParsedConfig | null {
  if (found.length === 0) return null;
  const pieces: Buffer[] = [];
  /** The lines of the rest before which some are missing. */
  const gaps: Gap[] = [];
  const keyLines: number[] = [];
  let line = 1;
  const keep = (from: number, to: number): void => {
    pieces.push(text.subarray(from, to));
    for (let at = from; at < to; at += 1) if (text[at] === NEWLINE) line += 1;
  };
  let from = 0;
  for (const { at, block } of found) {
    keep(from, at);
    keyLines.push(line - 1);
    from = 0;
    for (const entry of [...block.kept, { at: block.text.length, end: block.text.length }]) {
      if (entry.at > from) gaps.push({ line, block, from, to: entry.at });
      keep(at + entry.at, at + entry.end);
      from = entry.end;
    }
    from += at;
  }
  keep(from, text.length);
  const rest = Buffer.concat(pieces);
  const { openBrackets, ...parsed } = parseYaml(file, rest);
  const isMeant = ({ zone }: Found, i: number): boolean =>
    parsed.placeOf(["zones", zone, "steer"], "key").line === keyLines[i];
  if (parsed.value !== null && !found.every(isMeant)) return null;
  collectIfLarge(text.length);
  const move = createMover(gaps);
  // An open bracket is noticed at the next entry, which is the first one of a gap.
  const movedFault = (one: Fault): Fault => {
    const isAtGap = openBrackets?.has(one) === true;
    const line = isAtGap ? move({ ...one.place, line: one.place.line - 1 }).line + 1 : null;
    return { ...one, place: line === null ? move(one.place) : { ...one.place, line } };
  };
  return {
    ...parsed,
    placeOf: withMover(parsed.placeOf, move),
    faults: parsed.faults.map(movedFault),
    blocks: found.map(({ apex, block }) => ({ ...block, apex })),
    isMostlyCut: rest.length < text.length / 2,
  };
}

/** By itself, so that the function does not keep the text of its caller alive. */
function withMover(placeOf: Parsed["placeOf"], move: (place: Place) => Place): Parsed["placeOf"] {
  return (path, part) => move(placeOf(path, part));
}

interface Gap {
  readonly line: number;
  readonly block: SteerBlock;
  readonly from: number;
  readonly to: number;
  /** Counted when they are needed. */
  lines?: number;
}

/** From a place in the rest to that in the whole text. */
function createMover(gaps: readonly Gap[]): (place: Place) => Place {
  const linesIn = ({ block: { text }, from, to }: Gap): number => {
    let count = 0;
    for (let at = from; at < to; at = text.indexOf("\n", at) + 1) count += 1;
    return count;
  };
  return (place) => {
    let { line } = place;
    for (const gap of gaps) if (gap.line <= place.line) line += gap.lines ??= linesIn(gap);
    return { ...place, line };
  };
}

/** `state` was decoded without errors from the value that came with the blocks. */
export function withCutNames(state: PlainState, blocks: readonly CutBlock[]): PlainState {
  if (blocks.length === 0) return state;
  const put = blocks.map((block) => {
    const zone = zoneAt(state, block.apex)!;
    return { ...zone, steered: allNames(block, zone.steered) };
  });
  return changeState(state, { zones: { removed: [], put } });
}

function allNames({ values, kept }: SteerBlock, decoded: SteeredNames): SteeredNames {
  const byOwner = Map.groupBy(namesIn(decoded), ({ owner }) => owner);
  const entries = Map.groupBy(kept, ({ owner }) => owner!);
  const meanings = new Map<string, Steering>([[SEVERAL, []]]);
  for (const [owner, [entry, other]] of entries) {
    if (other !== undefined) continue;
    const rows = byOwner.get(owner)?.map(({ types, policy }) => ({ types, policy }));
    if (rows !== undefined) meanings.set(entry!.value, rows);
  }
  const names = mapValues(values, (value) => meanings.get(value) ?? []);
  const several = [...byOwner].filter(([owner]) => entries.get(owner)?.length !== 1);
  return compactNames(withNames(names, several));
}
