// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the entries of a long `steer` block without parsing their values, and follows edits of it.
 *
 * A million steered names have only a few different values. Equal text at equal indentation means the same,
 * so the parser and the checks need to see only one entry for each value. All others are known by their
 * owner and the text of their value.
 *
 * Invariant
 *   B1  `kept` has an entry for each value, and every entry whose key has a finding: it is no name of the
 *       zone, lacks its dot, or stands for the same owner as another key.
 */
import {
  lookUp,
  type PackedMap,
  packEntries,
  valuesOf,
  withEntries,
} from "../../base/common/packed-map.ts";
import type { KeyReader } from "../../steering/resource/decode/decode-zones.ts";
import { findCommonEnds } from "./edited-rows.ts";

export interface SteerEntry {
  /** Offsets of its lines in the block. */
  readonly at: number;
  readonly end: number;
  /** Null if its key is no name of the zone. */
  readonly owner: string | null;
  readonly hasWarning: boolean;
  /** What follows the colon. */
  readonly value: string;
}

export interface SteerBlock {
  /** Whole lines, one character for each octet. */
  readonly text: string;
  /** By owner: the text of its value, or SEVERAL. */
  readonly values: PackedMap<string>;
  /** In the order of the text. */
  readonly kept: readonly SteerEntry[];
}

/** The value of an owner that has several entries. No other value ends with a newline. */
export const SEVERAL = "\n";

/** Octets of changed entries up to which an edit is followed. */
const EDIT_SIZE_MAX = 256 * 1024;

/** Lines without content. */
const EMPTY = String.raw`(?: *(?:#.*)?\n)*`;
const KEY = String.raw`(\w[\w./*-]*)|"([ !#-\[\]-~]+)"|'([ -&(-~]+)'`;

interface Source {
  readonly text: string;
  /** Of the keys. */
  readonly indent: string;
  readonly keys: KeyReader;
}

/** Null if the block has to be parsed as it is. `before`: an earlier block of the same zone. */
export function readSteerBlock(
  text: string,
  keys: KeyReader,
  before?: SteerBlock,
): SteerBlock | null {
  if (before?.text === text) return before;
  const indent = indentOf(text);
  const source = { text, indent, keys };
  const isComparable = before !== undefined && indentOf(before.text) === indent;
  return (isComparable ? readEdit(source, before) : null) ?? readWhole(source);
}

/** Offset of the first entry that only the parser can read, in a block that has one. */
export function firstOtherEntry(text: string, keys: KeyReader): number {
  let end = new RegExp(EMPTY).exec(text)![0].length;
  scan({ text, indent: indentOf(text), keys }, 0, text.length, (entry) => {
    end = entry.end;
  });
  return end;
}

