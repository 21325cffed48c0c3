// SPDX-License-Identifier: Apache-2.0
/**
 * The fast YAML parser: lists the nodes of a valid YAML text from the events of js-yaml.
 * yaml-values.ts converts that list to plain data.
 *
 * The syntax tree of the package `yaml` takes several times as long, and hundreds of megabytes for
 * a large configuration. But that package continues after an error and explains it. So this file
 * declines a text with any fault, and yaml-tree.ts parses it again. It also declines rare YAML,
 * such as version 1.1 and tags other than `!!str`.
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
import { findMisspeltKey } from "../../steering/resource/slips.ts";
import { NOWHERE } from "./yaml-outline.ts";
import {
  type Content,
  convertNodes,
  LIST,
  MAPPING,
  NodeList,
  type Parsed,
  type Scalar,
} from "./yaml-values.ts";

/** Parses a text, or returns null if it is declined. */
export function parseYamlByEvents(file: string, text: string): Parsed | null {
  const list = listNodes(file, text);
  const parsed = list && convertNodes(list);
  return parsed?.faults.length === 0 && typeof parsed.value === "object" ? parsed : null;
}

/**
 * This is a separate function, so that the events can be garbage-collected before the values are
 * built.
 */
function listNodes(file: string, original: string): NodeList | null {
  try {
    const { text, events } = parseLeniently(original);
    return new EventReader(file, text, events).readDocument();
  } catch (error) {
    if (error === DECLINED || error instanceof YAMLException) return null;
    throw error;
  }
}

/** Thrown to abandon the text and leave it to yaml-tree.ts. */
const DECLINED = new Error("left to the syntax tree");

/** The beginning of a line that has only the bracket which closes an outermost `[` or `{`. */
const BEFORE_LAST_BRACKET = /\n(?= *[\]}](?: +#.*| *)\r?(?:\n|$)(?!\s*[,\]}]))/g;

/**
 * People put a closing bracket below its key, as in JSON. `yaml` accepts that, but the standard and js-yaml
 * want it indented. One more space on such a line moves no value, unless the line is part of a `|` or `>`.
 */
function parseLeniently(original: string): { text: string; events: Event[] } {
  try {
    return { text: original, events: parseEvents(original, {}) };
  } catch (error) {
    const text = original.replace(BEFORE_LAST_BRACKET, "\n ");
    if (text.length === original.length) throw error;

    const events = parseEvents(text, {});
    // Give up if a scalar has a line that begins with a bracket, since the added space may have
    // changed it.
    for (const event of events) {
      if (event.type !== EVENT_ID.SCALAR) continue;
      if (/\n *[\]}]/.test(text.slice(event.valueStart - 1, event.valueEnd))) throw error;
    }
    return { text, events };
  }
}

type NodeEvent = ScalarEvent | SequenceEvent | MappingEvent;

/** YAML 1.2 §7.4.2 allows 1024 characters up to the colon, and js-yaml does not check that. */
const KEY_SIZE_MAX = 1000;

/**
 * The two libraries disagree on directives, on an indented `---`, and on an empty line after an
 * escaped line end.
 */
const DISPUTED_SYNTAX = /^%(?!YAML 1\.2\r?$)|^[ \t]+---\s|\\\r?\n[ \t]*\r?\n/m;

class EventReader {
  readonly #list: NodeList;
  readonly #text: string;
  readonly #events: readonly Event[];
  #next = 0;

  constructor(file: string, text: string, events: readonly Event[]) {
    // Most nodes are values in mappings, and so take at least two events.
    this.#list = new NodeList(file, text, 1 + (events.length >> 1));
    this.#text = text;
    this.#events = events;
  }

