// SPDX-License-Identifier: Apache-2.0
/**
 * Parses and matches wildcard patterns of domain names, which select the names that a right covers
 * and the members of a produced catalog.
 *
 * The label `*` matches one label, and `**` any number of them, including none. Any other label is
 * compared without regard to case; `\*` is a literal asterisk.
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

export function nameToLabels(name: Uint8Array): Labels {
  const lower = lowerName(name);
  const labels: string[] = [];
  for (let offset = 0; lower[offset]! > 0; offset += 1 + lower[offset]!) {
    labels.push(String.fromCharCode(...lower.subarray(offset + 1, offset + 1 + lower[offset]!)));
  }
  return labels;
}

/** Returns the pattern, or an error message. `@` has no labels, and so matches the apex. */
export function parseNamePattern(text: string): NamePattern | string {
  if (text === "@" || text === ".") return { parts: [], isAbsolute: text === "." };
  const name = nameFromText(text);
  if (name === null) return "not a domain name";

  const labels = nameToLabels(name);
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

/** Whether a valid pattern can match more than one name. */
export function hasWildcard(text: string): boolean {
  return text.match(LABEL)?.some((label) => label === "*" || label === "**") ?? false;
}

/**
 * A glob match that backtracks only to the last `**`. Its time is at most the product of both
 * lengths.
 */
export function matchesNamePattern({ parts }: NamePattern, labels: Labels): boolean {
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
  return parts.slice(part).every((remaining) => remaining === ANY_LABELS);
}

/**
 * Matches a name in the zone `apex`. As with steered names, a pattern is relative to the zone
 * unless it ends with a dot or with the name of the zone.
 */
export function matchesInZone(pattern: NamePattern, labels: Labels, apex: Labels): boolean {
  const isFullName = pattern.isAbsolute || endsWithZone(pattern, apex);
  return matchesNamePattern(
    pattern,
    isFullName ? labels : labels.slice(0, labels.length - apex.length),
  );
}

/**
 * Whether the pattern ends with the zone's name. A single label does not count: in the zone `lan`,
 * the pattern `lan` is relative.
 */
export function endsWithZone({ parts }: NamePattern, apex: Labels): boolean {
  const extra = parts.length - apex.length;
  if (extra < 0 || (extra === 0 && apex.length < 2)) return false;
  return apex.every((label, i) => parts[extra + i] === label);
}

const keyOf = (labels: NamePattern["parts"]): string => JSON.stringify(labels);
const cachedTests = new WeakMap<readonly string[], (zone: Labels) => boolean>();

/**
 * Returns a test for whether one of these valid patterns matches a zone. Patterns without wildcards
 * cost one lookup in all.
 */
export function createZoneTest(texts: readonly string[]): (zone: Labels) => boolean {
  const cached = cachedTests.get(texts);
  if (cached !== undefined) return cached;

  const patterns = texts.map((text) => parseNamePattern(text) as NamePattern);
  const isPlain = ({ parts }: NamePattern): boolean =>
    parts.every((part) => typeof part === "string");
  const plain = new Set(patterns.filter(isPlain).map(({ parts }) => keyOf(parts)));
  const wildcards = patterns.filter((pattern) => !isPlain(pattern));

  const test = (zone: Labels): boolean =>
    (plain.size > 0 && plain.has(keyOf(zone))) ||
    wildcards.some((pattern) => matchesNamePattern(pattern, zone));
  cachedTests.set(texts, test);
  return test;
}
