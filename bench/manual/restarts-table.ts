// SPDX-License-Identifier: Apache-2.0
/** The table of bench/restarts/restarts.ts, for the terminal and the manual. */
import type { QueryCount } from "../../test/machine/steady-queries.ts";
import type { Table } from "../support/kit.ts";
import { countText } from "./rows.ts";

export const EVENTS = ["restart", "kill", "upgrade"] as const;

/** One count for each round; none where the server has no such command. */
export interface RestartFigures extends Record<(typeof EVENTS)[number], readonly QueryCount[]> {
  readonly name: string;
  /** Queries per second that were asked for. */
  readonly rate: number;
}

export function tabulateRestarts(sides: readonly RestartFigures[]): Table {
  const rows = sides.map((side) => {
    const slowest = Math.min(...EVENTS.flatMap((event) => side[event].map(({ rate }) => rate)));
    // The first and the last millisecond make a run look a little slower.
    const rate = slowest > 0.99 * side.rate ? side.rate : slowest;
    return [side.name, countText(rate), ...EVENTS.map((event) => describeWorst(side[event]))];
  });
  return {
    title: "most lost queries, and the longest delay",
    head: ["", "queries per second", "`systemctl restart`", "`kill -9`", "upgrade"],
    rows,
  };
}

function describeWorst(counts: readonly QueryCount[]): string {
  if (counts.length === 0) return "–";

  const lost = Math.max(...counts.map(({ lost, wrong }) => lost + wrong));
  const delayMs = Math.max(...counts.map(({ longestDelayMs }) => longestDelayMs));
  return `${countText(lost)} (${countText(Math.round(delayMs))} ms)`;
}
