// SPDX-License-Identifier: Apache-2.0
/**
 * Formats the notes of an import for the operator: grouped by their effect, the most serious first,
 * and a count of zones at the end.
 */
import { printable } from "../../runtime/terminal/table.ts";
import type { ImportNote } from "./draft.ts";

const HEADINGS = {
  lost: "Lost: not served",
  waiting: "Waiting: not served until you import the keys",
  approximated: "Approximated: some clients get other answers",
  other: "To check: clients or other servers may notice",
  none: "Settings that change no answer",
} as const;

const kindOf = ({ effect }: ImportNote): keyof typeof HEADINGS => effect?.kind ?? "other";

/** Whether clients or other servers may notice what the note describes. */
export const isDifference = (note: ImportNote): boolean => kindOf(note) !== "none";

const formatNote = ({ file, line, text }: ImportNote): string =>
  `${printable(line === 0 ? file : `${file}:${line}`)}: ${printable(text)}\n`;

/** A setting that several zones share has the same note for each. */
const formatDistinct = (notes: readonly ImportNote[]): string =>
  [...new Set(notes.map(formatNote))].join("");

/**
 * Formats the notes of an import that failed. They get no headings, because the last one is the
 * reason for the failure.
 */
export const formatImportFailure = (notes: readonly ImportNote[]): string =>
  formatDistinct(notes.filter(isDifference));

export function formatImportNotes(notes: readonly ImportNote[]): string {
  const byKind = Map.groupBy(notes, kindOf);
  const groups = Object.entries(HEADINGS).flatMap(([kind, heading]) => {
    const group = byKind.get(kind as keyof typeof HEADINGS);
    return group === undefined ? [] : `${heading}\n${formatDistinct(group)}\n`;
  });
  return groups.join("");
}

const ALL_ZONES = "";

/**
 * Counts the exact, inexact and lost zones and names. `served` are the apexes in the new
 * configuration.
 */
export function formatImportSummary(
  notes: readonly ImportNote[],
  served: readonly string[],
): string {
  const effects = notes.flatMap(({ effect }) => (effect && "zone" in effect ? effect : []));
  const lost = effects.filter(({ kind }) => kind === "lost");
  const collectZones = (subset: typeof effects) => new Set(subset.map(({ zone }) => zone));
  const collectNames = (subset: typeof effects) =>
    new Set(subset.flatMap(({ zone, name }) => (name ? `${name} ${zone}` : [])));

  const lostZones = collectZones(lost.filter(({ name }) => name === undefined));
  const noted = collectZones(effects);
  const concerned = notes.flatMap(({ effect, zone }) => (effect ? [] : (zone ?? ALL_ZONES)));
  for (const apex of concerned.includes(ALL_ZONES) ? served : concerned) noted.add(apex);
  const waiting = collectZones(effects.filter(({ kind }) => kind === "waiting"));
  const exact = served.filter((apex) => !noted.has(apex));
  const inexact = served.filter((apex) => noted.has(apex) && !waiting.has(apex));
  const waitingText = waiting.size === 0 ? "" : `, ${waiting.size} waiting for keys`;
  const zones = `${exact.length} exact, ${inexact.length} not exact, ${lostZones.size} lost${waitingText}`;

  const [nameCount, lostNameCount] = [collectNames(effects).size, collectNames(lost).size];
  const names =
    nameCount === 0
      ? ""
      : ` Names in them: ${nameCount - lostNameCount} approximated, ${lostNameCount} lost.`;
  return `Zones: ${zones}.${names}\n`;
}