  readDocument(): NodeList {
    const start = this.#events[this.#next++];
    if (start?.type !== EVENT_ID.DOCUMENT) throw DECLINED;
    if (DISPUTED_SYNTAX.test(this.#text)) throw DECLINED;

    this.#readNode(null, NOWHERE);
    // Only the event that ends the document may be left.
    const isOnlyDocument = this.#next + 1 === this.#events.length;
    if (!isOnlyDocument) throw DECLINED;
    return this.#list;
  }

  /**
   * Adds the next node with all its children. `key` and `keyAt` are its key and that key's offset,
   * if it is in a mapping.
   */
  #readNode(key: string | null, keyAt: number): void {
    const list = this.#list;
    const event = this.#events[this.#next++]!;
    if (event.type === EVENT_ID.DOCUMENT || event.type === EVENT_ID.POP) throw DECLINED;
    const { anchorStart, anchorEnd } = event;
    const anchor = anchorStart === NOWHERE ? null : this.#text.slice(anchorStart, anchorEnd);
    if (anchor?.endsWith(":")) throw DECLINED;

    if (event.type === EVENT_ID.ALIAS) {
      // The place of an alias is its `*`, one character before the name.
      list.outline.close(list.open(key, keyAt, anchorStart - 1, { kind: "alias", name: anchor! }));
      return;
    }

    const entry = list.open(key, keyAt, this.#findPlace(event, keyAt), this.#readContent(event));
    if (anchor !== null) {
      // Decline a bracket directly after the name of an anchor.
      if (/[[{]/.test(this.#text.charAt(anchorEnd))) throw DECLINED;
      list.anchors.set(entry, anchor);
    }

    if (event.type === EVENT_ID.MAPPING) this.#readPairs(event);
    if (event.type === EVENT_ID.SEQUENCE) while (!this.#takeEnd()) this.#readNode(null, NOWHERE);
    list.outline.close(entry);
  }

  #readContent(event: NodeEvent): Content {
    const tag = event.tagStart === NOWHERE ? null : this.#text.slice(event.tagStart, event.tagEnd);
    if (event.type !== EVENT_ID.SCALAR) {
      if (tag !== null) throw DECLINED;
      return event.type === EVENT_ID.MAPPING ? MAPPING : LIST;
    }

    if (tag !== null && (tag !== "!!str" || isEmpty(event))) throw DECLINED;
    const text = getScalarValue(this.#text, event);
    return event.style === SCALAR_STYLE.PLAIN && tag === null ? resolveScalar(text) : text;
  }

  #readPairs({ style, start }: MappingEvent): void {
    while (!this.#takeEnd()) {
      const event = this.#events[this.#next++]!;
      if (event.type !== EVENT_ID.SCALAR) throw DECLINED;
      const key = this.#readKey(event);
      const keyAt = this.#findPlace(event, NOWHERE);
      if (style === COLLECTION_STYLE.BLOCK && keyAt !== start) this.#expectLineStart(keyAt);
      this.#readNode(key, keyAt);
    }
  }

  #readKey(event: ScalarEvent): string {
    if (event.anchorStart !== NOWHERE || event.tagStart !== NOWHERE) throw DECLINED;
    if (event.style === SCALAR_STYLE.LITERAL_BLOCK || event.style === SCALAR_STYLE.FOLDED_BLOCK)
      throw DECLINED;
    if (event.valueEnd - event.valueStart > KEY_SIZE_MAX) throw DECLINED;
    const isPlain = event.style === SCALAR_STYLE.PLAIN;

    // A key without a colon is usually a typo, such as the 11 in `{ latitude: 50,11 }`.
    let colonAt = isPlain ? event.valueEnd : event.valueEnd + 1;
    while (this.#text[colonAt] === " ") colonAt += 1;
    if (this.#text[colonAt] !== ":") throw DECLINED;

    const key = getScalarValue(this.#text, event);
    if (isPlain && findMisspeltKey(key, false) !== null) throw DECLINED;
    return key;
  }

  /**
   * Declines a key that does not begin its line. js-yaml lets a key follow a list on the same line,
   * as in `- {}key:`.
   */
  #expectLineStart(keyAt: number): void {
    let at = keyAt - 1;
    while (this.#text[at] === " ") at -= 1;
    if (this.#text[at] !== "\n") throw DECLINED;
  }

  /** Consumes the next event if it ends a list or a mapping. */
  #takeEnd(): boolean {
    const isEnd = this.#events[this.#next]!.type === EVENT_ID.POP;
    if (isEnd) this.#next += 1;
    return isEnd;
  }

  /**
   * Returns the offset at which findings about a value are reported: its start, or its key if the
   * value is empty or begins on a later line.
   */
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

  /**
   * Returns the offset of the `|` or `>`. The libraries disagree on blocks with a stated indent, or
   * with a line of spaces, so those are declined.
   */
  #findBlockHeader({ valueStart, valueEnd }: ScalarEvent): number {
    const lineAt = this.#text.lastIndexOf("\n", valueStart - 2) + 1;
    const column = this.#text.slice(lineAt, valueStart).search(/[|>][-+]?(?: +#| *\r?\n)/);
    const lines = this.#text.slice(valueStart, valueEnd);
    if (column < 0 || /^[ \t]+$/m.test(lines) || lines.trim() === "") throw DECLINED;
    return lineAt + column;
  }
}

const isEmpty = ({ valueStart }: ScalarEvent): boolean => valueStart === NOWHERE;

const KEYWORDS = new Map<string, Scalar>([
  ...["", "~", "null", "Null", "NULL"].map((text) => [text, null] as const),
  ...["true", "True", "TRUE"].map((text) => [text, true] as const),
  ...["false", "False", "FALSE"].map((text) => [text, false] as const),
  ...[".nan", ".NaN", ".NAN"].map((text) => [text, Number.NaN] as const),
]);
const NUMBER = /^(?:[-+]?(?:\.\d+|\d+(?:\.\d*)?)(?:[eE][-+]?\d+)?|0o[0-7]+|0x[\da-fA-F]+)$/;
const INFINITY = /^[-+]?\.(?:inf|Inf|INF)$/;

/** Converts an unquoted scalar by the core schema (YAML 1.2 §10.3.2). */
function resolveScalar(text: string): Scalar {
  if (NUMBER.test(text)) return Number(text);
  if (INFINITY.test(text)) return text.startsWith("-") ? -Infinity : Infinity;
  const word = KEYWORDS.get(text);
  return word === undefined ? text : word;
}
