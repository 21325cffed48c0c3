// SPDX-License-Identifier: Apache-2.0
/**
 * Parses an nsd.conf. The text is a sequence of attributes (`key: values`), independent of line
 * breaks, and a section begins with its name.
 *
 * A pattern is a named set of zone attributes. As in NSD, patterns are inserted where a zone
 * includes them: lists are appended, and for single values the last one applies.
 */
import { homedir } from "node:os";
import { type Draft, ImportError, type Place, type ReadText } from "../draft.ts";
import { folderOf, INCLUDE_DEPTH_MAX, listIncludedFiles, readIncluded } from "../includes.ts";
import type { Attribute } from "./settings.ts";

export interface Section {
  readonly at: Place;
  readonly name: string;
  readonly attributes: Attribute[];
}

const SECTIONS = /^(?:server|key|pattern|zone|tls-auth|remote-control|dnstap|verify|xdp)$/;

/**
 * The groups are: white space or a comment, a quoted string, a word. A `#` inside a word is part of
 * it, and `'` is an ordinary character.
 */
const TOKENS = /(\s+|#[^\n]*)|"([^"\n]*)"|([^\s"]+)/y;

/** Parses a file into `key: values` attributes, and inserts those of included files. */
export function parseAttributes(
  file: string,
  read: ReadText,
  depth: number,
  from: Place,
): Attribute[] {
  const text = readIncluded(file, read, depth, from);
  const attributes: { at: Place; key: string; values: string[] }[] = [];
  const pattern = new RegExp(TOKENS);
  let line = 1;

  for (let offset = 0; offset < text.length; offset = pattern.lastIndex) {
    pattern.lastIndex = offset;
    const match = pattern.exec(text);
    if (match === null) throw new ImportError({ file, line }, "a quote is not closed");
    const [whole, , quoted, word] = match;
    const value = quoted ?? word;
    // An unquoted word that ends in a colon begins an attribute. Any other word is a value of the
    // last one.
    if (word !== undefined && /^[a-z][a-z0-9_-]*:$/i.test(word)) {
      attributes.push({ at: { file, line }, key: word.slice(0, -1).toLowerCase(), values: [] });
    } else if (value !== undefined) {
      const last = attributes.at(-1);
      if (last === undefined)
        throw new ImportError({ file, line }, `${value} has no key before it`);
      last.values.push(value);
    }
    line += whole.split("\n").length - 1;
  }

  return attributes.flatMap((attribute) => {
    if (attribute.key !== "include") return [attribute];
    const pattern = (attribute.values[0] ?? "").replace(/^~(?=\/)/, homedir());
    return listIncludedFiles(pattern, folderOf(file)).flatMap((includedFile) =>
      parseAttributes(includedFile, read, depth + 1, attribute.at),
    );
  });
}

export function groupIntoSections(attributes: readonly Attribute[]): readonly Section[] {
  const sections: Section[] = [];
  for (const attribute of attributes) {
    const { at, key, values } = attribute;
    if (values.length === 0 && SECTIONS.test(key)) sections.push({ at, name: key, attributes: [] });
    else if (sections.length > 0) sections.at(-1)!.attributes.push(attribute);
    else throw new ImportError(at, `${key} is outside any section`);
  }
  return sections;
}

export const readLastValue = (section: readonly Attribute[], key: string): string =>
  section.findLast((attribute) => attribute.key === key)?.values[0] ?? "";

/** Replaces each `include-pattern` by the attributes of that pattern. */
export function expandPatterns(
  draft: Draft,
  attributes: readonly Attribute[],
  patterns: ReadonlyMap<string, readonly Attribute[]>,
  depth: number,
): readonly Attribute[] {
  return attributes.flatMap((attribute) => {
    if (attribute.key !== "include-pattern") return [attribute];
    const pattern = patterns.get(attribute.values[0] ?? "");
    if (pattern === undefined || depth > INCLUDE_DEPTH_MAX) {
      throw new ImportError(attribute.at, `pattern ${attribute.values[0]} does not exist`);
    }
    const included = pattern.filter(({ key }) => key !== "name");
    return expandPatterns(draft, included, patterns, depth + 1);
  });
}
