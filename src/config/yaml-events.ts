// SPDX-License-Identifier: Apache-2.0
/**
 * Reads a correct YAML text from the events of js-yaml.
 *
 * The syntax tree of the package `yaml` takes five times as long, and hundreds of megabytes for a large
 * configuration. But it goes on after an error and explains it. So a text with any fault is declined here,
 * and yaml.ts reads it again. So are rarities such as YAML 1.1, and tags other than `!!str`.
 *
 * Invariant
 *   same-as-tree  Values, places and the number of nodes are those that the syntax tree gives. Tests compare
 *       the two.
 */
import {
  COLLECTION_STYLE,
  EVENT_ID,
  type Event,
  getScalarValue,
  type MappingEvent,
  parseEvents,
  SCALAR_STYLE,
  type ScalarEvent,
  type SequenceEvent,
  YAMLException,
} from "js-yaml";
import type { PlaceOf } from "../resource/place.ts";
import { keySlip } from "../resource/slips.ts";
import { NOWHERE, Outline } from "./yaml-outline.ts";
import { MERGE_KEY } from "./yaml-places.ts";

interface Limits {
  readonly nodesMax: number;
  readonly depthMax: number;
}

interface Read {
  readonly value: unknown;
  readonly placeOf: PlaceOf;
  readonly nodes: number;
}

/** Null if the text is declined. */
export function readEvents(file: string, written: string, limits: Limits): Read | null {
  try {
    const { text, events } = parseLeniently(written);
    const reader = new EventReader(text, events, limits);
    const value = reader.readDocument();
    return { value, placeOf: reader.outline.createPlaceOf(file, text), nodes: reader.nodes };
  } catch (error) {
    if (error === DECLINED || error instanceof YAMLException) return null;
    throw error;
  }
}

const DECLINED = new Error("left to the syntax tree");

/** The beginning of a line that has only the bracket which closes an outermost `[` or `{`. */
const BEFORE_LAST_BRACKET = /\n(?= *[\]}](?: +#.*| *)\r?(?:\n|$)(?!\s*[,\]}]))/g;

/**
 * People put a closing bracket below its key, as in JSON. `yaml` accepts that, but the standard and js-yaml
 * want it indented. One more space on such a line moves no value, unless the line is part of a `|` or `>`.
 */
function parseLeniently(written: string): { text: string; events: Event[] } {
  try {
    return { text: written, events: parseEvents(written, {}) };
  } catch (error) {
    const text = written.replace(BEFORE_LAST_BRACKET, "\n ");
    if (text.length === written.length) throw error;

    const events = parseEvents(text, {});
    for (const event of events) {
      if (event.type !== EVENT_ID.SCALAR) continue;
      if (/\n *[\]}]/.test(text.slice(event.valueStart - 1, event.valueEnd))) throw error;
    }
    return { text, events };
  }
}

type NodeEvent = ScalarEvent | SequenceEvent | MappingEvent;
type Mapping = Record<string, unknown>;

interface Anchor {
  readonly value: unknown;
  /** In the outline. */
  readonly entry: number;
  readonly nodes: number;
  /** Levels below the anchored node. */
  readonly height: number;
}

/** YAML 1.2 §7.4.2 allows 1024 characters up to the colon, and js-yaml does not check that. */
const KEY_SIZE_MAX = 1000;

/** The libraries differ on directives, on an indented `---`, and on an empty line after an escaped line end. */
const DISPUTED = /^%(?!YAML 1\.2\r?$)|^[ \t]+---\s|\\\r?\n[ \t]*\r?\n/m;

class EventReader {
  readonly outline = new Outline();
  nodes = 0;

  readonly #text: string;
  readonly #events: readonly Event[];
  readonly #limits: Limits;
  /** Null while the anchored node is being read. */
  readonly #anchors = new Map<string, Anchor | null>();
  #next = 0;
  /** The greatest depth within the innermost anchored node. */
  #deepest = 0;

  constructor(text: string, events: readonly Event[], limits: Limits) {
    this.#text = text;
    this.#events = events;
    this.#limits = limits;
  }

