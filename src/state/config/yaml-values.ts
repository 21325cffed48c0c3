// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the nodes of a YAML text to plain data: decides what aliases, merge keys and duplicate
 * keys mean, and enforces the limits. The library's own conversion does not record the places of
 * values, and stops at the first fault.
 *
 * Two invariants of yaml.ts are enforced here: the number of visited nodes is limited (Y2), and
 * mappings have no prototype (Y3).
 */
import { type Fault, type FaultKey, fault } from "../../base/common/faults.ts";
import type { PlaceOf } from "../../steering/resource/place.ts";
import { redactParserMessage } from "../../steering/resource/secrets.ts";
import { MERGE_KEY, Outline } from "./yaml-outline.ts";

/** The most nodes that are visited. An endpoint has about ten. */
export const NODES_MAX = 1_000_000;
/** The deepest path of the schema has seven steps. */
export const DEPTH_MAX = 32;
/** Further faults are not reported. */
export const FAULTS_MAX = 1000;

export interface Parsed {
  /**
   * Consists of null, strings, numbers, booleans, arrays and objects without prototype. Null if the
   * text is empty or was rejected.
   */
  readonly value: unknown;
  readonly placeOf: PlaceOf;
  readonly faults: readonly Fault[];
  /** The number of nodes, as counted for NODES_MAX. Absent if the text was rejected. */
  readonly nodes?: number;
  /** An alias names an anchor that the text lacks, so the value has null in its place. */
  readonly lacksAnchor?: true;
  /** The fault may be an unclosed bracket. Its place is then that of the next entry. */
  readonly hasOpenBracket?: true;
}

export type Scalar = string | number | boolean | null;

export type Content =
  | Scalar
  /** "ignored" is the value of a key that cannot be used. */
  | { readonly kind: "list" | "mapping" | "ignored" }
  | { readonly kind: "alias"; readonly name: string }
  /** A slip is a typo that has produced keys which the author did not mean. */
  | { readonly kind: "badValue" | "badKey" | "slip"; readonly detail: string };

export const LIST: Content = { kind: "list" };
export const MAPPING: Content = { kind: "mapping" };

/**
 * The nodes of a text, indexed by entry of the outline. Only the outline outlives the
 * conversion.
 */
export class NodeList {
  readonly outline: Outline;
  readonly contents: Content[] = [];
  readonly anchors = new Map<number, string>();

  /** `nodesExpected` is at least 1. A good guess lowers the peak of memory, since growing makes copies. */
  constructor(file: string, text: string, nodesExpected: number) {
    this.outline = new Outline(file, text, nodesExpected);
  }

  /** Adds a node. The nodes that are added until `outline.close` are its descendants. */
  open(key: string | null, keyAt: number, valueAt: number, content: Content): number {
    this.contents.push(content);
    return this.outline.open(key, keyAt, valueAt);
  }
}

/**
 * Converts the nodes to plain data. After an exceeded limit or a slip there is no value; other
 * faults are returned with the value.
 */
export function convertNodes(list: NodeList): Parsed {
  const converter = new Converter(list);
  const value = list.contents.length === 0 ? null : converter.convertNode(0, 0, false);

  const { faults, nodes, hasSlip, lacksAnchor } = converter;
  if (hasSlip || faults.some(isTooLarge)) return refuseText(list.outline.file, faults);
  const placeOf = list.outline.createPlaceOf();
  return { value, placeOf, faults, nodes, ...(lacksAnchor && { lacksAnchor }) };
}

export function refuseText(file: string, faults: readonly Fault[]): Parsed {
  return { value: null, placeOf: () => ({ file, line: 0, column: 0 }), faults };
}

const isTooLarge = ({ key }: Fault): boolean => key === "CONFIG_TOO_LARGE";

type Mapping = Record<string, unknown>;

class Converter {
  readonly faults: Fault[] = [];
  nodes = 0;
  hasSlip = false;
  lacksAnchor = false;

  readonly #list: NodeList;
  readonly #outline: Outline;
  /** Anchors seen so far; a later one of the same name replaces an earlier one (YAML §7.1). */
  readonly #anchored = new Map<string, number>();

  constructor(list: NodeList) {
    this.#list = list;
    this.#outline = list.outline;
  }

