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
import { ImportError, type Place, type ReadText } from "../draft.ts";
import { folderOf, isFolder, listIncludedFiles, readIncluded } from "../includes.ts";

/** A key with its values. If the key is repeated, the values are joined. */
export interface Item {
  readonly at: Place;
  readonly key: string;
  readonly values: readonly string[];
}

/**
 * One list entry of a section, such as `- id: …` with its items. A section without a list has a
 * single block.
 */
export interface Block {
  readonly at: Place;
  readonly items: ReadonlyMap<string, Item>;
}

export interface Section {
  readonly at: Place;
  readonly name: string;
  readonly blocks: readonly Block[];
}

/** Returns the last value of a key, which is the effective one, or "" if there is none. */
export const readLastValue = ({ items }: Pick<Block, "items">, key: string): string =>
  items.get(key)?.values.at(-1) ?? "";

export const isOn = (value: string): boolean => /^(?:on|true)$/i.test(value);

/** A block while it is parsed. It and `DraftSection` are unrelated to the draft of the import. */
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
export function parseKnotFile(file: string, read: ReadText): readonly Section[] {
  const sections: DraftSection[] = [];
  readSections(file, read, 0, { file, line: 0 }, sections);
  return sections;
}

/**
 * The groups are: the indent, the dash that begins a block, the key, and the text of its values.
 */
const LINE = /^([ \t]*)(?:(-)[ \t]+)?([a-z][a-z0-9-]*)[ \t]*:(?:[ \t]+(.*))?$/is;

/** Appends the sections of one file to `sections`, which has those of all files read so far. */
function readSections(
  file: string,
  read: ReadText,
  depth: number,
  from: Place,
  sections: DraftSection[],
): void {
  const lines = readIncluded(file, read, depth, from).split(/\r?\n/);
  let currentSection: DraftSection | undefined;

  for (const [i, text] of lines.entries()) {
    const at = { file, line: i + 1 };
    const line = withoutComment(text, at);
    if (line.trim() === "") continue;

    const [, indent = "", dash, key, rest = ""] = LINE.exec(line) ?? [];
    if (key === undefined) throw new ImportError(at, "expected `key: value`");
    const item = { at, key: key.toLowerCase(), values: splitValues(rest, at) };
    if (indent !== "" || dash !== undefined) {
      putItem(currentSection, item, dash !== undefined);
      continue;
    }

    // Later items belong to the last section, if this line has changed it: by beginning one, by
    // including a file, or by `clear`.
    const lastSection = sections.at(-1);
    readTopLevelLine(item, read, depth, sections);
    if (sections.at(-1) !== lastSection) currentSection = sections.at(-1);
  }
}

/**
 * Handles an unindented line: the start of a section, an `include`, or `clear`, which drops the
 * earlier sections that it matches.
 */
function readTopLevelLine(
  item: Item,
  read: ReadText,
  depth: number,
  sections: DraftSection[],
): void {
  const { at, key, values } = item;
  const [value = ""] = values;
  if (key === "include") {
    // Knot skips folders, whether they are named directly or matched by a pattern.
    const files = listIncludedFiles(value, folderOf(at.file)).filter((path) => !isFolder(path));
    for (const file of files) readSections(file, read, depth + 1, at, sections);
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

/** Adds an item to the section's last block, or to a new block if its line has a dash. */
function putItem(section: DraftSection | undefined, item: Item, beginsBlock: boolean): void {
  if (section === undefined) throw new ImportError(item.at, `${item.key} is outside any section`);
  if (beginsBlock || section.blocks.length === 0)
    section.blocks.push({ at: item.at, items: new Map() });

  const { items } = section.blocks.at(-1)!;
  const existing = items.get(item.key);
  const values = [...(existing?.values ?? []), ...item.values];
  items.set(item.key, { ...item, values });
}

/**
 * Matches a quoted text (which is skipped), a quote that is not closed, or a `#` at the start of a
 * word, which begins a comment.
 */
const MARKS = /"(?:\\.|[^"\\])*"|"|(?<=^|[\s[\],])#/g;

export function withoutComment(line: string, at: Place): string {
  for (const { 0: text, index } of line.matchAll(MARKS)) {
    if (text === "#") return line.slice(0, index);
    if (text === '"') throw new ImportError(at, "a quote is not closed");
  }
  return line;
}

/** `a`, `"a b"` or `[a, b]`. */
function splitValues(text: string, at: Place): readonly string[] {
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
