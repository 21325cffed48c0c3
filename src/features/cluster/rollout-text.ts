// SPDX-License-Identifier: Apache-2.0
/**
 * Formats the state of a staged rollout for `azimuth rollout`: its stage, the next step, and what
 * the guards of each server measure. A stage is the percentage of the clients that get the new
 * revision, and a "move" changes it: 100 completes the rollout, and 0 withdraws it. A guard is a
 * check for harm, which `holds` while it finds none.
 */

import { type Cell, cell, paint, printable, tableText } from "../../runtime/terminal/table.ts";
import type { RolloutDocument } from "../../state/revision/documents.ts";
import { formatIsoSeconds } from "./text.ts";

export const NOT_STAGED =
  "It changes no steering, and only steering is rolled out in stages: it takes effect at 100 %.";
const POLICIES_SHOWN = 5;

export function formatRollout(rollout: RolloutDocument, colour: boolean): string {
  const { revision, percent } = rollout;
  if (revision === 0) return "No revision was rolled out in stages yet.\n";

  if (percent === 100 || percent === 0) {
    const outcome = percent === 0 ? "was withdrawn" : "is in force for all clients";
    const line = `Revision ${revision} ${outcome}${describeLastMove(rollout, percent === 0 ? "at" : "since")}.`;
    const obstacles = rollout.obstacles
      .map((obstacle) => `Not complete yet: ${printable(obstacle)}\n`)
      .join("");
    return `${paint(printable(line), percent === 0 ? "bad" : "good", colour)}\n${obstacles}`;
  }

  const lines = [
    `Revision ${revision} is in force for ${percent} % of the clients${describeLastMove(rollout, "since")}.`,
    ...describePolicies(rollout),
    describeNextStage(rollout),
    ...rollout.obstacles.map((obstacle) => `The rollout waits: ${obstacle}`),
  ];
  return `${lines.map((line) => `${printable(line)}\n`).join("")}${formatGuardTable(rollout, colour)}`;
}

/**
 * Names the policies that the revision changes. If it changes none, no client gets anything of it
 * before 100 %, so the operator is warned.
 */
function describePolicies({ policies }: RolloutDocument): readonly string[] {
  if (policies === undefined) return [];
  if (policies.length === 0) return [NOT_STAGED];
  const more =
    policies.length > POLICIES_SHOWN ? ` and ${policies.length - POLICIES_SHOWN} more` : "";
  return [`Policies that it changes: ${policies.slice(0, POLICIES_SHOWN).join(", ")}${more}.`];
}

/** Describes the last move, for example ` since 2026-12-20 09:10:11Z, by ada: reason`. */
function describeLastMove({ since, movedBy, why }: RolloutDocument, word: "at" | "since"): string {
  const time = since === null ? "" : ` ${word} ${formatIsoSeconds(since)}`;
  return `${time}${movedBy === "" ? "" : `, by ${movedBy}`}${why === "" ? "" : `: ${why}`}`;
}

/**
 * Describes the next stage. The suggested command names the present share, so that it skips no
 * stage if somebody else promotes first.
 */
function describeNextStage({ next, percent: presentPercent }: RolloutDocument): string {
  const command = `\`azimuth rollout promote --after ${presentPercent}\``;
  if (next === null) return `It stays at this stage until you run ${command}.`;

  const { percent, inSecs } = next;
  const share = percent === 100 ? "All clients" : `${percent} % of the clients`;
  const wait =
    inSecs === 0
      ? "as soon as all servers and guards allow it"
      : `in ${formatDuration(inSecs)} at the earliest`;
  return `${share} get it ${wait}. To advance now, run ${command}.`;
}

function formatGuardTable({ servers }: RolloutDocument, colour: boolean): string {
  const rows = servers.flatMap(({ name, percent, guards }): Cell[][] => {
    const serverCells = [cell(name, "bold"), cell(`${percent} %`)];
    if (guards.length === 0) return [[...serverCells, cell(""), cell("")]];
    return guards.map(({ guard, holds, text }, i) => [
      ...(i === 0 ? serverCells : [cell(""), cell("")]),
      cell(guard, holds ? "good" : "bad"),
      cell(text),
    ]);
  });

  const columns = [
    { heading: "SERVER" },
    { heading: "CLIENTS", right: true } as const,
    { heading: "GUARD" },
    { heading: "MEASURED" },
  ];
  return tableText(columns, rows, colour);
}

/** Formats a duration with at most its two largest units, such as `1h 5m` or `40s`. */
function formatDuration(secs: number): string {
  const parts = [
    [Math.floor(secs / 86_400), "d"],
    [Math.floor(secs / 3600) % 24, "h"],
    [Math.floor(secs / 60) % 60, "m"],
    [secs % 60, "s"],
  ] as const;

  const first = parts.findIndex(([count]) => count > 0);
  const shown = parts.slice(first, first + 2).filter(([count]) => count > 0);
  return shown.map(([count, unit]) => `${count}${unit}`).join(" ");
}
