// SPDX-License-Identifier: Apache-2.0
/**
 * Edits a YAML text so that it parses to a new value. Comments, order and style are kept wherever
 * the value is unchanged.
 */
import {
  type Document,
  isMap,
  isNode,
  isPair,
  isScalar,
  isSeq,
  type Node,
  parseDocument,
  stringify,
  visit,
  type YAMLMap,
} from "yaml";
import { canonicalText, isMapping, type Written } from "../../steering/resource/written.ts";
import { hideRows } from "./hidden-rows.ts";
import { parseYaml } from "./yaml.ts";

const STYLE = { lineWidth: 0, aliasDuplicateObjects: false } as const;

/** Returns `text` with the value `after`. `before` must be its current value. */
export function editYaml(text: string, before: Written, after: Written): string {
  if (isSame(before, after)) return text;

  const hidden = hideRows(text, listChangedKeys(before, after));
  for (const source of new Set([hidden.text, text])) {
    const document = parseDocument(source, { merge: true });
    if (!isMap(document.contents) || document.errors.length > 0) continue;

    editMap({ document, aliases: collectAliases(document) }, document.contents, before, after);
    const edited = hidden.restore(document.toString(STYLE));
    if (isSame(parseYaml("", Buffer.from(edited)).value, after)) return edited;
  }

  // The edit in place has failed. A correct value matters more than comments.
  return stringify(after, STYLE);
}

const isSame = (a: unknown, b: unknown): boolean =>
  a === b || canonicalText(a) === canonicalText(b);

/** The keys, at any depth, whose values differ. */
function listChangedKeys(before: unknown, after: unknown): string[] {
  if (!isMapping(before) || !isMapping(after)) return [];
  return Object.keys({ ...before, ...after })
    .filter((key) => !isSame(before[key], after[key]))
    .flatMap((key) => [key, ...listChangedKeys(before[key], after[key])]);
}

interface Editing {
  readonly document: Document;
  /**
   * For each anchored node, one function for each of its aliases, which replaces that alias with a
   * given node.
   */
  readonly aliases: Map<Node, ((node: Node) => void)[]>;
}

function collectAliases(document: Document): Editing["aliases"] {
  const anchors = new Map<string, Node>();
  const aliases: Editing["aliases"] = new Map();
  visit(document, {
    Alias(key, { source }, path) {
      const parent = path.at(-1);
      aliases.get(anchors.get(source)!)?.push((node) => {
        if (isPair(parent)) parent[key as "key" | "value"] = node;
        else if (isSeq(parent)) parent.items[key as number] = node;
      });
    },
    Node(_, node) {
      if (node.anchor === undefined) return;
      anchors.set(node.anchor, node);
      aliases.set(node, []);
    },
  });
  return aliases;
}

/**
 * Replaces the aliases of a node with copies of it, so that a change of the node does not affect
 * them.
 */
function expandAliases({ document, aliases }: Editing, node: Node): void {
  for (const replaceAlias of aliases.get(node) ?? []) {
    replaceAlias(
      document.createNode(node.toJS(document, { maxAliasCount: -1 }), {
        flow: true,
        aliasDuplicateObjects: false,
      }),
    );
  }
  if (aliases.delete(node)) delete (node as { anchor?: string }).anchor;
}

function editMap(editing: Editing, map: YAMLMap, before: Written, after: Written): void {
  expandAliases(editing, map);
  // Use block style for a mapping that was `{}`. Otherwise all new entries would be on one line.
  if (map.items.length === 0) map.flow = false;

  const pairs = new Map(map.items.map((pair) => [keyToText(pair.key), pair]));
  for (const key of new Set([...Object.keys(before), ...Object.keys(after)])) {
    const [old, next] = [before, after].map((mapping) =>
      Object.hasOwn(mapping, key) ? mapping[key] : undefined,
    );
    if (isSame(old, next)) continue;

    const pair = pairs.get(key);
    const node = pair?.value;
    // A mapping that stays a mapping is edited key by key. Any other value is removed, added or
    // replaced as a whole, after the aliases of its anchors have been expanded.
    if (isMap(node) && isMapping(old) && isMapping(next) && canEdit(node, old, next)) {
      editMap(editing, node, old, next);
      continue;
    }

    if (isNode(node)) visit(node, { Node: (_, inner) => expandAliases(editing, inner) });
    if (next === undefined) map.items = map.items.filter((otherPair) => otherPair !== pair);
    else if (pair === undefined)
      map.items.push(editing.document.createPair(key, next, { aliasDuplicateObjects: false }));
    else pair.value = createReplacement(editing.document, node, next);
  }
}

function keyToText(key: unknown): string {
  // The library makes the merge key `<<` a symbol.
  return isScalar(key) ? String(typeof key.value === "symbol" ? "<<" : key.value) : "";
}

/**
 * Whether the mapping can be edited in place. With a merge key (`<<`) no key may be removed,
 * because it may be inherited.
 */
function canEdit(map: YAMLMap, before: Written, after: Written): boolean {
  const hasMerge = map.items.some(({ key }) => keyToText(key) === "<<");
  return !hasMerge || Object.keys(before).every((key) => Object.hasOwn(after, key));
}

/** Creates the node for a new value, with the style and the comments of the old node. */
function createReplacement(document: Document, old: unknown, value: unknown): Node {
  const flow = (isMap(old) || isSeq(old)) && old.flow === true;
  const node = document.createNode(value, { flow, aliasDuplicateObjects: false });
  if (!isNode(old)) return node;
  return Object.assign(node, { comment: old.comment, commentBefore: old.commentBefore });
}
