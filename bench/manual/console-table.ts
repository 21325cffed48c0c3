// SPDX-License-Identifier: Apache-2.0
/** The table on the console. */
import { figureText, markdownTable } from "./comparison.ts";
import type { Results } from "./results.ts";
import { countText } from "./rows.ts";

const SIZES = { zones: "zones", records: "records in one zone", endpoints: "endpoints" } as const;

const ROWS = {
  overview: "open Overview, ms",
  endpoints: "open the endpoints, ms",
  findEndpoint: "find the last endpoint, ms",
  zones: "open the zones, ms",
  findZone: "find the last zone, ms",
  records: "open the records, ms",
  findRecord: "find the last record, ms",
  filesKiB: "page, script and styles, KiB",
  dataKiB: "data of Overview, KiB",
  restPercent: "server while nobody looks, % of a processor",
  openPercent: "the same with Overview open",
} as const;

interface Case {
  readonly size: Record<keyof typeof SIZES, number>;
  readonly figures: Record<keyof typeof ROWS, number>;
}

/** Null if it was not measured. */
export function consoleTable(results: Results): string | null {
  if (!("console" in results)) return null;
  const { cases } = results.console.results as { readonly cases: readonly Case[] };
  const sizes = Object.entries(SIZES).map(([key, label]) => [
    label,
    ...cases.map(({ size }) => countText(size[key as keyof typeof SIZES])),
  ]);
  const figures = Object.entries(ROWS).map(([key, label]) => [
    label,
    ...cases.map((one) => figureText(one.figures[key as keyof typeof ROWS])),
  ]);
  return markdownTable(["", "small", "large"], [...sizes, ...figures]);
}
