// SPDX-License-Identifier: Apache-2.0
/** The result of a benchmark beside other servers: a row for each figure, with the median of each server. */
import { compareRounds, intervalText } from "../compare/ratio.ts";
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

/** Prints the medians and the ratios of `rounds`, and returns the medians. */
export function printRounds(
  title: string,
  labels: Readonly<Record<string, string>>,
  rounds: Readonly<Record<string, readonly Figures[]>>,
): Rows {
  const rows = mediansByRow(rounds);
  printRows(title, labels, rows);
  printRatios(rounds, labels);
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

/** Prints the figures of the first server divided by those of each other one, with the 95 % interval. */
export function printRatios(
  rounds: Readonly<Record<string, readonly Figures[]>>,
  labels: Readonly<Record<string, string>> = {},
): void {
  const [first = "", ...others] = Object.keys(rounds);
  if (others.length === 0) return;

  const valuesOf = (server: string, key: string) =>
    rounds[server]!.flatMap((one) => one[key] ?? []);
  const rows = [...new Set(rounds[first]!.flatMap(Object.keys))].map((key) => {
    const base = valuesOf(first, key);
    const cells = others.map((name) => {
      const head = valuesOf(name, key);
      if (head.length !== base.length || head.includes(0)) return "–";
      return intervalText(compareRounds({ name, unit: "", base, head }));
    });
    return [labels[key] ?? key, ...cells];
  });
  process.stdout.write(`${tableText({ title: `${first} ÷`, head: ["", ...others], rows })}\n`);
}
