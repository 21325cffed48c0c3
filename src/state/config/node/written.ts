// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the raw options of section `node`, even from a configuration file with errors. Commands and
 * a starting server need them to find the state folder, which has the last good configuration.
 *
 * The whole file is parsed first, so JSON, flow style and anchors mean the same as in the loader.
 * After a syntax error, the section is cut out of the text and parsed alone. If that fails too,
 * each option is parsed alone.
 */
import { dirname, resolve } from "node:path";
import { textOf } from "../../../base/common/text.ts";
import type { PlaceOf } from "../../../steering/resource/place.ts";
import { suggest } from "../../../steering/resource/suggest.ts";
import { readConfig } from "../read-text.ts";
import { fileFields, nodeFields } from "../schema.ts";
import { parseConfig } from "../steer-cut.ts";
import { extractNodeSection, STATE_DEFAULT } from "./section.ts";

export type Options = Readonly<Record<string, unknown>>;

export interface WrittenNode {
  readonly options: Options;
  /** False if some options may be missing. */
  readonly isWhole: boolean;
  /**
   * Finds positions in the whole file. It returns no lines and columns for a file with a syntax
   * error.
   */
  readonly placeOf: PlaceOf;
}

/** Returns the state folder that a configuration names, or null if the file cannot be read. */
export function readStateFolder(file: string): string | null {
  try {
    return resolve(
      dirname(file),
      readStateOption(file, readConfig(file, { acceptsUnfinished: true })),
    );
  } catch {
    // The loader reports why.
    return null;
  }
}

/** Returns `node.state` as it is written, or its default. */
export function readStateOption(file: string, octets: Uint8Array): string {
  const state = getAllowingTypo(readWrittenNode(file, octets).options, "state", nodeFields.shape);
  return typeof state === "string" ? state : STATE_DEFAULT;
}

export function readWrittenNode(file: string, octets: Uint8Array): WrittenNode {
  const { value, placeOf } = parseConfig(file, octets);
  const root = asMapping(value);
  if (root !== null) {
    const options = asMapping(getAllowingTypo(root, "node", fileFields.shape)) ?? {};
    return { options, isWhole: "node" in root, placeOf };
  }

  // The file has a syntax error. Try the section alone.
  const text = textOf(octets);
  // `extractNodeSection` needs a block whose key begins a line. `searchNodeSection` finds the other
  // forms, such as `node: { … }`.
  const section = /^node:\s*\{/m.test(text)
    ? searchNodeSection(text)
    : extractNodeSection(text) || searchNodeSection(text);
  const node = asMapping(parseMapping(file, section)?.["node"]);
  if (node !== null) return { options: node, isWhole: true, placeOf };

  // The error is in the section itself. Keep the options that can be parsed alone.
  const parts = splitIntoOptions(section).map((part) => parseMapping(file, part));
  const state = recoverStateOption(section, text);
  return {
    options: Object.assign(state === null ? {} : { state }, ...parts),
    isWhole: false,
    placeOf,
  };
}

/**
 * Returns the value of `key`. If it is absent, returns that of a misspelt key for which the loader
 * would suggest `key`.
 */
function getAllowingTypo(mapping: Options, key: string, fields: object): unknown {
  const known = Object.keys(fields);
  const misspelt = Object.keys(mapping).find((candidate) => suggest(candidate, known) === key);
  return mapping[key in mapping ? key : (misspelt ?? key)];
}

/**
 * Parses a text as a mapping. Returns null after an error, or if an alias has its anchor outside
 * the text.
 */
function parseMapping(file: string, text: string): Options | null {
  const { value, lacksAnchor } = parseConfig(file, new TextEncoder().encode(text));
  return lacksAnchor ? null : asMapping(value);
}

/**
 * Cuts out section `node` where its key is quoted or does not begin a line, as in JSON. Returns ""
 * if there is none.
 */
function searchNodeSection(text: string): string {
  const key = /(?:^|[\s{,])(["']?)node\1\s*:/.exec(text);
  if (key === null) return "";

  const rest = text.slice(key.index + key[0].length);
  if (rest.trimStart().startsWith("{")) return `{ node: ${cutFlowMapping(rest)} }`;

  // The section is a block. Remove the indent of its key from all lines, so that it looks like a
  // top-level section.
  const indent = / *$/.exec(text.slice(Math.max(0, key.index - 64), key.index + 1))![0];
  return extractNodeSection(`node:${rest.replaceAll(`\n${indent}`, "\n")}`);
}

/** Far more than any section `node` needs. Characters. */
const SECTION_SIZE_MAX = 64 * 1024;
/** Quoted text and comments, whose braces do not count, or a brace, or a top-level key. */
const FLOW_TOKEN = /"(?:[^"\\\n]|\\.)*"|'[^'\n]*'|(?<=\s)#.*|[{}]|\n(?=\w+:)/g;

/** Returns the text up to the brace that closes its first one, or else up to the next section. */
function cutFlowMapping(text: string): string {
  let depth = 0;
  for (const { 0: token, index } of text.slice(0, SECTION_SIZE_MAX).matchAll(FLOW_TOKEN)) {
    if (token === "{") depth += 1;
    else if (token === "}") depth -= 1;
    if (token === "\n" || (token === "}" && depth === 0)) return text.slice(0, index + 1);
  }
  return text.slice(0, SECTION_SIZE_MAX);
}

/** A scalar on one line, in a block or in braces. */
const SCALAR = String.raw`[ \t]+("(?:[^"\\\n]|\\.)*"|'[^\n]*?'(?!')|[^\n,}]+)`;

/** Finds `state` in a section with a syntax error. The anchor of an alias may be anywhere in `text`. */
function recoverStateOption(section: string, text: string): string | null {
  const code = section.replace(/^\s*#.*/gm, "").replaceAll('"state":', "state: ");
  const written = new RegExp(`[\\s{,]state:${SCALAR}`).exec(code)?.[1] ?? "";
  const anchor = /^\*([\w-]+)/.exec(written)?.[1];
  const scalar = anchor ? new RegExp(`&${anchor}${SCALAR}`).exec(text)?.[1] : written;
  const state = parseMapping("", `state: ${scalar ?? ""}`)?.["state"];
  return typeof state === "string" ? state : null;
}

/**
 * Splits a block mapping into one text for each option, so that an error spoils only that option.
 */
function splitIntoOptions(section: string): readonly string[] {
  if (!section.startsWith("node:")) return [];

  const lines = section.split("\n").slice(1);
  const firstOption = lines.find((line) => /^[ \t]+[^\s#]/.test(line)) ?? "";
  const indent = /^[ \t]*/.exec(firstOption)![0];

  const parts: string[] = [];
  for (const line of lines) {
    // A line starts an option if it has exactly this indent. Any other line continues the option
    // before it.
    const isKey = line.startsWith(indent) && /^[^\s#-]/.test(line.slice(indent.length));
    if (isKey) parts.push(line);
    else if (parts.length > 0) parts.push(`${parts.pop()}\n${line}`);
  }
  return parts;
}

function asMapping(value: unknown): Options | null {
  return typeof value === "object" && value !== null && !Array.isArray(value)
    ? (value as Options)
    : null;
}
