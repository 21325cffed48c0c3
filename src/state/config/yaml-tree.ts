// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the nodes of any YAML text from the syntax tree of the package `yaml`, and explains errors of syntax.
 *
 * The tree is slow and large, so it is built only for a text that yaml-events.ts declines.
 */
import {
  type Document,
  isAlias,
  isMap,
  isNode,
  isPair,
  isScalar,
  isSeq,
  type Pair,
  parseDocument,
  type YAMLMap,
} from "yaml";
import { type Fault, fault, type Place } from "../../base/common/faults.ts";
import { shownMessage } from "../../steering/resource/secrets.ts";
import { commaSlip, keySlip, type Slip, slipIn } from "../../steering/resource/slips.ts";
import { MERGE_KEY, NOWHERE } from "./yaml-outline.ts";
import {
  type Content,
  convertNodes,
  FAULTS_MAX,
  LIST,
  MAPPING,
  NodeList,
  type Parsed,
  refuseText,
  type Scalar,
} from "./yaml-values.ts";

/** Reads any text, and finds all its faults. */
export function readTree(file: string, text: string): Parsed {
  const list = new NodeList(file, text);
  let document: Document.Parsed;
  try {
    document = parseText(text);
    if (document.errors.length === 0 && document.contents !== null)
      addNode(list, document.contents, null, NOWHERE);
  } catch (error) {
    // The library descends by recursion, so text that is nested too deeply exhausts the stack.
    const detail = error instanceof RangeError ? "too deeply nested" : `${error}`;
    return refuseText(file, [fault("CONFIG_TOO_LARGE", { file, line: 0, column: 0 }, detail)]);
  }

  const { faults, openBrackets } = documentFaults(document, text, (at) => list.outline.locate(at));
  // The text after a syntax error is not read as it was meant, so its faults would mislead.
  if (document.errors.length > 0) return { ...refuseText(file, faults), openBrackets };
  return convertNodes(list, faults);
}

export function parseText(text: string): Document.Parsed {
  return parseDocument(text, {
    prettyErrors: false,
    // The library compares every key with every other; yaml-values.ts finds duplicates in linear time.
    uniqueKeys: false,
    merge: true,
  });
}

/** Of a line with an error so much is searched for its cause. Characters. */
const LINE_SIZE_MAX = 1000;
/** The library gives this error the code of any wrong indentation, so only its text identifies it. */
const OPEN_BRACKET = /must be sufficiently indented and end with/;

/** What the library found. Of its echoes of one slip (every further token is unexpected) the first. */
function documentFaults(
  document: Document.Parsed,
  text: string,
  placeAt: (offset: number) => Place,
): { faults: Fault[]; openBrackets: ReadonlySet<Fault> } {
  const found: Fault[] = [];
  const openBrackets = new Set<Fault>();
  const slips = new Set<number>();
  const reported = new Set<string>();
  let isLost = false;
  for (const e of [...document.errors, ...document.warnings]) {
    if (found.length >= FAULTS_MAX) break;
    // Brackets in brackets end at the same place.
    const placed = `${e.pos[0]} ${e.message}`;
    if (reported.has(placed)) continue;
    reported.add(placed);
    const isEcho = e.code === "UNEXPECTED_TOKEN" && e.message.includes("in YAML stream");
    if (isEcho && isLost) continue;
    isLost ||= isEcho;
    const line = e.pos[0] - placeAt(e.pos[0]).column + 1;
    const slip = slips.has(line)
      ? null
      : slipIn(/^.*/.exec(text.slice(line, line + LINE_SIZE_MAX))![0]);
    if (slip !== null) {
      slips.add(line);
      found.push(fault("CONFIG_YAML", placeAt(line + slip.at), slip.text));
    }
    if (slips.has(line)) continue;
    // The library catches some of its own exhaustion of the stack.
    const isDeep = e.message.includes("call stack");
    const key = isDeep ? "CONFIG_TOO_LARGE" : "CONFIG_YAML";
    const isSecond = e.code === "MULTIPLE_DOCS";
    const words = isSecond
      ? "a second document begins here, but a configuration may have only one"
      : shownMessage(e.message);
    const finding = fault(key, placeAt(e.pos[0]), isDeep ? "too deeply nested" : words);
    found.push(finding);
    if (OPEN_BRACKET.test(e.message)) openBrackets.add(finding);
  }
  return { faults: found, openBrackets };
}

function addNode(list: NodeList, node: unknown, key: string | null, keyAt: number): void {
  const isBlock = (isMap(node) || isSeq(node)) && node.flow !== true;
  const isEmpty = node === null || (isScalar(node) && node.value === null && !node.source);
  const isAtKey = key !== null && (isBlock || isEmpty);

  const entry = list.open(key, keyAt, isAtKey ? keyAt : startOf(node), readContent(node));
  if (isAtKey) list.starts.set(entry, startOf(node));
  if (isNode(node) && node.anchor !== undefined) list.anchors.set(entry, node.anchor);

  if (isSeq(node)) for (const item of node.items) addNode(list, item, null, NOWHERE);
  if (isMap(node)) addPairs(list, node);
  list.outline.close(entry);
}

function readContent(node: unknown): Content {
  if (node === null) return { kind: "absent" };
  if (isAlias(node)) return { kind: "alias", name: node.source };
  if (isSeq(node)) return LIST;
  if (isMap(node)) return MAPPING;

  const value = isScalar(node) ? node.value : null;
  if (typeof value === "bigint") return Number(value);
  if (value === null || ["string", "number", "boolean"].includes(typeof value))
    return value as Scalar;
  // Dates and binaries come from explicit tags or from %YAML 1.1.
  return { kind: "badValue", detail: "only text, numbers, true, false and null are allowed" };
}

/** Stands in the outline for a key that cannot be used, so that no path leads to it. */
const NO_KEY = "\0";

function addPairs(list: NodeList, map: YAMLMap): void {
  const addFlaw = (kind: "badKey" | "slip", at: number, detail: string): void =>
    list.outline.close(list.open(NO_KEY, at, at, { kind, detail }));

  for (const [i, pair] of map.items.entries()) {
    if (!isPair(pair)) continue;
    const key = keyOf(pair);
    const keyAt = startOf(pair.key);
    const slip = key === null ? null : slipOf(map, i, key);

    if (key === null) addFlaw("badKey", keyAt, "a key must be plain text");
    else if (slip !== null) addFlaw("slip", keyAt + slip.at, slip.text);
    else addNode(list, pair.value, key, keyAt);
  }
}

/** A key that only a slip has made one: in quotes it was meant. */
function slipOf({ items, flow }: YAMLMap, index: number, key: string): Slip | null {
  const pair = items[index]!;
  if (!isScalar(pair.key) || pair.key.type !== "PLAIN") return null;
  const isAlone = flow === true && pair.value === null;
  const before = isAlone ? items[index - 1]?.value : null;
  const text = isScalar(before) ? commaSlip(before.source ?? "", key) : null;
  return text === null ? keySlip(key, isAlone) : { at: 0, text };
}

/** The key's text as written: `0x10` and `1.50` are ids, not numbers. Null if it is no scalar. */
function keyOf(pair: Pair): string | null {
  if (!isScalar(pair.key)) return null;
  const { value, source } = pair.key;
  // With merge keys on, the library makes the key `<<` a symbol.
  if (typeof value === "symbol") return MERGE_KEY;
  if (typeof value === "string") return value;
  return source ?? String(value);
}

/** Offset of a node; 0 if it has none. */
function startOf(node: unknown): number {
  const range = (node as { range?: readonly number[] | null } | null)?.range;
  return range?.[0] ?? 0;
}
