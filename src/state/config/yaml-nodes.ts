// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the nodes of a YAML text, with their places, from the events of the parser. What cannot be
 * used becomes a node too, which yaml-values.ts reports.
 */
import {
  COLLECTION_STYLE,
  CORE_SCHEMA,
  EVENT_ID,
  type Event,
  getScalarValue,
  type MappingEvent,
  SCALAR_STYLE,
  type ScalarEvent,
  type SequenceEvent,
} from "js-yaml";
import { type Fault, fault } from "../../base/common/faults.ts";
import type { YamlEvents } from "../../base/common/yaml.ts";
import { redactParserMessage } from "../../steering/resource/secrets.ts";
import { findCommaSlip, findMisspeltKey, type Slip } from "../../steering/resource/slips.ts";
import { NOWHERE } from "./yaml-outline.ts";
import { type Content, LIST, MAPPING, NodeList, type Scalar } from "./yaml-values.ts";

/** Returns the nodes of the only document. */
export function listYamlNodes(file: string, parsed: YamlEvents): NodeList | Fault {
  return new EventReader(file, parsed).readDocument();
}

type NodeEvent = ScalarEvent | SequenceEvent | MappingEvent;

/** Replaces an unusable key in the outline, so that no path leads to it. */
const NO_KEY = "\0";

const ANCHOR_AS_KEY: Content = {
  kind: "badValue",
  detail: "a key that begins with & needs quotes",
};

class EventReader {
  readonly #list: NodeList;
  readonly #text: string;
  readonly #events: readonly Event[];
  #next = 0;
  /** The furthest offset that was seen. Empty nodes have none of their own. */
  #reached = 0;

  constructor(file: string, { text, events }: YamlEvents) {
    // Most nodes are values in mappings, and so take at least two events.
    this.#list = new NodeList(file, text, 1 + (events.length >> 1));
    this.#text = text;
    this.#events = events;
  }

