// SPDX-License-Identifier: Apache-2.0
/**
 * $GENERATE: one line that produces many records, as in BIND.
 *
 * Each step writes the text of one record and passes it to the scanner, instead of building the
 * record directly. So the result is the same as if the operator had written the lines out. The
 * first step that fails ends the directive, since the others would fail in the same way.
 *
 * `$` is the iterator. `\$` and BIND's older `$$` are a dollar sign. `${offset,width,base}` is the
 * iterator plus offset, padded with zeros to `width`, in base d, o, x or X, or as reversed nibbles
 * (n, N), where the width includes the dots. Quotes around the data are removed, because BIND
 * requires them for data of several fields. Unlike BIND, we also accept such data without quotes.
 */
import { tokenText } from "../protocol/fields.ts";
import {
  createTokeniser,
  Entry,
  nextEntry,
  restartTokeniser,
  TOKEN_QUOTED,
  type Tokeniser,
} from "../protocol/tokens.ts";
import { takeLast } from "./fault-list.ts";
import { scanRecord } from "./record.ts";
import {
  addFault,
  estimateSizeWith,
  GENERATE_STEPS_MAX,
  type ScanState,
  stopTooLarge,
} from "./state.ts";
import { RECORD_WORDS } from "./value.ts";

/** A wider number fits no name. */
const WIDTH_MAX = 255;

export interface Range {
  readonly first: number;
  readonly last: number;
  readonly step: number;
}

/** `first-last` or `first-last/step`; null if it is none. */
export function parseRange(text: string): Range | null {
  const match = /^(\d{1,10})-(\d{1,10})(?:\/(\d{1,10}))?$/.exec(text);
  if (match === null) return null;
  const range = {
    first: Number(match[1]),
    last: Number(match[2]),
    step: match[3] === undefined ? 1 : Number(match[3]),
  };
  if (range.last > 0x7fff_ffff || range.step > 0x7fff_ffff) return null;
  return range.first <= range.last && range.step >= 1 ? range : null;
}

/**
 * Formats a number as in ip6.arpa: hexadecimal digits in reverse order, separated by dots. It is
 * padded to `width` characters, dots included: 0x1a is `a.1`, and with width 7 `a.1.0.0`.
 */
function formatNibbles(value: number, width: number, upper: boolean): string {
  let text = "";
  let remaining = value;
  let room = width;
  do {
    const digit = (remaining % 16).toString(16);
    text += upper ? digit.toUpperCase() : digit;
    remaining = Math.floor(remaining / 16);
    room -= 1;
    if (room > 0 || remaining > 0) {
      text += ".";
      room -= 1;
    }
  } while (remaining > 0 || room > 0);
  return text;
}

function numberText(value: number, width: number, base: string): string {
  switch (base) {
    case "o":
      return value.toString(8).padStart(width, "0");
    case "x":
      return value.toString(16).padStart(width, "0");
    case "X":
      return value.toString(16).toUpperCase().padStart(width, "0");
    case "n":
      return formatNibbles(value, width, false);
    case "N":
      return formatNibbles(value, width, true);
    default:
      return String(value).padStart(width, "0");
  }
}

/**
 * Substitutes the iterator into a template. Returns null if a modifier is malformed or gives a
 * negative value.
 */
export function expandTemplate(template: string, iterator: number): string | null {
  if (!template.includes("$")) return template;

  let text = "";
  for (let i = 0; i < template.length; i += 1) {
    const char = template[i]!;
    if (char === "\\") {
      text += char + (template[i + 1] ?? "");
      i += 1;
      continue;
    }
    if (char !== "$") {
      text += char;
      continue;
    }
    if (template[i + 1] === "$") {
      text += "\\$";
      i += 1;
      continue;
    }
    if (template[i + 1] !== "{") {
      text += String(iterator);
      continue;
    }

    const close = template.indexOf("}", i);
    const modifier = close < 0 ? "" : template.slice(i + 2, close);
    const match = /^([+-]?\d{1,10})(?:,(\d{1,3})(?:,([doxXnN]))?)?$/.exec(modifier);
    if (match === null) return null;

    const value = iterator + Number(match[1]);
    const width = Number(match[2] ?? 0);
    if (value < 0 || width > WIDTH_MAX) return null;
    text += numberText(value, width, match[3] ?? "d");
    i = close;
  }
  return text;
}

