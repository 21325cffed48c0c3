// SPDX-License-Identifier: Apache-2.0
/** A rollout as text for people. */

import { type Cell, cell, paint, printable, tableText } from "../../runtime/terminal/table.ts";
import type { RolloutDocument } from "../../state/revision/documents.ts";
import { timeText } from "./text.ts";

/** What clients get of a revision that changes no policy. */
export const NOT_STAGED =
  "It changes no steering, and only steering is rolled out in stages: it takes effect at 100 %.";
const POLICIES_SHOWN = 5;

export function rolloutText(rollout: RolloutDocument, colour: boolean): string {
  const { revision, percent } = rollout;
  if (revision === 0) return "No revision was rolled out in stages yet.\n";
  if (percent === 100 || percent === 0) {
    const what = percent === 0 ? "was withdrawn" : "is in force for all clients";
    const line = `Revision ${revision} ${what}${momentText(rollout, percent === 0 ? "at" : "since")}.`;
    const late = rollout.obstacles.map((one) => `Not complete yet: ${printable(one)}\n`).join("");
    return `${paint(printable(line), percent === 0 ? "bad" : "good", colour)}\n${late}`;
  }
  const lines = [
    `Revision ${revision} is in force for ${percent} % of the clients${momentText(rollout, "since")}.`,
    ...changesText(rollout),
    nextText(rollout),
    ...rollout.obstacles.map((one) => `The rollout waits: ${one}`),
  ];
  return `${lines.map((line) => `${printable(line)}\n`).join("")}${serversText(rollout, colour)}`;
}

/** A change outside steering reaches no client before it is in force, so the operator is warned. */
function changesText({ policies }: RolloutDocument): readonly string[] {
  if (policies === undefined) return [];
  if (policies.length === 0) return [NOT_STAGED];
  const more =
    policies.length > POLICIES_SHOWN ? ` and ${policies.length - POLICIES_SHOWN} more` : "";
  return [`Policies that it changes: ${policies.slice(0, POLICIES_SHOWN).join(", ")}${more}.`];
}

/** ` since 2026-12-20 09:10:11Z, by ada: reason`. */
function momentText({ since, movedBy, why }: RolloutDocument, word: "at" | "since"): string {
  const time = since === null ? "" : ` ${word} ${timeText(since)}`;
  return `${time}${movedBy === "" ? "" : `, by ${movedBy}`}${why === "" ? "" : `: ${why}`}`;
}

/** The command names the share that its reader sees, so it skips no stage if somebody else was faster. */
function nextText({ next, percent: now }: RolloutDocument): string {
  const command = `\`azimuth rollout promote --after ${now}\``;
  if (next === null) return `It stays at this stage until you run ${command}.`;
  const { percent, inSecs } = next;
  const share = percent === 100 ? "All clients" : `${percent} % of the clients`;
  const wait =
    inSecs === 0
      ? "as soon as all servers and guards allow it"
      : `in ${durationText(inSecs)} at the earliest`;
  return `${share} get it ${wait}. To advance now, run ${command}.`;
}

function serversText({ servers }: RolloutDocument, colour: boolean): string {
  const rows = servers.flatMap(({ name, percent, guards }): Cell[][] => {
    const about = [cell(name, "bold"), cell(`${percent} %`)];
    if (guards.length === 0) return [[...about, cell(""), cell("")]];
    return guards.map(({ guard, holds, text }, i) => [
      ...(i === 0 ? about : [cell(""), cell("")]),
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

/** `1h 5m`, `40s`: the two largest units. */
function durationText(secs: number): string {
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
