// SPDX-License-Identifier: Apache-2.0
/** Formats the output of `azimuth sources` and `azimuth source try`. */
import { cell, printable, tableText } from "../../runtime/terminal/table.ts";
import type { SourceStatus } from "./schemas.ts";
import type { Tried } from "./try.ts";

const STYLES = { ok: "good", pending: "dim", held: "warn", failing: "bad" } as const;

export function formatSources(sources: readonly SourceStatus[], colour: boolean): string {
  if (sources.length === 0) return "There are no sources.\n";
  const numbers = ["TARGETS", "DRAINING", "HELD", "LEFT OUT"];
  const columns = [
    ...["SOURCE", "KIND", "STATUS"].map((heading) => ({ heading })),
    ...numbers.map((heading) => ({ heading, right: true })),
    ...["POOLS", "BY", "CHANGED"].map((heading) => ({ heading })),
  ];
  const rows = sources.map((source) => [
    cell(source.source, "bold"),
    cell(source.kind),
    source.pools.length === 0 ? cell("unused", "dim") : cell(source.status, STYLES[source.status]),
    ...[source.targets, source.draining, source.held, source.leftOut].map((count) => cell(count)),
    ...[source.pools.join(", "), source.lookedUpBy, source.changedAt].map((text) =>
      cell(text || "-"),
    ),
  ]);

  const notes = sources.flatMap(({ source, status, since, reason, warnings }) =>
    [...(reason === "" ? [] : [`${status} since ${since}: ${reason}`]), ...warnings].map(
      (line) => `${printable(`${source}: ${line}`)}\n`,
    ),
  );
  return tableText(columns, rows, colour) + (notes.length === 0 ? "" : `\n${notes.join("")}`);
}

export function formatTriedSource({ endpoints, warnings }: Tried, colour: boolean): string {
  const headings = ["ENDPOINT", "POP", "ADDRESS", "WEIGHT", "CAPACITY", "DRAINING"];
  const rows = endpoints.map(({ id, pop, v4, v6, host, weight, capacity, drain }) => [
    cell(id, "bold"),
    ...[pop, [v4, v6, host].filter(Boolean).join(", "), weight, capacity || "-"].map((value) =>
      cell(value),
    ),
    cell(drain ? "yes" : "-"),
  ]);

  const columns = headings.map((heading) => ({ heading }));
  const table =
    rows.length === 0 ? "The source yields no endpoints.\n" : tableText(columns, rows, colour);
  return table + warnings.map((line) => `warning: ${printable(line)}\n`).join("");
}
