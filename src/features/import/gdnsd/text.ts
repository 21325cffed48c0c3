// SPDX-License-Identifier: Apache-2.0
/**
 * Parses the text of gdnsd's configuration into values with their places: hashes, arrays and texts
 * (gdnsd.config(5), "Low-level syntax"). Included files are inserted. `convert.ts` interprets
 * the keys.
 *
 * A value of the wrong type cannot be converted, and gdnsd would not start with it either. So the
 * functions that expect one of the three types throw an ImportError, which names the line.
 */
import { globSync } from "node:fs";
import { ImportError, type Place, type ReadText } from "../draft.ts";
import { folderOf, isFolder, listIncludedFiles, readIncluded } from "../includes.ts";

export interface Text {
  readonly kind: "text";
  readonly at: Place;
  readonly text: string;
}

export interface List {
  readonly kind: "array";
  readonly at: Place;
  readonly items: readonly Value[];
}

/** The entries are in the order of the text. */
export interface Hash {
  readonly kind: "hash";
  readonly at: Place;
  readonly entries: ReadonlyMap<string, Value>;
}

export type Value = Text | List | Hash;

/** The limit on nesting. The deepest level with a meaning is a city of a map. */
const DEPTH_MAX = 64;

/** Returns `value` if it is a hash. `what` names it in the error message. */
export function expectHash(value: Value, what: string): Hash {
  if (value.kind === "hash") return value;
  throw new ImportError(value.at, `${what} must be a hash: write ${what} => { … }`);
}

export function expectText(value: Value, what: string): string {
  if (value.kind === "text") return value.text;
  throw new ImportError(value.at, `${what} must be a single value, not ${describeKind(value)}`);
}

/** The texts of an array. A single value is an array of one. */
export function expectTexts(value: Value, what: string): readonly string[] {
  const items = value.kind === "array" ? value.items : [value];
  return items.map((item) => expectText(item, what));
}

/** Reads `true` or `false`. A missing value is false. */
export function expectFlag(value: Value | undefined, what: string): boolean {
  const text = value === undefined ? "false" : expectText(value, what).toLowerCase();
  if (text === "true" || text === "false") return text === "true";
  throw new ImportError(value!.at, `${what} must be true or false, not ${JSON.stringify(text)}`);
}

/** An integer from `least` to `most`; `otherwise` where there is no value. */
export function expectInteger(
  value: Value | undefined,
  what: string,
  [least, most]: readonly [number, number],
  otherwise: number,
): number {
  if (value === undefined) return otherwise;
  const text = expectText(value, what);
  const number = /^\d{1,10}$/.test(text) ? Number(text) : Number.NaN;
  if (number >= least && number <= most) return number;
  const range = `an integer from ${least} to ${most}`;
  throw new ImportError(value.at, `${what} must be ${range}, not ${JSON.stringify(text)}`);
}

const describeKind = ({ kind }: Value): string => (kind === "array" ? "an array" : `a ${kind}`);

export const emptyHash = (at: Place): Hash => ({ kind: "hash", at, entries: new Map() });

/** Reads and parses a configuration file, which is a hash without braces. Throws an ImportError. */
export function readGdnsdConfig(file: string, read: ReadText): Hash {
  const from = { file, line: 0 };
  return parseGdnsdConfig(file, readIncluded(file, read, 0, from), read);
}

/** Parses the text of a configuration file that has already been read. */
export function parseGdnsdConfig(file: string, text: string, read: ReadText): Hash {
  const value = parseFile({ file, text, read, depth: 0 });
  if (value.kind === "hash") return value;
  throw new ImportError(value.at, "the file must hold keys with values, not an array");
}

interface Source {
  readonly file: string;
  readonly text: string;
  readonly read: ReadText;
  /** How deeply the file is included. */
  readonly depth: number;
}

interface Token {
  /** `mark` is punctuation. The text of an `include` is its path. */
  readonly kind: "mark" | "text" | "include" | "end";
  readonly text: string;
  readonly line: number;
}