  readDocument(): NodeList | Fault {
    const start = this.#events[this.#next++];
    if (start?.type !== EVENT_ID.DOCUMENT) return this.#list;
    // In version 1.1, `no` is false and `010` is 8.
    if (start.directives.some((line) => line.kind === "yaml" && line.version !== "1.2"))
      return this.#refuseAt(/^%YAML/gm, "only YAML 1.2 is read: remove this line");

    this.#readNode(null, NOWHERE);
    // Only the event that ends the document may be left.
    if (this.#next + 1 === this.#events.length) return this.#list;
    const detail = "a second document begins here, but a configuration may have only one";
    return this.#refuseAt(/^(?:---|\.\.\.)/gm, detail);
  }

  #refuseAt(pattern: RegExp, detail: string): Fault {
    return fault("CONFIG_YAML", this.#list.outline.locate(this.#search(pattern)), detail);
  }

  /** Returns the offset of the next match, or that of the end of the text. */
  #search(pattern: RegExp): number {
    pattern.lastIndex = this.#reached;
    const at = pattern.exec(this.#text)?.index ?? this.#text.length;
    this.#reached = Math.min(at + 1, this.#text.length);
    return at;
  }

  /**
   * Adds the next node with all its children. `key` and `keyAt` are its key and that key's offset,
   * if it is in a mapping. `flaw` replaces its content.
   */
  #readNode(key: string | null, keyAt: number, flaw?: Content): void {
    const list = this.#list;
    const event = this.#events[this.#next++]!;
    if (event.type === EVENT_ID.DOCUMENT || event.type === EVENT_ID.POP) return;
    const { anchorStart, anchorEnd } = event;
    const anchor = anchorStart === NOWHERE ? null : this.#text.slice(anchorStart, anchorEnd);

    if (event.type === EVENT_ID.ALIAS) {
      // The place of an alias is its `*`, one character before the name.
      const content = flaw ?? { kind: "alias", name: anchor! };
      list.outline.close(list.open(key, keyAt, anchorStart - 1, content));
      return;
    }

    // In `&name: value` the colon belongs to the anchor, so no key is left.
    const content = flaw ?? (anchor?.endsWith(":") ? ANCHOR_AS_KEY : this.#readContent(event));
    const entry = list.open(key, keyAt, this.#findPlace(event, keyAt), content);
    if (anchor !== null && flaw === undefined) list.anchors.set(entry, anchor);

    if (event.type === EVENT_ID.MAPPING) while (!this.#takeEnd()) this.#readPair(event);
    if (event.type === EVENT_ID.SEQUENCE) while (!this.#takeEnd()) this.#readNode(null, NOWHERE);
    list.outline.close(entry);
  }

  /** Scalars follow the core schema (YAML 1.2 §10.3.2). A tag may only confirm a type, or ask for text. */
  #readContent(event: NodeEvent): Content {
    const tag = event.tagStart === NOWHERE ? null : this.#text.slice(event.tagStart, event.tagEnd);
    if (event.type === EVENT_ID.MAPPING)
      return tag === null || tag === "!!map" ? MAPPING : refuseTag(tag);
    if (event.type === EVENT_ID.SEQUENCE)
      return tag === null || tag === "!!seq" ? LIST : refuseTag(tag);

    const text = getScalarValue(this.#text, event);
    const isText =
      tag === null ? event.style !== SCALAR_STYLE.PLAIN : tag === "!!str" || tag === "!";
    if (isText) return text;

    const { value, tag: found } = CORE_SCHEMA.resolveImplicitScalarTag(text);
    const fitsTag = tag === null || found.tagName === tag.replace("!!", "tag:yaml.org,2002:");
    return fitsTag ? (value as Scalar) : refuseTag(tag);
  }

  /** A key stays as it is written: `0x10` and `1.50` are ids, not numbers. */
  #readPair(mapping: MappingEvent): void {
    const event = this.#events[this.#next]!;
    if (event.type !== EVENT_ID.SCALAR || isEmpty(event) || !this.#hasTextTag(event)) {
      // An empty key has no offset of its own.
      const at = event.type === EVENT_ID.SCALAR ? this.#search(/[:?]/g) : NOWHERE;
      this.#readNode(NO_KEY, at, { kind: "badKey", detail: "a key must be plain text" });
      this.#readNode(NO_KEY, this.#reached, { kind: "ignored" });
      return;
    }

    const slip = event.style === SCALAR_STYLE.PLAIN ? this.#findKeySlip(mapping, event) : null;
    this.#next += 1;
    const keyAt = this.#findPlace(event, NOWHERE);
    if (slip === null) {
      this.#readNode(getScalarValue(this.#text, event), keyAt);
      return;
    }

    const at = keyAt + slip.at;
    this.#list.outline.close(this.#list.open(NO_KEY, at, at, { kind: "slip", detail: slip.text }));
    this.#readNode(NO_KEY, keyAt, { kind: "ignored" });
  }

  #hasTextTag({ tagStart, tagEnd }: ScalarEvent): boolean {
    return tagStart === NOWHERE || this.#text.slice(tagStart, tagEnd) === "!!str";
  }

  /** Returns the typo that has made a key of text that was not meant as one, or null. */
  #findKeySlip({ style }: MappingEvent, event: ScalarEvent): Slip | null {
    const key = getScalarValue(this.#text, event);
    let colonAt = event.valueEnd;
    while (this.#text[colonAt] === " ") colonAt += 1;
    const isAlone = style === COLLECTION_STYLE.FLOW && this.#text[colonAt] !== ":";

    // In `{ latitude: 50,11 }` the comma makes 11 a key without a value.
    const before = this.#events[this.#next - 1]!;
    const mayBeDecimal = isAlone && before.type === EVENT_ID.SCALAR;
    const text = mayBeDecimal ? findCommaSlip(getScalarValue(this.#text, before), key) : null;
    return text === null ? findMisspeltKey(key, isAlone) : { at: 0, text };
  }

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
      this.#reached = Math.max(this.#reached, event.start);
      return event.style === COLLECTION_STYLE.BLOCK && keyAt !== NOWHERE ? keyAt : event.start;
    }

    if (isEmpty(event)) {
      const ownAt = Math.max(keyAt, event.tagStart, event.anchorStart);
      if (ownAt !== NOWHERE) return keyAt === NOWHERE ? ownAt : keyAt;
      const isDocument = this.#list.contents.length === 0;
      return isDocument ? 0 : this.#search(EMPTY_ITEM);
    }

    const { style, valueStart, valueEnd } = event;
    this.#reached = Math.max(this.#reached, valueEnd);
    if (style === SCALAR_STYLE.PLAIN) return valueStart;
    if (style === SCALAR_STYLE.SINGLE_QUOTED || style === SCALAR_STYLE.DOUBLE_QUOTED)
      return valueStart - 1;

    // The `|` or `>` is in the line before the value.
    const lineAt = this.#text.lastIndexOf("\n", valueStart - 2) + 1;
    const header = this.#text.slice(lineAt, valueStart);
    return lineAt + Math.max(0, header.search(/[|>][-+\d]{0,2}(?:[ \t]+#|[ \t]*\r?$)/m));
  }
}

/** The dash of a list item without a value. */
const EMPTY_ITEM = /-(?=[ \t]*(?:#|\r?$))(?<=^[ \t?:-]{1,256})/gm;

const isEmpty = ({ valueStart }: ScalarEvent): boolean => valueStart === NOWHERE;

function refuseTag(tag: string): Content {
  const detail = `the tag ${redactParserMessage(tag)} is not allowed here: write the value in quotes, or without the tag`;
  return { kind: "badValue", detail };
}
