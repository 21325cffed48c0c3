// SPDX-License-Identifier: Apache-2.0
/**
 * `node bench/steering/learning/run.ts places.csv trips.csv [seeds] [pattern]`: what `learn: on` gains in a simulated world,
 * with the cost of trying. The files are those of bench/steering/location.ts. Each seed draws a set of POPs, and the pattern
 * selects scenarios.
 *
 * The manual has the seeds 101-120. Tune with others, or its figures say nothing about an operator's own POPs.
 */
import { inFolder, logLine, tableText } from "../../support/kit.ts";
import { readRoundTrips } from "../round-trips.ts";
import { drawPops, type Hour, type Scenario, simulate } from "./world.ts";

const [placesFile, tripsFile, seedRange = "101-120", pattern = "^(agents|browsers)$"] =
  process.argv.slice(2);
if (placesFile === undefined || tripsFile === undefined)
  throw new Error("name places.csv and trips.csv");
if (!/^\d+(-\d+)?$/.test(seedRange)) throw new Error("give the seeds as 7, or as 1-6");

const USUAL = { source: "agents", perDay: 200_000, hiddenRatio: 0.25, hours: 72 } as const;
const SCENARIOS: Readonly<Record<string, Scenario>> = {
  agents: USUAL,
  browsers: { ...USUAL, source: "browsers", perDay: 10_000 },
  "agents, 20,000 a day": { ...USUAL, perDay: 20_000 },
  "agents, 2,000 a day": { ...USUAL, perDay: 2000 },
  "agents, three quarters without client subnet": { ...USUAL, hiddenRatio: 0.75 },
  "agents, from a change of routes on": { ...USUAL, hours: 120, changeHour: 48 },
};
const SHOWN_HOURS = [1, 6, 24, 72];

const trips = readRoundTrips(placesFile, tripsFile);
const [first, last = first] = seedRange.split("-").map(Number) as [number, number?];
const seeds = Array.from({ length: last - first + 1 }, (_, i) => first + i);
const chosen = Object.entries(SCENARIOS).filter(([label]) => new RegExp(pattern).test(label));

const findMean = (runs: readonly Hour[][], read: (hours: Hour[]) => number): number =>
  runs.reduce((sum, hours) => sum + read(hours), 0) / runs.length;
const readMapLoss = (hours: Hour[]): number => hours.at(-1)!.mapLossMs;

function formatPartLeft(runs: readonly Hour[][]): string {
  const ratio = findMean(runs, (hours) => hours.at(-1)!.lossMs) / findMean(runs, readMapLoss);
  return `${Math.round(100 * ratio)} %`;
}

await inFolder(async (folder) => {
  const sets = seeds.map((seed) => {
    const pops = drawPops(trips, seed);
    const runs = chosen.map(([, scenario]) =>
      simulate(trips, pops, scenario, seed, folder).slice(scenario.changeHour),
    );
    const parts = runs.map((hours) => formatPartLeft([hours]));
    const row = [`${seed}`, `${pops.length}`, readMapLoss(runs[0]!).toFixed(2), ...parts];
    logLine(row.join("  "));
    return { runs, row };
  });
  console.log(
    tableText({
      title: "Part of the map's loss that is left after three days",
      head: ["seed", "POPs", "map, ms", ...chosen.map(([label]) => label)],
      rows: sets.map(({ row }) => row),
    }),
  );

  const rows = chosen.map(([label], i) => {
    const runs = sets.map((set) => set.runs[i]!);
    const means = [
      readMapLoss,
      ...SHOWN_HOURS.map((hour) => (hours: Hour[]) => hours[hour - 1]!.lossMs),
      (hours: Hour[]) => Math.max(...hours.map(({ lossMs }) => lossMs)),
      (hours: Hour[]) => hours.reduce((sum, { returns }) => sum + returns, 0),
    ].map((read) => findMean(runs, read).toFixed(2));
    return [label, ...means, formatPartLeft(runs)];
  });
  const hours = SHOWN_HOURS.map((hour) => `hour ${hour}`);
  const head = ["samples", "map", ...hours, "worst hour", "returns", "left"];
  console.log(tableText({ title: "Mean loss in ms, with the cost of trying", head, rows }));
});
