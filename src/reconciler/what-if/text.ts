// SPDX-License-Identifier: Apache-2.0
/**
 * Formats the report of `azimuth what-if` for the terminal. Each case gets a heading. Cases in
 * which clients move also get tables of the POPs' shares and of the moves.
 */

import { policyText } from "../../base/common/alias-id.ts";
import { getOrCompute } from "../../base/common/remembered.ts";
import { type Cell, cell, paint, printable, tableText } from "../../runtime/terminal/table.ts";
import type { WhatIfCase, WhatIfReport } from "../../state/documents/databases.ts";

/** The most names that a heading lists. The rest are only counted. */
const NAMES_MAX = 3;
/** The most regions that are listed for one move. */
const REGIONS_MAX = 4;

export function formatWhatIfReport(report: WhatIfReport, colour: boolean): string {
  // Cases with the same results have the same `pops` object, and share one table.
  const byResult = new Map<WhatIfCase["pops"], WhatIfCase[]>();
  const headingsWithoutTable: string[] = [];
  const shownPops = new Set<string>();
  const movingFirst = report.cases.toSorted((a, b) => Number(b.moved > 0) - Number(a.moved > 0));
  for (const whatIfCase of movingFirst) {
    // A POP's utilisation (`filled`) deserves a table even if no client moves, but only once.
    const hasNewFullness = whatIfCase.pops.some(
      ({ pop, filled }) => filled !== null && !shownPops.has(pop),
    );
    for (const { pop } of whatIfCase.pops) shownPops.add(pop);
    if (whatIfCase.moved > 0 || hasNewFullness)
      getOrCompute(byResult, whatIfCase.pops, () => []).push(whatIfCase);
    else headingsWithoutTable.push(formatHeading(whatIfCase, colour));
  }

  const tables = byResult.values().map((cases) => {
    const headings = cases.map((whatIfCase) => formatHeading(whatIfCase, colour));
    return headings.join("") + formatCaseTables(cases[0]!, colour);
  });
  const parts = [formatNotes(report), ...tables, headingsWithoutTable.join("")];
  return parts.filter((part) => part !== "").join("\n");
}

function formatNotes({ warnings, skippedLines, added, gone }: WhatIfReport): string {
  const notes = (warnings ?? []).map((line) => `warning: ${line}`);
  if (skippedLines !== 0) notes.push(`Skipped lines without an IP address: ${skippedLines}.`);
  if (added.length > 0) notes.push(`Newly steered: ${formatFirstNames(added, NAMES_MAX)}`);
  if (gone.length > 0) notes.push(`No longer steered: ${formatFirstNames(gone, NAMES_MAX)}`);
  return notes.map((line) => `${printable(line)}\n`).join("");
}

function formatHeading(whatIfCase: WhatIfCase, colour: boolean): string {
  const { names, moved, scopeBits } = whatIfCase;
  const policy = [...new Set(whatIfCase.policies.map((id) => id && policyText(id)))].join(" → ");
  const head = `${formatFirstNames(names, NAMES_MAX)} (policy ${policy}): `;
  const result = moved === 0 ? "no client moves" : `${percent(moved)} of the clients move`;

  const bits = scopeBits.map((length) => `/${length.toFixed(1)}`);
  const scope =
    bits[0] === bits[1]
      ? ""
      : `The average ECS scope of answers changes from ${bits[0]} to ${bits[1]}.\n`;
  return `${paint(head + result, moved === 0 ? "plain" : "bold", colour)}\n${scope}${formatSiteMove(whatIfCase)}${formatRoundTrips(whatIfCase)}`;
}

function formatRoundTrips({ roundTrips }: WhatIfCase): string {
  if (roundTrips === undefined) return "";
  const { networks, unmeasured, ms, lostMs } = roundTrips;

  const unmeasuredLine =
    unmeasured === 0
      ? ""
      : `Networks without a measurement for the POP that they get: ${unmeasured}.\n`;
  if (networks === 0) return unmeasuredLine;

  const [trip, lost] = [ms, lostMs].map((pair) =>
    pair.map((value) => value.toFixed(1)).join(" → "),
  );
  return `Mean round trip of ${networks} ${networks === 1 ? "network" : "networks"}: ${trip} ms. Longer than to the best POP by: ${lost} ms.\n${unmeasuredLine}`;
}

/**
 * Describes the move of the resolvers that are located by the server which they query (`client:
 * site`). A null stands for a version without that option.
 */
function formatSiteMove({ site }: WhatIfCase): string {
  if (site === undefined) return "";
  const [before, after] = site.map((pops) => pops ?? "the POP of their own address");
  return `Resolvers without client subnet that ask this server go to ${after}; before the change they went to ${before}.\n`;
}

function formatCaseTables({ pops, moves, moreMoves }: WhatIfCase, colour: boolean): string {
  const hasLoad = pops.some(({ filled }) => filled !== null);
  const columns = [
    { heading: "POP" },
    { heading: "BEFORE", right: true },
    { heading: "AFTER", right: true },
    ...(hasLoad ? [{ heading: "FULL", right: true } as const] : []),
  ] as const;
  const rows = pops.map(({ pop, before, after, filled }): Cell[] => [
    cell(pop),
    cell(percent(before)),
    cell(percent(after), before.toFixed(3) === after.toFixed(3) ? "plain" : "bold"),
    ...(hasLoad ? [createFullnessCell(filled)] : []),
  ]);

  const moveRows = moves.map(({ part, from, to, regions }): Cell[] => [
    cell(percent(part)),
    cell(from),
    cell(to),
    cell(formatFirstNames(regions, REGIONS_MAX)),
  ]);
  const more = moreMoves === 0 ? "" : `and ${moreMoves} more\n`;
  const moveColumns = [
    { heading: "MOVE", right: true },
    { heading: "FROM" },
    { heading: "TO" },
    { heading: "REGIONS" },
  ] as const;
  const moveText =
    moveRows.length === 0 ? "" : `\n${tableText(moveColumns, moveRows, colour)}${more}`;

  return `${tableText(columns, rows, colour)}${moveText}`;
}

/** A POP is marked as bad above its capacity, and with a warning above 85 % of it. */
function createFullnessCell(filled: number | null): Cell {
  if (filled === null) return cell("");
  return cell(percent(filled), filled > 1 ? "bad" : filled > 0.85 ? "warn" : "plain");
}

/** `12.3 %`; a share above zero is never printed as 0.0. */
export function percent(part: number): string {
  const text = (100 * part).toFixed(1);
  return part > 0 && text === "0.0" ? "< 0.1 %" : `${text} %`;
}

function formatFirstNames(list: readonly string[], countMax: number): string {
  const more = list.length - countMax;
  return `${list.slice(0, countMax).join(", ")}${more > 0 ? ` and ${more} more` : ""}`;
}
