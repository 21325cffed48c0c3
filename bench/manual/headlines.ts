// SPDX-License-Identifier: Apache-2.0
/** The table and the chart of the README: what Azimuth is built for, and where other servers are ahead. */
import type { Rows } from "../peers/figures.ts";
import { barChart, type ChartRow } from "../support/svg.ts";
import { type Comparison, comparisonTable } from "./comparison.ts";
import { cdnRate, readXdpCost } from "./paired-tables.ts";
import { overloadRows } from "./part-rows.ts";
import type { PartName } from "./parts.ts";
import type { Results } from "./results.ts";
import { peerRows, valuesOf } from "./rows.ts";

/** The benchmarks behind the table. */
const PARTS: readonly PartName[] = [
  "xdp",
  "cdn",
  "signed-steering",
  "overload",
  "answers",
  "large",
];

export function tabulateHeadlines(results: Results): string {
  const { smallMemory, largeStart } = peerRows(results);
  const rows = [
    compareXdp(results),
    cdnRate(results),
    compareSigned(results),
    overloadRows(results)["regular"],
    smallMemory,
    largeStart,
  ];
  return `${comparisonTable(rows.filter((row) => row !== undefined))}\n\n${nameSources(results)}`;
}

function compareXdp(results: Results): Comparison {
  const values = valuesOf([
    ["azimuth", readXdpCost(results, "azimuth-xdp")],
    ["knot", readXdpCost(results, "knot-xdp")],
  ]);
  return { label: "a CDN's query at XDP, CPU µs", values };
}

function compareSigned(results: Results): Comparison | undefined {
  if (!("signed-steering" in results)) return undefined;
  const { rows } = results["signed-steering"].results as { readonly rows: Rows };
  const values = valuesOf(Object.entries(rows["steered"]!));
  return { label: "signed steered answers per second", isRate: true, values };
}

/** Figures of different machines must not pass for one run. */
function nameSources(results: Results): string {
  const sources = PARTS.filter((name) => name in results).map((name) => {
    const { commit, cores, cpu } = results[name].environment;
    return `commit ${commit} on ${cores} × ${cpu}`;
  });
  const [source, ...others] = new Set(sources);
  return others.length === 0
    ? `All rows are of ${source}.`
    : "The rows are of several commits or machines.";
}

const BARS: Readonly<Record<string, Omit<ChartRow, "values">>> = {
  "bare-xdp": { label: "frame sent back", kind: "limit" },
  "azimuth-xdp": { label: "Azimuth, XDP", kind: "ours" },
  "azimuth-xdp-signed": { label: "the same, signed", kind: "ours" },
  "knot-xdp": { label: "Knot, XDP", kind: "peer" },
  azimuth: { label: "Azimuth, sockets", kind: "ours" },
  gdnsd: { label: "gdnsd, sockets", kind: "peer" },
};

/** The text of an SVG file. */
export function drawHeadlineChart(results: Results): string {
  const rows = Object.entries(BARS).flatMap(([side, bar]) => {
    const micros = readXdpCost(results, side);
    return micros === undefined ? [] : { ...bar, values: [micros] };
  });
  return barChart({
    title: "What one steered answer costs, for the queries of a CDN",
    unit: "µs of processor time; less is better",
    series: [],
    rows,
    digits: 1,
  });
}