/** The position in a file, with one token of lookahead. */
interface Cursor {
  readonly source: Source;
  readonly pattern: RegExp;
  /** The offset in the text after `token`. */
  at: number;
  line: number;
  token: Token;
}

/**
 * A quoted text. The pattern never backtracks: a quote that is not closed costs one pass, however
 * long the text.
 */
const QUOTED = String.raw`"([^"\\]*(?:\\[\s\S][^"\\]*)*)"`;
/** A character that needs neither quotes nor an escape. */
const LETTER = String.raw`[^\s\]\[}{;#,"=\\]`;
/** A text without quotes: such characters and backslash escapes. */
const PLAIN = String.raw`((?:\\[\s\S]|${LETTER})${LETTER}*(?:\\[\s\S]${LETTER}*)*)`;
/**
 * The alternatives are: white space or a comment, `$include{path}`, punctuation, a quoted text, and
 * a plain text that does not begin with `$`.
 */
const TOKENS = new RegExp(
  String.raw`(\s+|[#;][^\n]*)|\$include\{\s*(?:${QUOTED}|${PLAIN})\s*\}|(=>|[\]\[}{,=])|${QUOTED}|(?!\$)${PLAIN}`,
  "y",
);

function parseFile(source: Source): Value {
  const none: Token = { kind: "end", text: "", line: 1 };
  const cursor: Cursor = { source, pattern: new RegExp(TOKENS), at: 0, line: 1, token: none };
  advance(cursor);

  const at = placeOf(cursor);
  const isArray = isMark(cursor, "[");
  // A file is an array, or a hash without braces (null). 0 is the depth of nesting.
  const value = isArray ? parseValue(cursor, 0) : parseHash(cursor, null, at, 0);
  if (cursor.token.kind === "end") return value;
  throw new ImportError(placeOf(cursor), `${describeToken(cursor.token)} is not expected here`);
}

const placeOf = ({ source, token }: Cursor): Place => ({ file: source.file, line: token.line });
const isMark = ({ token }: Cursor, text: string): boolean =>
  token.kind === "mark" && token.text === text;
const describeToken = ({ kind, text }: Token): string =>
  kind === "end" ? "the end of the file" : kind === "include" ? "$include" : JSON.stringify(text);

/**
 * Reads the next token into `cursor.token`. The loop repeats only to skip white space and comments.
 */
function advance(cursor: Cursor): void {
  const { source, pattern } = cursor;
  for (;;) {
    const { at, line } = cursor;
    if (at >= source.text.length) {
      cursor.token = { kind: "end", text: "", line };
      return;
    }

    pattern.lastIndex = at;
    const match = pattern.exec(source.text);
    if (match === null)
      throw new ImportError({ file: source.file, line }, describeSyntaxError(source.text, at));
    const [whole, space, quotedPath, plainPath, mark, quoted, plain] = match;
    cursor.at = pattern.lastIndex;
    cursor.line += countNewlines(whole);
    if (space !== undefined) continue;

    const path = quotedPath ?? plainPath;
    if (mark !== undefined) cursor.token = { kind: "mark", text: mark, line };
    else if (path !== undefined)
      cursor.token = { kind: "include", text: decodeEscapes(path), line };
    else cursor.token = { kind: "text", text: decodeEscapes(quoted ?? plain!), line };
    return;
  }
}

function countNewlines(text: string): number {
  let count = 0;
  for (let offset = text.indexOf("\n"); offset >= 0; offset = text.indexOf("\n", offset + 1))
    count += 1;
  return count;
}

function describeSyntaxError(text: string, offset: number): string {
  if (text[offset] === '"') return "a quote is not closed";
  if (text.startsWith("$include", offset)) return "$include needs a path in braces: $include{file}";
  if (text[offset] === "$") return "a value that begins with $ must be in quotes";
  return `${JSON.stringify(text.slice(offset, offset + 1))} is not expected here`;
}

/**
 * Decodes escapes. `\` and three digits are an octet, and several octets may form one UTF-8
 * character. `\` before any other character means that character.
 */
