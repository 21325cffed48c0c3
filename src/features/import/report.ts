// SPDX-License-Identifier: Apache-2.0
/** The notes of an import as an operator reads them: what changes answers first, and a count at the end. */
import { printable } from "../../runtime/terminal/table.ts";
import type { ImportNote } from "./draft.ts";

const HEADINGS = {
  lost: "Lost: not served",
  waiting: "Waiting: not served until you import the keys",
  approximated: "Approximated: some clients get other answers",
  other: "To check: clients or other servers may notice",
  none: "Settings that change no answer",
} as const;

export const kindOf = ({ effect }: ImportNote): keyof typeof HEADINGS => effect?.kind ?? "other";

const lineOf = ({ file, line, text }: ImportNote): string =>
  `${printable(line === 0 ? file : `${file}:${line}`)}: ${printable(text)}\n`;

/** Of an import without a result. Its last note is the reason, and no heading fits that. */
export const failureText = (notes: readonly ImportNote[]): string =>
  notes
    .filter((one) => kindOf(one) !== "none")
    .map(lineOf)
    .join("");

export function notesText(notes: readonly ImportNote[]): string {
  const byKind = Map.groupBy(notes, kindOf);
  const groups = Object.entries(HEADINGS).flatMap(([kind, heading]) => {
    const own = byKind.get(kind as keyof typeof HEADINGS);
    return own === undefined ? [] : `${heading}\n${[...new Set(own.map(lineOf))].join("")}\n`;
  });
  return groups.join("");
}

/** `served`: the apexes in the new configuration. */
export function countText(notes: readonly ImportNote[], served: readonly string[]): string {
  const effects = notes.flatMap(({ effect }) => (effect && "zone" in effect ? effect : []));
  const lost = effects.filter(({ kind }) => kind === "lost");
  const zonesOf = (some: typeof effects) => new Set(some.map(({ zone }) => zone));
  const namesOf = (some: typeof effects) =>
    new Set(some.flatMap(({ zone, name }) => (name ? `${name} ${zone}` : [])));
  const lostZones = zonesOf(lost.filter(({ name }) => name === undefined));
  const noted = zonesOf(effects);
  const waiting = zonesOf(effects.filter(({ kind }) => kind === "waiting"));
  const exact = served.filter((one) => !noted.has(one));
  const inexact = served.filter((one) => noted.has(one) && !waiting.has(one));
  const signed = waiting.size === 0 ? "" : `, ${waiting.size} waiting for keys`;
  const zones = `${exact.length} exact, ${inexact.length} not exact, ${lostZones.size} lost${signed}`;
  const [all, lostNames] = [namesOf(effects).size, namesOf(lost).size];
  const names =
    all === 0 ? "" : ` Names in them: ${all - lostNames} approximated, ${lostNames} lost.`;
  return `Zones: ${zones}.${names}\n`;
}