  readDocument(): unknown {
    const start = this.#events[this.#next++];
    if (start?.type !== EVENT_ID.DOCUMENT) throw DECLINED;
    if (DISPUTED.test(this.#text)) throw DECLINED;

    const value = this.#readNode(null, NOWHERE, 0);
    const isOnlyDocument = this.#next + 1 === this.#events.length;
    if (!isOnlyDocument || typeof value !== "object") throw DECLINED;
    return value;
  }

  #readNode(key: string | null, keyAt: number, depth: number): unknown {
    const event = this.#events[this.#next++]!;
    if (event.type === EVENT_ID.DOCUMENT || event.type === EVENT_ID.POP) throw DECLINED;
    const { anchorStart, anchorEnd } = event;
    const name = anchorStart === NOWHERE ? null : this.#text.slice(anchorStart, anchorEnd);
    if (name?.endsWith(":")) throw DECLINED;

    if (event.type === EVENT_ID.ALIAS) {
      const anchor = this.#anchors.get(name!);
      if (!anchor) throw DECLINED;
      this.#count(1 + anchor.nodes, depth + 1 + anchor.height);
      this.outline.close(this.outline.open(key, keyAt, anchorStart - 1, anchor.entry));
      return copyValue(anchor.value);
    }

    const entry = this.outline.open(key, keyAt, this.#findPlace(event, keyAt));
    const value =
      name === null ? this.#readValue(event, depth) : this.#readAnchored(event, depth, name, entry);
    this.outline.close(entry);
    return value;
  }

  #readAnchored(event: NodeEvent, depth: number, name: string, entry: number): unknown {
    if (/[[{]/.test(this.#text.charAt(event.anchorEnd))) throw DECLINED;
    const [nodesBefore, deepestBefore] = [this.nodes, this.#deepest];
    this.#anchors.set(name, null);
    this.#deepest = depth;

    const value = this.#readValue(event, depth);
    const anchor = { value, entry, nodes: this.nodes - nodesBefore, height: this.#deepest - depth };
    // An anchor of the same name within the node is the later one.
    this.#anchors.set(name, this.#anchors.get(name) ?? anchor);
    this.#deepest = Math.max(this.#deepest, deepestBefore);
    return value;
  }

  #count(nodes: number, depth: number): void {
    this.nodes += nodes;
    this.#deepest = Math.max(this.#deepest, depth);
    if (this.nodes > this.#limits.nodesMax || depth > this.#limits.depthMax) throw DECLINED;
  }

  #readValue(event: NodeEvent, depth: number): unknown {
    this.#count(1, depth);
    const tag = event.tagStart === NOWHERE ? null : this.#text.slice(event.tagStart, event.tagEnd);

    if (event.type === EVENT_ID.SCALAR) {
      if (tag !== null && (tag !== "!!str" || isEmpty(event))) throw DECLINED;
      const text = getScalarValue(this.#text, event);
      return event.style === SCALAR_STYLE.PLAIN && tag === null ? resolveScalar(text) : text;
    }

    if (tag !== null) throw DECLINED;
    if (event.type === EVENT_ID.MAPPING) return this.#readMapping(event, depth);

    const list: unknown[] = [];
    while (!this.#takeEnd()) list.push(this.#readNode(null, NOWHERE, depth + 1));
    return list;
  }

  #readMapping({ style, start }: MappingEvent, depth: number): Mapping {
    const mapping: Mapping = Object.create(null);
    let merged: unknown[] | undefined;

    while (!this.#takeEnd()) {
      const event = this.#events[this.#next++]!;
      if (event.type !== EVENT_ID.SCALAR) throw DECLINED;
      const key = this.#readKey(event);
      const keyAt = this.#findPlace(event, NOWHERE);
      if (style === COLLECTION_STYLE.BLOCK && keyAt !== start) this.#expectLineStart(keyAt);
      const value = this.#readNode(key, keyAt, depth + 1);

      if (key === MERGE_KEY) merged = (merged ?? []).concat(value);
      else if (key in mapping) throw DECLINED;
      else mapping[key] = value;
    }

    // Own keys win over merged ones, and earlier merged mappings over later ones.
    for (const source of merged ?? []) {
      if (typeof source !== "object" || source === null || Array.isArray(source)) throw DECLINED;
      for (const key in source) if (!(key in mapping)) mapping[key] = (source as Mapping)[key];
    }
    return mapping;
  }

  #readKey(event: ScalarEvent): string {
    if (event.anchorStart !== NOWHERE || event.tagStart !== NOWHERE) throw DECLINED;
    if (event.style === SCALAR_STYLE.LITERAL_BLOCK || event.style === SCALAR_STYLE.FOLDED_BLOCK)
      throw DECLINED;
    if (event.valueEnd - event.valueStart > KEY_SIZE_MAX) throw DECLINED;
    const isPlain = event.style === SCALAR_STYLE.PLAIN;

    // A key without a colon is usually a slip, such as the 11 in `{ latitude: 50,11 }`.
    let colonAt = isPlain ? event.valueEnd : event.valueEnd + 1;
    while (this.#text[colonAt] === " ") colonAt += 1;
    if (this.#text[colonAt] !== ":") throw DECLINED;

    const key = getScalarValue(this.#text, event);
    if (isPlain && keySlip(key, false) !== null) throw DECLINED;
    return key;
  }

  /** js-yaml lets the next key follow a list on its line, as in `- {}key:`. */
  #expectLineStart(keyAt: number): void {
    let at = keyAt - 1;
    while (this.#text[at] === " ") at -= 1;
    if (this.#text[at] !== "\n") throw DECLINED;
  }

  #takeEnd(): boolean {
    const isEnd = this.#events[this.#next]!.type === EVENT_ID.POP;
    if (isEnd) this.#next += 1;
    return isEnd;
  }

  /** Where people look for a value: at itself, but at its key if it begins on a later line. */
  #findPlace(event: NodeEvent, keyAt: number): number {
    if (event.type !== EVENT_ID.SCALAR) {
      return event.style === COLLECTION_STYLE.BLOCK && keyAt !== NOWHERE ? keyAt : event.start;
    }

    if (isEmpty(event)) {
      if (keyAt === NOWHERE) throw DECLINED;
      return keyAt;
    }

    const { style, valueStart } = event;
    if (style === SCALAR_STYLE.PLAIN) return valueStart;
    const isQuoted = style === SCALAR_STYLE.SINGLE_QUOTED || style === SCALAR_STYLE.DOUBLE_QUOTED;
    return isQuoted ? valueStart - 1 : this.#findBlockHeader(event);
  }

  /** The `|` or `>`. The libraries disagree on blocks with a stated indent, or with a line of spaces. */
  #findBlockHeader({ valueStart, valueEnd }: ScalarEvent): number {
    const lineAt = this.#text.lastIndexOf("\n", valueStart - 2) + 1;
    const column = this.#text.slice(lineAt, valueStart).search(/[|>][-+]?(?: +#| *\r?\n)/);
    const lines = this.#text.slice(valueStart, valueEnd);
    if (column < 0 || /^[ \t]+$/m.test(lines) || lines.trim() === "") throw DECLINED;
    return lineAt + column;
  }
}

const isEmpty = ({ valueStart }: ScalarEvent): boolean => valueStart === NOWHERE;

/** Callers may change a value, so each alias gets one of its own. */
function copyValue(value: unknown): unknown {
  if (typeof value !== "object" || value === null) return value;
  if (Array.isArray(value)) return value.map(copyValue);

  const copy: Mapping = Object.create(null);
  for (const key in value) copy[key] = copyValue((value as Mapping)[key]);
  return copy;
}

const WORDS = new Map<string, unknown>([
  ...["", "~", "null", "Null", "NULL"].map((text) => [text, null] as const),
  ...["true", "True", "TRUE"].map((text) => [text, true] as const),
  ...["false", "False", "FALSE"].map((text) => [text, false] as const),
  ...[".nan", ".NaN", ".NAN"].map((text) => [text, Number.NaN] as const),
]);
const NUMBER = /^(?:[-+]?(?:\.\d+|\d+(?:\.\d*)?)(?:[eE][-+]?\d+)?|0o[0-7]+|0x[\da-fA-F]+)$/;
const INFINITY = /^[-+]?\.(?:inf|Inf|INF)$/;

/** The core schema (YAML 1.2 §10.3.2). */
function resolveScalar(text: string): unknown {
  if (NUMBER.test(text)) return Number(text);
  if (INFINITY.test(text)) return text.startsWith("-") ? -Infinity : Infinity;
  return WORDS.has(text) ? WORDS.get(text) : text;
}