function decodeEscapes(text: string): string {
  if (!text.includes("\\")) return text;
  return text.replace(/((?:\\\d{3})+)|\\([\s\S])/g, (_, octets?: string, char?: string) =>
    octets === undefined
      ? char!
      : new TextDecoder().decode(Uint8Array.from(octets.slice(1).split("\\"), Number)),
  );
}

/** Keys and values up to `}`, or to the end of the file if `close` is null. */
function parseHash(cursor: Cursor, close: "}" | null, at: Place, depth: number): Hash {
  if (depth > DEPTH_MAX) throw new ImportError(at, `more than ${DEPTH_MAX} nested hashes`);

  const entries = new Map<string, Value>();
  const addEntry = (key: string, value: Value, from: Place): void => {
    if (entries.has(key)) throw new ImportError(from, `${JSON.stringify(key)} appears twice`);
    entries.set(key, value);
  };

  while (cursor.token.kind !== "end" && !isMark(cursor, "}")) {
    const { kind, text } = cursor.token;
    const from = placeOf(cursor);
    if (kind === "mark") throw new ImportError(from, `expected a key, not ${JSON.stringify(text)}`);

    advance(cursor);
    if (kind === "include") {
      for (const [key, value] of includeEntries(cursor.source, text, from))
        addEntry(key, value, from);
    } else {
      if (!isMark(cursor, "=>") && !isMark(cursor, "=")) {
        throw new ImportError(from, `${JSON.stringify(text)} needs => and a value`);
      }
      advance(cursor);
      addEntry(text, parseValue(cursor, depth), from);
    }
    if (isMark(cursor, ",")) advance(cursor);
  }

  if (close === null) return { kind: "hash", at, entries };
  if (!isMark(cursor, close)) throw new ImportError(at, "{ is not closed");
  advance(cursor);
  return { kind: "hash", at, entries };
}

/**
 * Parses a text, an include, a hash or an array. `depth` counts the enclosing hashes and arrays.
 */
function parseValue(cursor: Cursor, depth: number): Value {
  const { kind, text } = cursor.token;
  const at = placeOf(cursor);
  if (kind === "end") throw new ImportError(at, "the file ends where a value is expected");

  advance(cursor);
  if (kind === "text") return { kind: "text", at, text };
  if (kind === "include") return includeValue(cursor.source, text, at);
  if (text === "{") return parseHash(cursor, "}", at, depth + 1);
  if (text !== "[") throw new ImportError(at, `expected a value, not ${JSON.stringify(text)}`);

  if (depth > DEPTH_MAX) throw new ImportError(at, `more than ${DEPTH_MAX} nested arrays`);
  const items: Value[] = [];
  while (!isMark(cursor, "]")) {
    if (cursor.token.kind === "end") throw new ImportError(at, "[ is not closed");
    items.push(parseValue(cursor, depth + 1));
    if (isMark(cursor, ",")) advance(cursor);
  }

  advance(cursor);
  return { kind: "array", at, items };
}

function parseIncludedFile({ read, depth }: Source, file: string, from: Place): Value {
  const text = readIncluded(file, read, depth + 1, from);
  return parseFile({ file, text, read, depth: depth + 1 });
}

/** Parses an `$include` in place of a value. It must name exactly one file. */
function includeValue(source: Source, path: string, from: Place): Value {
  const files = listIncludedFiles(path, folderOf(source.file));
  const [file] = files;
  if (file !== undefined && files.length === 1 && !isFolder(file))
    return parseIncludedFile(source, file, from);
  throw new ImportError(from, `$include{${path}} must name one file here, not ${files.length}`);
}

/** Parses an `$include` in place of a key, and returns the entries of all its files. */
function includeEntries(
  source: Source,
  path: string,
  from: Place,
): readonly (readonly [string, Value])[] {
  const matches = listIncludedFiles(path, folderOf(source.file));
  if (matches.length === 0) throw new ImportError(from, `$include{${path}} finds no file`);
  const files = matches.flatMap((match) =>
    isFolder(match) ? globSync(`${match}/*`).sort() : [match],
  );
  return files.flatMap((file) => [
    ...expectHash(parseIncludedFile(source, file, from), `the content of ${file}`).entries,
  ]);
}
