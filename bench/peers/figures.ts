// SPDX-License-Identifier: Apache-2.0
/** The result of a benchmark beside other servers: a row for each figure, with the median of each server. */
import { median, round, tableText } from "../support/kit.ts";

/** The figures of one server in one round, by the key of their row. */
export type Figures = Readonly<Record<string, number>>;

/** Medians by row and server. A server that has no figure in a row is missing there. */
export type Rows = Readonly<Record<string, Readonly<Record<string, number>>>>;

/** `rounds`: by server, as `interleave` returns them. */
export function mediansByRow(rounds: Readonly<Record<string, readonly Figures[]>>): Rows {
  const rows: Record<string, Record<string, number>> = {};
  for (const [server, all] of Object.entries(rounds)) {
    for (const key of new Set(all.flatMap(Object.keys))) {
      rows[key] ??= {};
      rows[key][server] = round(median(all.flatMap((one) => one[key] ?? [])), 2);
    }
  }
  return rows;
}

export function printRows(
  title: string,
  labels: Readonly<Record<string, string>>,
  rows: Rows,
): void {
  const servers = [...new Set(Object.values(rows).flatMap(Object.keys))];
  const lines = Object.entries(labels).map(([key, label]) => [
    label,
    ...servers.map((server) => rows[key]?.[server] ?? "–"),
  ]);
  process.stdout.write(`${tableText({ title, head: ["", ...servers], rows: lines })}\n`);
}
