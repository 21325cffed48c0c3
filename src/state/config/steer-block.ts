// SPDX-License-Identifier: Apache-2.0
/**
 * Scans the entries of a long `steer` block, the `name: policy` lines of a zone, without the YAML
 * parser. After an edit, it scans only the changed entries.
 *
 * A million steered names have only a few different values. Equal text at equal indentation means
 * the same, so the parser and the checks need only one entry for each value. Those entries are
 * "kept". Of all others, only the owner name and the text of the value are stored.
 *
 * Invariant
 *   B1  `kept` has an entry for each value, and every entry whose key has a finding: the key is not
 *       a name in the zone, lacks its final dot, or has the same owner as another key.
 */
import {
  lookUp,
  type PackedMap,
  packEntries,
  valuesOf,
  withEntries,
} from "../../base/common/packed-map.ts";
import type { KeyReader } from "../../steering/resource/decode/owners.ts";
import { findCommonEnds } from "./edited-rows.ts";

export interface SteerEntry {
  /** The start and end of its lines in the block. */
  readonly at: number;
  readonly end: number;
  /** Null if its key is not a name in the zone. */
  readonly owner: string | null;
  /** Whether its key gets a warning, such as one for a missing final dot. */
  readonly hasWarning: boolean;
  /** The text after the colon. */
  readonly value: string;
}

export interface SteerBlock {
  /** The lines of the block, decoded as Latin-1 so that offsets count bytes. */
  readonly text: string;
  /** By owner: the text of its value, or SEVERAL. */
  readonly values: PackedMap<string>;
  /** The entries that the parser must see, in the order of the text. */
  readonly kept: readonly SteerEntry[];
}

/** Marks an owner that has several entries. No real value ends with a newline. */
export const SEVERAL = "\n";

/** If an edit changes more bytes than this, the whole block is scanned again. */
const EDIT_SIZE_MAX = 256 * 1024;

/** Matches empty lines and comment lines. */
const BLANK_LINES = String.raw`(?: *(?:#.*)?\n)*`;
/** Matches a plain, double-quoted or single-quoted key in ASCII. */
const KEY = String.raw`(\w[\w./*-]*)|"([ !#-\[\]-~]+)"|'([ -&(-~]+)'`;

interface Source {
  readonly text: string;
  readonly indent: string;
  readonly keys: KeyReader;
}

/**
 * Scans a block. Returns null if it has entries that only the parser can read. `before` is an
 * earlier block of the same zone.
 */
export function readSteerBlock(
  text: string,
  keys: KeyReader,
  before?: SteerBlock,
): SteerBlock | null {
  if (before?.text === text) return before;

  const indent = findIndent(text);
  const source = { text, indent, keys };
  const isComparable = before !== undefined && findIndent(before.text) === indent;
  return (isComparable ? scanEdit(source, before) : null) ?? scanWholeBlock(source);
}

/** Returns the offset of the first entry that only the parser can read. The block must have one. */
export function findFirstUnscannableEntry(text: string, keys: KeyReader): number {
  let end = new RegExp(BLANK_LINES).exec(text)![0].length;
  scanEntries({ text, indent: findIndent(text), keys }, 0, text.length, (entry) => {
    end = entry.end;
  });
  return end;
}

