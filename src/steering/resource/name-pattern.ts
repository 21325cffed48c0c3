// SPDX-License-Identifier: Apache-2.0
/**
 * Patterns of domain names, for rights and for the members of a produced catalog.
 *
 * The label `*` stands for one label, and `**` for any number of them, also none. Any other label is
 * compared without regard to case; `\*` is the asterisk itself.
 */
import { lowerName, nameFromText } from "../../dns/protocol/names.ts";

/** The octets of each label as characters, in lower case, without the root. */
export type Labels = readonly string[];

const ONE_LABEL = 1;
const ANY_LABELS = 2;

export interface NamePattern {
  readonly parts: readonly (string | typeof ONE_LABEL | typeof ANY_LABELS)[];
  /** It was written with a final dot. */
  readonly isAbsolute: boolean;
}

const LABEL = /(?:\\.|[^.\\])+/gs;

export function labelsOf(name: Uint8Array): Labels {
  const lower = lowerName(name);
  const labels: string[] = [];
  for (let at = 0; lower[at]! > 0; at += 1 + lower[at]!) {
    labels.push(String.fromCharCode(...lower.subarray(at + 1, at + 1 + lower[at]!)));
  }
  return labels;
}

/** The pattern, or why the text is none. `@` has no labels, and so stands for the apex. */
export function parsePattern(text: string): NamePattern | string {
  if (text === "@" || text === ".") return { parts: [], isAbsolute: text === "." };
  const name = nameFromText(text);
  if (name === null) return "not a domain name";
  const labels = labelsOf(name);
  const written = text.match(LABEL)!;
  const parts: NamePattern["parts"][number][] = [];
  for (const [i, label] of written.entries()) {
    if (label === "*") parts.push(ONE_LABEL);
    else if (label === "**") parts.push(ANY_LABELS);
    else if (!label.replaceAll(/\\./gs, "").includes("*")) parts.push(labels[i]!);
    else return "* and ** stand for whole labels; write \\* for the character";
  }
  return { parts, isAbsolute: written.join(".") !== text };
}

/** Its time is at most the product of both lengths, however many wildcards there are. */
export function matches({ parts }: NamePattern, labels: Labels): boolean {
  let part = 0;
  let label = 0;
  let retry: { readonly part: number; label: number } | null = null;
  while (label < labels.length) {
    if (parts[part] === ANY_LABELS) {
      part += 1;
      retry = { part, label };
    } else if (parts[part] === ONE_LABEL || parts[part] === labels[label]) {
      part += 1;
      label += 1;
    } else if (retry === null) return false;
    else {
      retry.label += 1;
      ({ part, label } = retry);
    }
  }
  return parts.slice(part).every((one) => one === ANY_LABELS);
}

/**
 * For a name of the zone `apex`. As for steered names, a pattern is relative to the zone unless it ends
 * with a dot or with the name of the zone.
 */
export function matchesInZone(pattern: NamePattern, labels: Labels, apex: Labels): boolean {
  const isWhole = pattern.isAbsolute || endsWithZone(pattern, apex);
  return matches(pattern, isWhole ? labels : labels.slice(0, labels.length - apex.length));
}

/** The zone `lan` may well have a name `lan`. */
export function endsWithZone({ parts }: NamePattern, apex: Labels): boolean {
  const extra = parts.length - apex.length;
  if (extra < 0 || (extra === 0 && apex.length < 2)) return false;
  return apex.every((label, i) => parts[extra + i] === label);
}

const keyOf = (labels: NamePattern["parts"]): string => JSON.stringify(labels);
const tests = new WeakMap<readonly string[], (zone: Labels) => boolean>();

/** Whether one of these valid patterns matches a zone. Thousands of plain names cost one lookup. */
export function zoneTest(texts: readonly string[]): (zone: Labels) => boolean {
  const known = tests.get(texts);
  if (known !== undefined) return known;
  const patterns = texts.map((text) => parsePattern(text) as NamePattern);
  const isPlain = ({ parts }: NamePattern): boolean =>
    parts.every((one) => typeof one === "string");
  const plain = new Set(patterns.filter(isPlain).map(({ parts }) => keyOf(parts)));
  const others = patterns.filter((one) => !isPlain(one));
  const test = (zone: Labels): boolean =>
    (plain.size > 0 && plain.has(keyOf(zone))) || others.some((one) => matches(one, zone));
  tests.set(texts, test);
  return test;
}
