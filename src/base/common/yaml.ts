// SPDX-License-Identifier: Apache-2.0
/**
 * The one parser of YAML, js-yaml. The package `yaml` only writes and edits, since it takes twice
 * the time and memory (docs/internals/decisions/0018-libraries-and-own-parsers.md).
 */
import {
  constructFromEvents,
  EVENT_ID,
  type Event,
  FAILSAFE_SCHEMA,
  mergeTag,
  parseEvents,
  SCALAR_STYLE,
  YAMLException,
} from "js-yaml";

/** The first error of a text. Lines and columns count from 1. */
export interface YamlError {
  /** `bracket` may be an unclosed one, and then the place is that of the next entry. */
  readonly kind: "bracket" | "depth" | "other";
  /** It may quote one word of the text: a tag, or the name of an anchor. */
  readonly reason: string;
  readonly line: number;
  readonly column: number;
}

export interface YamlEvents {
  /** The text that the offsets of the events refer to. Its lines are those of the original. */
  readonly text: string;
  readonly events: Event[];
}

/** Matches before a closing bracket that is alone on its line. */
const BRACKET_LINE = String.raw`(?=[ \t]*[\]}](?:[ \t]+#.*|[ \t]*)\r?(?:\n|$))`;

/**
 * Parses a text. People put a closing bracket below its key, as in JSON, and most parsers accept
 * that. The standard and js-yaml want it indented, so such lines get one more space.
 */
export function parseYamlEvents(original: string): YamlEvents | YamlError {
  const strict = parseStrictly(original);
  if (!("kind" in strict) || strict.kind !== "bracket") return strict;

  const indented = original.replace(new RegExp(`\n${BRACKET_LINE}`, "g"), "\n ");
  if (indented === original) return strict;

  const parsed = parseStrictly(indented);
  if ("kind" in parsed) {
    const line = original.split("\n", parsed.line).at(-1)!;
    return { ...parsed, column: Math.min(parsed.column, line.length + 1) };
  }
  const text = restoreBlockScalars(parsed);
  return text === indented ? parsed : parseStrictly(text);
}

/** Takes the added spaces out of the values that begin with `|` or `>`, where they would be data. */
function restoreBlockScalars({ text, events }: YamlEvents): string {
  const added = new RegExp(`\n ${BRACKET_LINE}`, "g");
  let restored = "";
  let from = 0;
  for (const event of events) {
    if (event.type !== EVENT_ID.SCALAR) continue;
    const { style, valueStart, valueEnd } = event;
    if (style !== SCALAR_STYLE.LITERAL_BLOCK && style !== SCALAR_STYLE.FOLDED_BLOCK) continue;

    const value = text.slice(valueStart - 1, valueEnd).replace(added, "\n");
    restored += text.slice(from, valueStart - 1) + value;
    from = valueEnd;
  }
  return restored + text.slice(from);
}

function parseStrictly(text: string): YamlEvents | YamlError {
  // js-yaml takes a tab between brackets for indentation. The events hold only offsets, so the values
  // keep their tabs.
  const spaced = text.includes("\t")
    ? text.replace(/(?<=\S) *\t[ \t]*/g, (run) => " ".repeat(run.length))
    : text;
  try {
    return { text, events: parseEvents(spaced, {}) };
  } catch (error) {
    return explainException(error, text);
  }
}

function explainException(error: unknown, text: string): YamlError {
  if (!(error instanceof YAMLException)) throw error;

  const before = text.slice(0, error.mark?.position ?? 0);
  const place = { line: countLines(before), column: before.length - before.lastIndexOf("\n") };
  if (error.reason.startsWith("nesting exceeded"))
    return { kind: "depth", reason: "too deeply nested", ...place };
  if (error.reason === "deficient indentation") {
    const reason =
      "a bracket or quote is not closed before this line, or the line needs more indent";
    return { kind: "bracket", reason, ...place };
  }
  const isTwice = error.reason === "duplicated mapping key";
  return { kind: "other", reason: isTwice ? "a key appears twice" : error.reason, ...place };
}

function countLines(text: string): number {
  let count = 1;
  for (let at = text.indexOf("\n"); at >= 0; at = text.indexOf("\n", at + 1)) count += 1;
  return count;
}

/**
 * The most values of a text, with aliases expanded. A text of 4 MiB without aliases has fewer.
 */
const VALUES_MAX = 5_000_000;
const STRINGS = FAILSAFE_SCHEMA.withTags(mergeTag);

/**
 * Returns the documents of another program's file. Every scalar stays a string, since `010` and
 * `no` can be DNS names, and `1e5` a digest. With `lastKeyWins` a key may appear twice.
 */
export function readYamlStrings(
  original: string,
  { lastKeyWins = false } = {},
): unknown[] | YamlError {
  const parsed = parseYamlEvents(original);
  if ("kind" in parsed) return parsed;

  try {
    const documents = constructFromEvents(parsed.events, {
      source: parsed.text,
      schema: STRINGS,
      json: lastKeyWins,
      maxTotalMergeKeys: VALUES_MAX / 10,
    });
    if (!original.includes("*") || hasFewValues(documents)) return documents;
    return { kind: "other", reason: "its aliases expand too far", line: 1, column: 1 };
  } catch (error) {
    return explainException(error, parsed.text);
  }
}

/** The library shares the value of an alias, so a short text can keep its reader busy for ever. */
function hasFewValues(root: object): boolean {
  const waiting = [root];
  let count = 0;
  while (waiting.length > 0 && count <= VALUES_MAX) {
    for (const value of Object.values(waiting.pop()!)) {
      count += 1;
      if (typeof value === "object" && value !== null) waiting.push(value);
    }
  }
  return count <= VALUES_MAX;
}