function indentOf(text: string): string {
  return /^ +(?=[^ #\n])/m.exec(text)?.[0] ?? "";
}

/** Visits the entries in [from, to) until `visit` gives true. False if something else stands there. */
function scan(
  { text, indent, keys }: Source,
  from: number,
  to: number,
  visit: (entry: SteerEntry) => unknown,
): boolean {
  const empty = new RegExp(EMPTY, "y");
  // A list may be as far to the left as its key.
  const more = `(?:${EMPTY}${indent}(?: +[^ #\\n]|- ).*\\n)*`;
  const pattern = new RegExp(`${indent}(?:${KEY}):((?: .*)?\\n${more})${EMPTY}`, "y");
  empty.lastIndex = from;
  empty.test(text);
  let [written, value] = ["", ""];
  for (let at = empty.lastIndex; at < to; at = pattern.lastIndex) {
    pattern.lastIndex = at;
    const found = pattern.exec(text);
    if (found === null) return false;
    if (found[4] !== written) {
      written = found[4]!;
      value = (/["']/.test(written) ? written : written.replace(/ +#.*/g, "")).trimEnd();
      // Other parts of the text may depend on an anchor.
      if (value.includes("&")) return false;
    }
    const key = found[1] ?? found[2] ?? found[3]!;
    const owner = keys.ownerOf(key);
    const hasWarning = owner !== null && keys.hasWarning(key, owner);
    if (visit({ at, end: pattern.lastIndex, owner, hasWarning, value }) === true) break;
  }
  return true;
}

function readWhole(source: Source): SteerBlock | null {
  const { text } = source;
  const kept: SteerEntry[] = [];
  const seen = new Map<string, string>();
  const twice = new Set<string>();
  let isPlain = true;
  const values = packEntries<string>(
    (add) => {
      isPlain = scan(source, 0, text.length, (entry) => {
        const { owner, hasWarning, value } = entry;
        const known = seen.get(value);
        if (known === undefined) seen.set(value, ownCopy(value));
        if (known === undefined || owner === null || hasWarning) kept.push(entry);
        if (owner !== null) add(owner, known ?? seen.get(value)!);
      });
    },
    (_earlier, _later, owner) => {
      twice.add(owner);
      return SEVERAL;
    },
  );
  if (!isPlain) return null;
  if (twice.size > 0) {
    scan(source, 0, text.length, (entry) => {
      if (twice.has(entry.owner!)) kept.push(entry);
    });
  }
  return completed(source, values, kept);
}

/** A part of a string keeps the whole one alive, and the text of a block is replaced with each edit. */
function ownCopy(text: string): string {
  return Buffer.from(text, "latin1").toString("latin1");
}

/** B1: adds an entry for each value that has none. */
function completed(source: Source, values: PackedMap<string>, some: SteerEntry[]): SteerBlock {
  const standsForValue = ({ owner, value }: SteerEntry): boolean =>
    owner !== null && lookUp(values, owner) === value;
  const missing = new Set(valuesOf(values));
  missing.delete(SEVERAL);
  for (const entry of some) {
    if (missing.has(entry.value) && standsForValue(entry)) missing.delete(entry.value);
  }
  if (missing.size > 0) {
    scan(source, 0, source.text.length, (entry) => {
      if (!missing.has(entry.value) || !standsForValue(entry)) return false;
      missing.delete(entry.value);
      some.push(entry);
      return missing.size === 0;
    });
  }
  const kept = [...new Map(some.map((entry) => [entry.at, entry])).values()]
    .sort((a, b) => a.at - b.at)
    .map((entry) => {
      return { ...entry, owner: entry.owner && ownCopy(entry.owner), value: ownCopy(entry.value) };
    });
  return { text: source.text, values, kept };
}

/** Null if the whole block has to be read. */
function readEdit(source: Source, before: SteerBlock): SteerBlock | null {
  const old = { ...source, text: before.text };
  const [from, to] = editedSpan(before.text, source.text, source.indent);
  const grown = source.text.length - before.text.length;
  if (to - from + Math.max(0, grown) > EDIT_SIZE_MAX) return null;
  const [gone, come]: [SteerEntry[], SteerEntry[]] = [[], []];
  const isPlain =
    scan(old, from, to, (entry) => gone.push(entry)) &&
    scan(source, from, to + grown, (entry) => come.push(entry));
  if (!isPlain) return null;
  const changes = new Map<string, string | undefined>();
  for (const { owner } of gone) {
    if (owner !== null && lookUp(before.values, owner) === SEVERAL) return null;
    if (owner !== null) changes.set(owner, undefined);
  }
  const kept = before.kept.flatMap((entry) => {
    if (entry.at < to) return entry.at < from ? entry : [];
    return { ...entry, at: entry.at + grown, end: entry.end + grown };
  });
  const seen = new Set(kept.map(({ value }) => value));
  for (const entry of come) {
    const { owner, hasWarning, value } = entry;
    if (owner === null || hasWarning || !seen.has(value)) kept.push(entry);
    seen.add(value);
    if (owner === null) continue;
    const taken = changes.has(owner) ? changes.get(owner) : lookUp(before.values, owner);
    if (taken !== undefined) return null;
    changes.set(owner, ownCopy(value));
  }
  return completed(source, withEntries(before.values, changes), kept);
}

/** Whole entries of the old text, outside of which the two texts are equal. */
function editedSpan(old: string, text: string, indent: string): readonly [number, number] {
  const [same, sameEnd] = findCommonEnds(
    old.length,
    text.length,
    (oldAt, newAt, size) => old.slice(oldAt, oldAt + size) === text.slice(newAt, newAt + size),
  );
  const beginsEntry = (at: number): boolean =>
    old.startsWith(indent, at) && /[\w"']/.test(old[at + indent.length] ?? "");
  // The first character of the key has to be in the equal part: else the line may continue an entry now.
  let from = Math.max(0, same - indent.length);
  do from = from < 2 ? 0 : old.lastIndexOf("\n", from - 2) + 1;
  while (from > 0 && !beginsEntry(from));
  let to = old.length - sameEnd;
  do to = old.indexOf("\n", to) + 1 || old.length;
  while (to < old.length && !beginsEntry(to));
  return [from, to];
}
