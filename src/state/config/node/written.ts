// SPDX-License-Identifier: Apache-2.0
/**
 * Section `node` as it is written, whatever errors the file has. Commands and starts need it to find the
 * state folder, which has the last good configuration.
 *
 * The parser reads it, so JSON, flow style and anchors mean what they mean to the loader. Only in a text
 * with a syntax error is the section searched for, and what is found is given to the parser too.
 */
import { dirname, resolve } from "node:path";
import { type Document, isMap, isNode, isSeq } from "yaml";
import { textOf } from "../../../base/common/text.ts";
import type { PlaceOf } from "../../../steering/resource/place.ts";
import { suggest } from "../../../steering/resource/suggest.ts";
import { PARSED_SIZE_MAX, readConfig } from "../read-text.ts";
import { fileFields, nodeFields } from "../schema.ts";
import { parseConfig } from "../steer-cut.ts";
import { parseText } from "../yaml-tree.ts";
import { nodeSection, STATE_DEFAULT } from "./section.ts";

export type Options = Readonly<Record<string, unknown>>;

export interface WrittenNode {
  readonly options: Options;
  /** False if some options may be missing. */
  readonly isWhole: boolean;
  /** Of the whole file. A file with a syntax error has no lines and columns. */
  readonly placeOf: PlaceOf;
}

/** The state folder that a configuration names; null if the file cannot be read. */
export function stateFolderOf(file: string): string | null {
  try {
    return resolve(dirname(file), stateOption(file, readConfig(file)));
  } catch {
    // The loader reports why.
    return null;
  }
}

export function stateOption(file: string, octets: Uint8Array): string {
  const state = meant(writtenNode(file, octets).options, "state", nodeFields.shape);
  return typeof state === "string" ? state : STATE_DEFAULT;
}

export function writtenNode(file: string, octets: Uint8Array): WrittenNode {
  const { value, placeOf } = parseConfig(file, octets);
  const whole = mappingOf(value);
  if (whole !== null) {
    const options = mappingOf(meant(whole, "node", fileFields.shape)) ?? {};
    return { options, isWhole: "node" in whole, placeOf };
  }
  const text = textOf(octets);
  const section = /^node:\s*\{/m.test(text)
    ? searchSection(text)
    : nodeSection(text) || searchSection(text);
  const node = mappingOf(soundMapping(file, section)?.["node"]);
  if (node !== null) return { options: node, isWhole: true, placeOf };
  const parts = partsOf(section).map((part) => soundMapping(file, part));
  const state = recoveredState(text) ?? recoveredState(section);
  return {
    options: Object.assign(state === null ? {} : { state }, ...parts),
    isWhole: false,
    placeOf,
  };
}

/** The value of `key`, or of the unknown key for which the loader would suggest it. */
function meant(mapping: Options, key: string, fields: object): unknown {
  const known = Object.keys(fields);
  const written = Object.keys(mapping).find((one) => suggest(one, known) === key);
  return mapping[key in mapping ? key : (written ?? key)];
}

/** Null also for an alias whose anchor is outside the text. */
function soundMapping(file: string, text: string): Options | null {
  const { value, lacksAnchor } = parseConfig(file, new TextEncoder().encode(text));
  return lacksAnchor ? null : mappingOf(value);
}

/** The section where its key does not begin a line or is quoted, as in JSON; "" if there is none. */
function searchSection(text: string): string {
  const key = /(?:^|[\s{,])(["']?)node\1\s*:/.exec(text);
  if (key === null) return "";
  const rest = text.slice(key.index + key[0].length);
  if (rest.trimStart().startsWith("{")) {
    // As the first item of a list it ends at its own brace. Before a colon it is read as a key.
    const list = recover(`[${rest}`)?.contents;
    const item = isSeq(list) ? list.items[0] : undefined;
    const key = isMap(item) ? item.items[0]?.key : undefined;
    const end = (isMap(key) ? key : item)?.range?.[1];
    return `{ node: ${`[${rest}`.slice(1, end)} }`;
  }
  const indent = / *$/.exec(text.slice(Math.max(0, key.index - 64), key.index + 1))![0];
  return nodeSection(`node:${rest.replaceAll(`\n${indent}`, "\n")}`);
}

/** The library goes on after a syntax error, and its tree has all that the error did not touch. */
function recoveredState(text: string): string | null {
  const document = recover(text);
  const node = document?.get("node", true);
  try {
    const state = isNode(node) ? mappingOf(node.toJS(document!))?.["state"] : null;
    return typeof state === "string" ? state : null;
  } catch {
    // An alias has no anchor, or expands too far.
    return null;
  }
}

function recover(text: string): Document.Parsed | null {
  try {
    return parseText(text.slice(0, PARSED_SIZE_MAX));
  } catch {
    // Nested so deeply that the stack is exhausted.
    return null;
  }
}

/** The options of a block mapping as texts of their own, so that an error spoils one alone. */
function partsOf(section: string): readonly string[] {
  if (!section.startsWith("node:")) return [];
  const lines = section.split("\n").slice(1);
  const first = lines.find((line) => /^[ \t]+[^\s#]/.test(line)) ?? "";
  const indent = /^[ \t]*/.exec(first)![0];
  const parts: string[] = [];
  for (const line of lines) {
    const isKey = line.startsWith(indent) && /^[^\s#-]/.test(line.slice(indent.length));
    if (isKey) parts.push(line);
    else if (parts.length > 0) parts.push(`${parts.pop()}\n${line}`);
  }
  return parts;
}

function mappingOf(value: unknown): Options | null {
  return typeof value === "object" && value !== null && !Array.isArray(value)
    ? (value as Options)
    : null;
}