  /**
   * Converts an entry and its descendants. `isCopy` is true below an alias: callers may change a
   * value, so each alias gets a copy. A copy defines no anchors, and does not report duplicate keys
   * or slips again.
   */
  convertNode(entry: number, depth: number, isCopy: boolean): unknown {
    const content = this.#list.contents[entry]!;
    const isScalar = typeof content !== "object" || content === null;
    this.nodes += 1;
    if (this.nodes > NODES_MAX || depth > DEPTH_MAX) return this.#reportExcess(entry, depth);

    const anchor = isCopy ? undefined : this.#list.anchors.get(entry);
    if (anchor !== undefined) this.#anchored.set(anchor, entry);

    if (isScalar) return content;
    if (content.kind === "alias") return this.#convertAlias(entry, content.name, depth);
    if (content.kind === "badValue") return this.#report(entry, content.detail);
    if (content.kind === "list") return this.#convertList(entry, depth, isCopy);
    return this.#convertMapping(entry, depth, isCopy);
  }

  #convertAlias(entry: number, name: string, depth: number): unknown {
    // An alias that is visited again, inside a copy, keeps its first target, even if the anchor's
    // name has been reused since.
    const target = this.#outline.findTarget(entry) ?? this.#anchored.get(name);
    if (target === undefined) {
      this.lacksAnchor = true;
      return this.#report(entry, redactParserMessage(`*${name} has no anchor`));
    }

    this.#outline.link(entry, target);
    return this.convertNode(target, depth + 1, true);
  }

  #convertList(entry: number, depth: number, isCopy: boolean): unknown[] {
    const list: unknown[] = [];
    const end = this.#outline.skip(entry);
    for (let item = entry + 1; item < end; item = this.#outline.skip(item)) {
      if (this.nodes > NODES_MAX) break;
      list.push(this.convertNode(item, depth + 1, isCopy));
    }
    return list;
  }

  #convertMapping(entry: number, depth: number, isCopy: boolean): Mapping {
    const mapping: Mapping = Object.create(null);
    // The values of the merge keys. Each may be a mapping or a list of them, which `concat`
    // flattens.
    let merged: unknown[] | undefined;

    const end = this.#outline.skip(entry);
    for (let child = entry + 1; child < end; child = this.#outline.skip(child)) {
      if (this.nodes > NODES_MAX) break;
      if (!this.#checkKey(child, isCopy)) continue;

      const key = this.#outline.readKey(child)!;
      const value = this.convertNode(child, depth + 1, isCopy);
      if (key === MERGE_KEY) merged = (merged ?? []).concat(value);
      else if (!(key in mapping)) mapping[key] = value;
      else if (!isCopy) {
        const detail = `${key} appears twice in this mapping`;
        this.#addFault("CONFIG_KEY_TWICE", this.#outline.readKeyAt(child), detail);
      }
    }

    // Own keys win over merged ones, and earlier merged mappings over later ones.
    for (const source of merged ?? []) {
      if (typeof source !== "object" || source === null || Array.isArray(source)) {
        this.#report(entry, "only mappings can be merged with <<");
        continue;
      }
      for (const key in source) if (!(key in mapping)) mapping[key] = (source as Mapping)[key];
    }
    return mapping;
  }

  /** Returns false if the entry has no usable key, and reports that. */
  #checkKey(entry: number, isCopy: boolean): boolean {
    const content = this.#list.contents[entry]!;
    if (typeof content !== "object" || content === null) return true;
    if (content.kind === "ignored") return false;
    if (content.kind !== "badKey" && content.kind !== "slip") return true;

    this.hasSlip ||= content.kind === "slip";
    if (content.kind === "badKey" || !isCopy) this.#report(entry, content.detail);
    return false;
  }

  /** Reports an exceeded limit only once, since every further node would repeat it. */
  #reportExcess(entry: number, depth: number): null {
    if (this.faults.some(isTooLarge)) return null;

    const detail =
      depth > DEPTH_MAX
        ? `nested more than ${DEPTH_MAX} levels deep`
        : `the file has more than ${NODES_MAX} YAML nodes`;
    const place = this.#outline.locate(this.#outline.readValueAt(entry));
    this.faults.push(fault("CONFIG_TOO_LARGE", place, detail));
    return null;
  }

  #report(entry: number, detail: string): null {
    this.#addFault("CONFIG_YAML", this.#outline.readValueAt(entry), detail);
    return null;
  }

  #addFault(key: FaultKey, offset: number, detail: string): void {
    if (this.faults.length >= FAULTS_MAX) return;
    this.faults.push(fault(key, this.#outline.locate(offset), detail));
  }
}
