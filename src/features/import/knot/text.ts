// SPDX-License-Identifier: Apache-2.0
/**
 * Parses the text of a knot.conf into sections, blocks and items. Included files are inserted.
 * `convert.ts` interprets the items.
 *
 * Our YAML reader cannot be used: in Knot's "simplified YAML" a key may occur several times for
 * several values, and words may begin with characters that are reserved in YAML (`%s.zone`).
 */
import { posix } from "node:path";
import { append } from "../../../base/common/append.ts";
import {
  folderOf,
  ImportError,
  includedFiles,
  isFolder,
  type Place,
  type ReadText,
  readIncluded,
} from "../draft.ts";

/** What stands behind a key; of a key that stands several times, all of it. */
export interface Item {
  readonly at: Place;
  readonly key: string;
  readonly values: readonly string[];
}

/** What begins with `- id:`; of a section without such lines there is one. */
export interface Block {
  readonly at: Place;
  readonly items: ReadonlyMap<string, Item>;
}

export interface Section {
  readonly at: Place;
  readonly name: string;
  readonly blocks: readonly Block[];
}

/** The last value of a key, which is the one that holds; "" without. */
export const lastOf = ({ items }: Pick<Block, "items">, key: string): string =>
  items.get(key)?.values.at(-1) ?? "";

export const isOn = (value: string): boolean => /^(?:on|true)$/i.test(value);

interface DraftBlock {
  readonly at: Place;
  readonly items: Map<string, Item>;
}

interface DraftSection {
  readonly at: Place;
  readonly name: string;
  readonly blocks: DraftBlock[];
}

/** All sections of a file and of what it includes. Throws an ImportError. */
export function knotSections(file: string, read: ReadText): readonly Section[] {
  const sections: DraftSection[] = [];
  readSections(file, read, 0, { file, line: 0 }, sections);
  return sections;
}

const LINE = /^([ \t]*)(?:(-)[ \t]+)?([a-z][a-z0-9-]*)[ \t]*:(?:[ \t]+(.*))?$/is;

/** Adds to `sections`, those of all files so far. */
function readSections(
  file: string,
  read: ReadText,
  depth: number,
  from: Place,
  sections: DraftSection[],
): void {
  const lines = readIncluded(file, read, depth, from).split(/\r?\n/);
  let open: DraftSection | undefined;
  for (const [i, text] of lines.entries()) {
    const at = { file, line: i + 1 };
    const line = withoutComment(text, at);
    if (line.trim() === "") continue;
    const [, indent = "", dash, key, rest = ""] = LINE.exec(line) ?? [];
    if (key === undefined) throw new ImportError(at, "expected `key: value`");
    const item = { at, key: key.toLowerCase(), values: valuesOf(rest, at) };
    if (indent !== "" || dash !== undefined) {
      putItem(open, item, dash !== undefined);
      continue;
    }
    const before = sections.at(-1);
    readTop(item, read, depth, sections);
    if (sections.at(-1) !== before) open = sections.at(-1);
  }
}

/** A section that begins, an include, or `clear`, which drops the earlier sections that it matches. */
function readTop(item: Item, read: ReadText, depth: number, sections: DraftSection[]): void {
  const { at, key, values } = item;
  const [value = ""] = values;
  if (key === "include") {
    // Knot passes a folder by, whether a pattern or a name leads there.
    const files = includedFiles(value, folderOf(at.file)).filter((one) => !isFolder(one));
    for (const one of files) readSections(one, read, depth + 1, at, sections);
  } else if (key === "clear") {
    if (value === "") throw new ImportError(at, "clear needs a pattern of section names");
    const kept = sections.filter(({ name }) => !posix.matchesGlob(name, value));
    sections.length = 0;
    append(sections, kept);
  } else if (values.length > 0) {
    throw new ImportError(
      at,
      `${key} is outside any section, or is a section name with text after it`,
    );
  } else sections.push({ at, name: key, blocks: [] });
}

function putItem(section: DraftSection | undefined, item: Item, begins: boolean): void {
  if (section === undefined) throw new ImportError(item.at, `${item.key} is outside any section`);
  if (begins || section.blocks.length === 0) section.blocks.push({ at: item.at, items: new Map() });
  const { items } = section.blocks.at(-1)!;
  const existing = items.get(item.key);
  const values = [...(existing?.values ?? []), ...item.values];
  items.set(item.key, { ...item, values });
}

/** Quoted text, or the sign that begins a comment. */
const MARKS = /"(?:\\.|[^"\\])*"|"|(?<=^|[\s[\],])#/g;

export function withoutComment(line: string, at: Place): string {
  for (const { 0: text, index } of line.matchAll(MARKS)) {
    if (text === "#") return line.slice(0, index);
    if (text === '"') throw new ImportError(at, "a quote is not closed");
  }
  return line;
}

/** `a`, `"a b"` or `[a, b]`. */
function valuesOf(text: string, at: Place): readonly string[] {
  const trimmed = text.trim();
  if (trimmed === "") return [];
  const inner = trimmed.startsWith("[") ? trimmed.slice(1).replace(/\]$/, "") : trimmed;
  if (trimmed.startsWith("[") && !trimmed.endsWith("]")) {
    throw new ImportError(at, "[ without ]");
  }
  return [...inner.matchAll(/"((?:\\.|[^"\\])*)"|([^\s",]+)/g)].map(
    ([, quoted, word]) => word ?? quoted!.replace(/\\(.)/g, "$1"),
  );
}
