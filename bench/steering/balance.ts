// SPDX-License-Identifier: Apache-2.0
/**
 * `node bench/steering/balance.ts`: how full the fullest POP gets with each way to share clients. Prints the table of
 * docs/load.md and draws its chart.
 */
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { type LoadWorld, runLoadWorld } from "../../test/support/steering/load-world.ts";
import { ROOT } from "../support/kit.ts";
import { barChart } from "../support/svg.ts";

interface Way {
  readonly name: string;
  /** In the chart; not drawn without. */
  readonly label?: string;
  readonly options: Omit<LoadWorld, "seed">;
}

const ways: readonly Way[] = [
  { name: "nearest, with reports", label: "nearest", options: {} },
  { name: "nearest, capacities wrong by up to 30 %", options: { wrongBy: 0.3 } },
  { name: "nearest, without reports", label: "without reports", options: { balanced: false } },
  {
    name: "spread",
    label: "spread",
    options: { policy: { scorer: "geo-latency-inverse", allocator: "wrr" } },
  },
  {
    name: "geo-latency-inverse, wrr-least-loaded",
    label: "wrr-least-loaded",
    options: { policy: { scorer: "geo-latency-inverse", allocator: "wrr-least-loaded" } },
  },
  {
    name: "distance, least-loaded",
    label: "least-loaded",
    options: { policy: { allocator: "least-loaded" } },
  },
];

const percent = (part: number): string => `${Math.round(100 * part)} %`.padStart(8);
process.stdout.write(`${"".padEnd(42)}  always failure   crowd\n`);
const rows = ways.flatMap(({ name, label, options }) => {
  const { steady, failure, crowd } = runLoadWorld({ seed: 1, ...options });
  process.stdout.write(`${name.padEnd(42)}${[steady, failure, crowd].map(percent).join("")}\n`);
  const kind = label === "nearest" ? "ours" : "peer";
  return label === undefined
    ? []
    : [{ label, kind, values: [100 * steady, 100 * failure] } as const];
});
const chart = barChart({
  title: "Load of the fullest POP",
  unit: "percent of its capacity",
  series: ["always", "after the largest POP failed"],
  rows,
  mark: { label: "full", value: 100 },
  digits: 0,
});
writeFileSync(join(ROOT, "docs/balance.svg"), chart);
