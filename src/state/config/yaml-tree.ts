// SPDX-License-Identifier: Apache-2.0
/**
 * The slow YAML parser: lists the nodes of any YAML text from the syntax tree of the package
 * `yaml`, and explains syntax errors. A "slip" is a common typo that gets a clearer message than
 * the library's.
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
  type YAMLError,
  type YAMLMap,
} from "yaml";
import { type Fault, fault, type Place } from "../../base/common/faults.ts";
import { redactParserMessage } from "../../steering/resource/secrets.ts";
import {
  findCommaSlip,
  findMisspeltKey,
  findSlip,
  type Slip,
} from "../../steering/resource/slips.ts";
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
export function parseYamlByTree(file: string, text: string): Parsed {
  const list = new NodeList(file, text);
  let document: Document.Parsed;
  try {
    document = parseYamlDocument(text);
    if (document.errors.length === 0 && document.contents !== null)
      addNode(list, document.contents, null, NOWHERE);
  } catch (error) {
    // The library descends by recursion, so text that is nested too deeply exhausts the stack.
    const detail = error instanceof RangeError ? "too deeply nested" : `${error}`;
    return refuseText(file, [fault("CONFIG_TOO_LARGE", { file, line: 0, column: 0 }, detail)]);
  }

  const { faults, openBrackets } = collectSyntaxFaults(document, text, (at) =>
    list.outline.locate(at),
  );
  // The text after a syntax error is not read as it was meant, so its faults would mislead.
  if (document.errors.length > 0) return { ...refuseText(file, faults), openBrackets };
  return convertNodes(list, faults);
}

export function parseYamlDocument(text: string): Document.Parsed {
  return parseDocument(text, {
    prettyErrors: false,
    // The library compares every key with every other; yaml-values.ts finds duplicates in linear time.
    uniqueKeys: false,
    merge: true,
  });
}

/** This many characters of a line with an error are searched for its cause. */
const LINE_SIZE_MAX = 1000;
/** The library gives this error the code of any wrong indentation, so only its text identifies it. */
const OPEN_BRACKET = /must be sufficiently indented and end with/;

/** Converts the library's errors and warnings to faults, without repetitions. */
function collectSyntaxFaults(
  document: Document.Parsed,
  text: string,
  placeAt: (offset: number) => Place,
): { faults: Fault[]; openBrackets: ReadonlySet<Fault> } {
  const faults: Fault[] = [];
  const openBrackets = new Set<Fault>();
  const linesWithSlip = new Set<number>();
  const reported = new Set<string>();
  let hasStrayToken = false;

  for (const error of [...document.errors, ...document.warnings]) {
    if (faults.length >= FAULTS_MAX) break;

    // Nested brackets that are not closed give the same error at the same place.
    const errorId = `${error.pos[0]} ${error.message}`;
    if (reported.has(errorId)) continue;
    reported.add(errorId);

    // After one mistake every further token may be unexpected. Only the first is reported.
    const isStrayToken =
      error.code === "UNEXPECTED_TOKEN" && error.message.includes("in YAML stream");
    if (isStrayToken && hasStrayToken) continue;
    hasStrayToken ||= isStrayToken;

    // A recognised typo replaces the library's messages for its line.
    const lineStart = error.pos[0] - placeAt(error.pos[0]).column + 1;
    if (linesWithSlip.has(lineStart)) continue;
    const slip = findSlipInLine(text, lineStart);
    if (slip !== null) {
      linesWithSlip.add(lineStart);
      faults.push(fault("CONFIG_YAML", placeAt(lineStart + slip.at), slip.text));
      continue;
    }

    const finding = errorToFault(error, placeAt(error.pos[0]));
    faults.push(finding);
    if (OPEN_BRACKET.test(error.message)) openBrackets.add(finding);
  }
  return { faults, openBrackets };
}

function findSlipInLine(text: string, lineStart: number): Slip | null {
  return findSlip(/^.*/.exec(text.slice(lineStart, lineStart + LINE_SIZE_MAX))![0]);
}

function errorToFault({ code, message }: YAMLError, place: Place): Fault {
  // The library catches some stack overflows itself, and reports them as errors.
  if (message.includes("call stack")) return fault("CONFIG_TOO_LARGE", place, "too deeply nested");
  if (code !== "MULTIPLE_DOCS") return fault("CONFIG_YAML", place, redactParserMessage(message));

  const detail = "a second document begins here, but a configuration may have only one";
  return fault("CONFIG_YAML", place, detail);
}

/**
 * Adds a node and its descendants to the list. `key` and `keyAt` are its key and that key's offset;
 * null and NOWHERE if it is not in a mapping.
 */
function addNode(list: NodeList, node: unknown, key: string | null, keyAt: number): void {
  const isBlock = (isMap(node) || isSeq(node)) && node.flow !== true;
  const isEmpty = node === null || (isScalar(node) && node.value === null && !node.source);
  // Findings about a block or an empty value are reported at its key.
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

/** Replaces an unusable key in the outline, so that no path leads to it. */
const NO_KEY = "\0";

function addPairs(list: NodeList, map: YAMLMap): void {
  const addFlaw = (kind: "badKey" | "slip", at: number, detail: string): void =>
    list.outline.close(list.open(NO_KEY, at, at, { kind, detail }));

  for (const [i, pair] of map.items.entries()) {
    if (!isPair(pair)) continue;
    const key = readKeyText(pair);
    const keyAt = startOf(pair.key);
    const slip = key === null ? null : findKeySlip(map, i, key);

    if (key === null) addFlaw("badKey", keyAt, "a key must be plain text");
    else if (slip !== null) addFlaw("slip", keyAt + slip.at, slip.text);
    else addNode(list, pair.value, key, keyAt);
  }
}

/**
 * Returns the typo that has made a key of text that was not meant as one, or null. A quoted key is
 * always deliberate.
 */
function findKeySlip({ items, flow }: YAMLMap, index: number, key: string): Slip | null {
  const pair = items[index]!;
  if (!isScalar(pair.key) || pair.key.type !== "PLAIN") return null;

  // In `{ latitude: 50,11 }` the comma makes 11 a key without a value. The previous value helps to
  // recognise such a typo.
  const hasNoValue = flow === true && pair.value === null;
  const previousValue = hasNoValue ? items[index - 1]?.value : null;
  const text = isScalar(previousValue) ? findCommaSlip(previousValue.source ?? "", key) : null;
  return text === null ? findMisspeltKey(key, hasNoValue) : { at: 0, text };
}

/**
 * Returns the key as it is written: `0x10` and `1.50` are ids, not numbers. Returns null if the key
 * is not a scalar.
 */
function readKeyText(pair: Pair): string | null {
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