function findIndent(text: string): string {
  return /^ +(?=[^ #\n])/m.exec(text)?.[0] ?? "";
}

/**
 * Visits the entries in [from, to) until `visit` returns true. Returns false at text that is not a
 * simple entry.
 */
function scanEntries(
  { text, indent, keys }: Source,
  from: number,
  to: number,
  visit: (entry: SteerEntry) => unknown,
): boolean {
  const blankLines = new RegExp(BLANK_LINES, "y");
  // The further lines of a value are indented more than its key, or are list items at the key's
  // indentation.
  const continuation = `(?:${BLANK_LINES}${indent}(?: +[^ #\\n]|- ).*\\n)*`;
  // Matches one entry and the blank lines after it. Groups 1 to 3 are the forms of the key, and
  // group 4 is the text after the colon.
  const pattern = new RegExp(`${indent}(?:${KEY}):((?: .*)?\\n${continuation})${BLANK_LINES}`, "y");

  blankLines.lastIndex = from;
  blankLines.test(text);

  let [rawValue, value] = ["", ""];
  for (let offset = blankLines.lastIndex; offset < to; offset = pattern.lastIndex) {
    pattern.lastIndex = offset;
    const match = pattern.exec(text);
    if (match === null) return false;

    // An entry with the same text as the previous one reuses its `value`. Comments are removed only
    // from a value without quotes, since `#` may be inside them.
    if (match[4] !== rawValue) {
      rawValue = match[4]!;
      value = (/["']/.test(rawValue) ? rawValue : rawValue.replace(/ +#.*/g, "")).trimEnd();
      // Other parts of the text may depend on an anchor.
      if (value.includes("&")) return false;
    }

    const key = match[1] ?? match[2] ?? match[3]!;
    const owner = keys.ownerOf(key);
    const hasWarning = owner !== null && keys.hasWarning(key, owner);
    if (visit({ at: offset, end: pattern.lastIndex, owner, hasWarning, value }) === true) break;
  }
  return true;
}

function scanWholeBlock(source: Source): SteerBlock | null {
  const { text } = source;
  const kept: SteerEntry[] = [];
  const valueCopies = new Map<string, string>();
  const duplicateOwners = new Set<string>();
  let isScannable = true;

  // The first function adds the pairs of owner and value. The second gives the value of an owner
  // that is added twice. An entry is kept if its value is new, or if its key has a finding.
  const values = packEntries<string>(
    (add) => {
      isScannable = scanEntries(source, 0, text.length, (entry) => {
        const { owner, hasWarning, value } = entry;
        const known = valueCopies.get(value);
        if (known === undefined) valueCopies.set(value, copyString(value));
        if (known === undefined || owner === null || hasWarning) kept.push(entry);
        if (owner !== null) add(owner, known ?? valueCopies.get(value)!);
      });
    },
    (_earlier, _later, owner) => {
      duplicateOwners.add(owner);
      return SEVERAL;
    },
  );
  if (!isScannable) return null;

  // A second pass keeps all entries of the owners that occur more than once.
  if (duplicateOwners.size > 0) {
    scanEntries(source, 0, text.length, (entry) => {
      if (duplicateOwners.has(entry.owner!)) kept.push(entry);
    });
  }
  return completeBlock(source, values, kept);
}

/**
 * Copies a string. A slice would keep the whole text of the block alive, which is replaced with
 * each edit.
 */
function copyString(text: string): string {
  return Buffer.from(text, "latin1").toString("latin1");
}

/** Builds the block, and adds to `entries` an example of each value that has none (B1). */
function completeBlock(
  source: Source,
  values: PackedMap<string>,
  entries: SteerEntry[],
): SteerBlock {
  // An entry can stand for its value only if it is the one entry of a valid owner.
  const isExampleOfValue = ({ owner, value }: SteerEntry): boolean =>
    owner !== null && lookUp(values, owner) === value;

  const missing = new Set(valuesOf(values));
  missing.delete(SEVERAL);
  for (const entry of entries) {
    if (missing.has(entry.value) && isExampleOfValue(entry)) missing.delete(entry.value);
  }

  if (missing.size > 0) {
    scanEntries(source, 0, source.text.length, (entry) => {
      if (!missing.has(entry.value) || !isExampleOfValue(entry)) return false;
      missing.delete(entry.value);
      entries.push(entry);
      return missing.size === 0;
    });
  }

  const kept = [...new Map(entries.map((entry) => [entry.at, entry])).values()]
    .sort((a, b) => a.at - b.at)
    .map((entry) => {
      return {
        ...entry,
        owner: entry.owner && copyString(entry.owner),
        value: copyString(entry.value),
      };
    });
  return { text: source.text, values, kept };
}

/**
 * Updates `before` by scanning only the edited entries. Returns null if the whole block has to be
 * scanned.
 */
function scanEdit(source: Source, before: SteerBlock): SteerBlock | null {
  const old = { ...source, text: before.text };
  const [from, to] = findEditedSpan(before.text, source.text, source.indent);
  const growth = source.text.length - before.text.length;
  if (to - from + Math.max(0, growth) > EDIT_SIZE_MAX) return null;

  const [removed, added]: [SteerEntry[], SteerEntry[]] = [[], []];
  const isScannable =
    scanEntries(old, from, to, (entry) => removed.push(entry)) &&
    scanEntries(source, from, to + growth, (entry) => added.push(entry));
  if (!isScannable) return null;

  // The new value of each edited owner; undefined removes it. An edit that involves an owner with
  // several entries is left to the full scan.
  const changes = new Map<string, string | undefined>();
  for (const { owner } of removed) {
    if (owner === null) continue;
    if (lookUp(before.values, owner) === SEVERAL) return null;
    changes.set(owner, undefined);
  }

  const kept = shiftEntries(before.kept, from, to, growth);
  const seen = new Set(kept.map(({ value }) => value));
  for (const entry of added) {
    const { owner, hasWarning, value } = entry;
    if (owner === null || hasWarning || !seen.has(value)) kept.push(entry);
    seen.add(value);
    if (owner === null) continue;
    const existingValue = changes.has(owner) ? changes.get(owner) : lookUp(before.values, owner);
    if (existingValue !== undefined) return null;
    changes.set(owner, copyString(value));
  }

  return completeBlock(source, withEntries(before.values, changes), kept);
}

function shiftEntries(
  entries: readonly SteerEntry[],
  from: number,
  to: number,
  growth: number,
): SteerEntry[] {
  return entries.flatMap((entry) => {
    if (entry.at < to) return entry.at < from ? entry : [];
    return { ...entry, at: entry.at + growth, end: entry.end + growth };
  });
}

/** Returns the range of whole entries in the old text outside of which the two texts are equal. */
function findEditedSpan(old: string, text: string, indent: string): readonly [number, number] {
  const [prefixSize, suffixSize] = findCommonEnds(
    old.length,
    text.length,
    (oldAt, newAt, size) => old.slice(oldAt, oldAt + size) === text.slice(newAt, newAt + size),
  );
  const beginsEntry = (at: number): boolean =>
    old.startsWith(indent, at) && /[\w"']/.test(old[at + indent.length] ?? "");

  // The first character of the key must be in the common prefix. Otherwise the edit may have made
  // the line a continuation of the previous entry.
  let from = Math.max(0, prefixSize - indent.length);
  do from = from < 2 ? 0 : old.lastIndexOf("\n", from - 2) + 1;
  while (from > 0 && !beginsEntry(from));

  let to = old.length - suffixSize;
  do to = old.indexOf("\n", to) + 1 || old.length;
  while (to < old.length && !beginsEntry(to));
  return [from, to];
}
