// SPDX-License-Identifier: Apache-2.0
/** Brings a YAML text to a new value. Comments, order and style stay wherever the value stays. */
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
import { parseYaml } from "./yaml.ts";

const STYLE = { lineWidth: 0, aliasDuplicateObjects: false } as const;

/** `before` is the value of `text`. */
export function editYaml(text: string, before: Written, after: Written): string {
  if (isSame(before, after)) return text;
  const document = parseDocument(text, { merge: true });
  if (isMap(document.contents)) {
    editMap({ document, aliases: aliasesOf(document) }, document.contents, before, after);
    const edited = document.toString(STYLE);
    if (isSame(parseYaml("", Buffer.from(edited)).value, after)) return edited;
  }
  // A right value matters more than comments.
  return stringify(after, STYLE);
}

const isSame = (a: unknown, b: unknown): boolean =>
  a === b || canonicalText(a) === canonicalText(b);

interface Editing {
  readonly document: Document;
  /** By the node of an anchor: functions that put a value in the place of each alias of it. */
  readonly aliases: Map<Node, ((node: Node) => void)[]>;
}

function aliasesOf(document: Document): Editing["aliases"] {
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

/** Before a node changes, its aliases get the value that it has now. */
function detach({ document, aliases }: Editing, node: Node): void {
  for (const put of aliases.get(node) ?? []) {
    put(
      document.createNode(node.toJS(document, { maxAliasCount: -1 }), {
        flow: true,
        aliasDuplicateObjects: false,
      }),
    );
  }
  if (aliases.delete(node)) delete (node as { anchor?: string }).anchor;
}

function editMap(editing: Editing, map: YAMLMap, before: Written, after: Written): void {
  detach(editing, map);
  // Else all entries of what was `{}` would be on one line.
  if (map.items.length === 0) map.flow = false;
  const pairs = new Map(map.items.map((pair) => [keyOf(pair.key), pair]));
  for (const key of new Set([...Object.keys(before), ...Object.keys(after)])) {
    const [old, next] = [before, after].map((one) =>
      Object.hasOwn(one, key) ? one[key] : undefined,
    );
    if (isSame(old, next)) continue;
    const pair = pairs.get(key);
    const node = pair?.value;
    if (isMap(node) && isMapping(old) && isMapping(next) && canEdit(node, old, next)) {
      editMap(editing, node, old, next);
      continue;
    }
    if (isNode(node)) visit(node, { Node: (_, inner) => detach(editing, inner) });
    if (next === undefined) map.items = map.items.filter((one) => one !== pair);
    else if (pair === undefined)
      map.items.push(editing.document.createPair(key, next, { aliasDuplicateObjects: false }));
    else pair.value = replacement(editing.document, node, next);
  }
}

function keyOf(key: unknown): string {
  return isScalar(key) ? String(typeof key.value === "symbol" ? "<<" : key.value) : "";
}

/** A key that comes from a merge cannot be removed. */
function canEdit(map: YAMLMap, before: Written, after: Written): boolean {
  const hasMerge = map.items.some(({ key }) => keyOf(key) === "<<");
  return !hasMerge || Object.keys(before).every((key) => Object.hasOwn(after, key));
}

function replacement(document: Document, old: unknown, value: unknown): Node {
  const flow = (isMap(old) || isSeq(old)) && old.flow === true;
  const node = document.createNode(value, { flow, aliasDuplicateObjects: false });
  if (!isNode(old)) return node;
  return Object.assign(node, { comment: old.comment, commentBefore: old.commentBefore });
}