/** Executes the $GENERATE whose tokens the tokeniser holds. */
export function runGenerateDirective(state: ScanState, tokeniser: Tokeniser): void {
  const { list } = tokeniser;
  // The words are `$GENERATE`, the range, the owner, optional TTL and class, the type and the data.
  // The number passed to `addFault` is the word at which the fault is shown.
  const words: string[] = [];
  for (let i = 0; i < list.count; i += 1) words.push(tokenText(list, i));

  const range = parseRange(words[1] ?? "");
  if (range === null) {
    addFault(
      state,
      tokeniser,
      "ZONE_GENERATE",
      1,
      "not a range of the form first-last or first-last/step",
    );
    return;
  }
  if (words.length < 5) {
    addFault(state, tokeniser, "ZONE_GENERATE", words.length, "owner, type or data is missing");
    return;
  }
  if (list.flags[2]! & TOKEN_QUOTED) {
    addFault(state, tokeniser, "ZONE_GENERATE", 2, "the owner is in quotes");
    return;
  }

  const steps = Math.floor((range.last - range.first) / range.step) + 1;
  if (steps > GENERATE_STEPS_MAX) {
    addFault(
      state,
      tokeniser,
      "ZONE_GENERATE",
      1,
      `${steps} steps, but the maximum is ${GENERATE_STEPS_MAX}`,
    );
    return;
  }
  // Fail at once if the records would exceed the zone's size limit.
  if (estimateSizeWith(state, steps) > state.sizeMax) {
    stopTooLarge(state, tokeniser);
    return;
  }

  generateRecords(state, tokeniser, words, { ...range, steps });
}

function generateRecords(
  state: ScanState,
  tokeniser: Tokeniser,
  words: readonly string[],
  range: Range & { readonly steps: number },
): void {
  const recordTokeniser = createTokeniser();
  for (let value = range.first; value <= range.last && !state.stopped; value += range.step) {
    const parts = words.slice(2).map((word) => expandTemplate(word, value));
    const badPart = parts.indexOf(null);
    if (badPart >= 0) {
      addFault(
        state,
        tokeniser,
        "ZONE_GENERATE",
        badPart + 2,
        // biome-ignore lint/suspicious/noTemplateCurlyInString: the syntax of $GENERATE
        "the modifier is not of the form ${offset,width,base}",
      );
      return;
    }

    const text = parts.join(" ");
    const errorsBefore = state.errorCount;
    if (scanGeneratedRecord(state, recordTokeniser, tokeniser.startLine, text)) {
      if (value === range.first && !mayGenerateRest(state, tokeniser, range.steps - 1)) return;
      continue;
    }

    // The record's fault points into generated text. Replace it with one at the directive that
    // quotes that text.
    const cause =
      state.errorCount > errorsBefore ? takeLast(state)!.detail : "this is not exactly one record";
    addFault(state, tokeniser, "ZONE_GENERATE", 0, `at ${value}, "${text}": ${cause}`);
    return;
  }
}

/**
 * Stops the scan if `count` more records like the last one exceed the zone's size limit. They are
 * no shorter than it, because the iterator only rises.
 */
function mayGenerateRest(state: ScanState, tokeniser: Tokeniser, count: number): boolean {
  const dataSize = state.sink.at - state.sink.start;
  const restSize = count * (dataSize + RECORD_WORDS * 4);
  if (estimateSizeWith(state, 0) + state.skippedSize + restSize > state.sizeMax) {
    stopTooLarge(state, tokeniser);
    return false;
  }

  if (state.options.isSample) state.skippedSize += restSize;
  return !state.options.isSample;
}

/**
 * Scans the text of one generated record as if it were at `line`. Returns false unless the text is
 * exactly one valid record.
 */
function scanGeneratedRecord(
  state: ScanState,
  tokeniser: Tokeniser,
  line: number,
  text: string,
): boolean {
  const octets = new TextEncoder().encode(text);
  restartTokeniser(tokeniser, line);
  // `true` means that no more text follows.
  if (nextEntry(tokeniser, octets, octets.length, true) !== Entry.READY) return false;
  if (tokeniser.at !== octets.length || tokeniser.list.count === 0) return false;
  return scanRecord(state, tokeniser, line);
}
