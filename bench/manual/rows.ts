// SPDX-License-Identifier: Apache-2.0
/** The rows of the comparisons, from the result files of the benchmarks. */

import type { WorkloadName } from "../peers/kinds.ts";
import type { Medians, PeersResult } from "../peers/result.ts";
import { median } from "../support/kit.ts";
import type { Comparison, ServerName } from "./comparison.ts";
import type { Results } from "./results.ts";

/** Servers by their names in result files. */
export const SERVER_OF: Readonly<Record<string, ServerName>> = {
  azimuth: "Azimuth",
  "azimuth-native": "Azimuth",
  nsd: "NSD",
  knot: "Knot",
  knotd: "Knot",
  gdnsd: "gdnsd",
  bind: "BIND",
  named: "BIND",
  unbound: "Unbound",
};

type Figure = number | null | undefined;

export function valuesOf(figures: readonly (readonly [string, Figure])[]): Comparison["values"] {
  const measured = figures.filter(([name, value]) => name in SERVER_OF && Number.isFinite(value));
  return Object.fromEntries(measured.map(([name, value]) => [SERVER_OF[name], value]));
}

export function mediansOf(results: Results, workload: WorkloadName): readonly Medians[] {
  const { peers } = results[workload === "W3" ? "large" : "answers"]
    .results as PeersResult["results"];
  // BIND does not steer, so its figures would not compare like with like.
  return peers.medians.filter((one) => one.workload === workload && one.server !== "bind");
}

/** Rows from the comparison with other servers, by name: the README has some of them too. */
export function peerRows(results: Results) {
  const row = (label: string, workload: WorkloadName, of: (m: Medians) => Figure): Comparison => {
    const values = valuesOf(mediansOf(results, workload).map((one) => [one.server, of(one)]));
    return { label, values };
  };
  const rate = (label: string, workload: WorkloadName): Comparison => ({
    ...row(label, workload, (one) => one.highestRate),
    isRate: true,
  });
  const saved = (one: Medians): Figure => one.savedStartMs;
  const p50 = (one: Medians): Figure => one.at100k?.p50Micros;
  const p99 = (one: Medians): Figure => one.at100k?.p99Micros;
  const start = (one: Medians): Figure => one.startMs;
  const edit = (one: Medians): Figure => one.editMs;
  const memory = ({ rssMiB, pssMiB }: Medians): Figure => rssMiB && Math.max(rssMiB, pssMiB ?? 0);
  return {
    staticRate: rate("answers per second, small zone", "W1"),
    largeRate: rate("answers per second, large zone", "W3"),
    staticP50: row("small zone, median latency, µs", "W1", p50),
    staticP99: row("small zone, 99th percentile, µs", "W1", p99),
    smallStart: row("small zone: first start, ms", "W1", start),
    smallRestart: row("small zone: restart, ms", "W1", saved),
    smallMemory: row("small zone: memory, MiB", "W1", memory),
    largeStart: row("large zone: first start, ms", "W3", start),
    largeRestart: row("large zone: restart, ms", "W3", saved),
    largeMemory: row("large zone: memory, MiB", "W3", memory),
    edit: row("edit of the file, large zone, ms", "W3", edit),
  } satisfies Record<string, Comparison>;
}

export const countText = (count: number): string => count.toLocaleString("en");

interface UpdatesResult {
  readonly rows: readonly { names: number; server: string; rest: { servedMs: number }[] }[];
}

export function updateRows(results: Results): readonly Comparison[] {
  const { rows } = results.updates.results as UpdatesResult;
  return [...Map.groupBy(rows, ({ names }) => names)].map(([names, servers]) => ({
    label: `UPDATE, ${countText(names)} names, ms`,
    values: valuesOf(
      servers.map(({ server, rest }) => [server, median(rest.map((one) => one.servedMs))]),
    ),
  }));
}

interface TransferFigures {
  readonly records: number;
  readonly rows: readonly { readonly name: string; readonly ms: number }[];
}

export function transferRows(results: Results): readonly Comparison[] {
  const row = (direction: string, { records, rows }: TransferFigures): Comparison => ({
    label: `${direction} AXFR, ${countText(records)} records, ms`,
    values: valuesOf(rows.map(({ name, ms }) => [name, ms])),
  });
  return [
    row("outgoing", (results["transfer-out"].results as { axfr: TransferFigures }).axfr),
    row("incoming", (results["transfer-in"].results as { "axfr-in": TransferFigures })["axfr-in"]),
  ];
}
