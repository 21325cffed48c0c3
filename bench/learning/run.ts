// SPDX-License-Identifier: Apache-2.0
/**
 * `node bench/learning/run.ts places.csv trips.csv [seeds] [pattern]`: what `learn: on` gains in a simulated world,
 * with the cost of trying. The files are those of bench/location.ts. The seeds take turns with 7 and 16 POPs.
 */
import { inFolder, logLine, tableText } from "../kit.ts";
import { readRoundTrips, SETS } from "../round-trips.ts";
import { type Hour, type Scenario, simulate } from "./world.ts";

const [placesFile, tripsFile, seeds = "4", pattern = ""] = process.argv.slice(2);
if (placesFile === undefined || tripsFile === undefined)
  throw new Error("name places.csv and trips.csv");

const USUAL = { source: "agents", perDay: 200_000, hiddenRatio: 0.25, hours: 72 } as const;
const SCENARIOS: Readonly<Record<string, Scenario>> = {
  "agents, 200,000 a day": USUAL,
  "agents, 20,000 a day": { ...USUAL, perDay: 20_000 },
  "agents, 2,000 a day": { ...USUAL, perDay: 2000 },
  "browsers, 10,000 a day": { ...USUAL, source: "browsers", perDay: 10_000 },
  "agents, 200,000, three quarters without client subnet": { ...USUAL, hiddenRatio: 0.75 },
  "agents, 200,000, from a change of routes on": { ...USUAL, hours: 120, changeHour: 48 },
};
const SHOWN_HOURS = [1, 6, 24, 72];

const trips = readRoundTrips(placesFile, tripsFile);
const sets = [SETS[7], SETS[16]].map((names) =>
  trips.places.filter(({ name }) => names.split(" ").includes(name)),
);

await inFolder(async (folder) => {
  const chosen = Object.entries(SCENARIOS).filter(([label]) => new RegExp(pattern).test(label));
  const rows = chosen.map(([label, scenario]) => {
    const runs = Array.from({ length: Number(seeds) }, (_, seed) => {
      logLine(`${label}: seed ${seed + 1}`);
      return simulate(trips, sets[seed % sets.length]!, scenario, seed + 1, folder).slice(
        scenario.changeHour,
      );
    });
    const mean = (read: (hours: Hour[]) => number): string =>
      (runs.reduce((sum, hours) => sum + read(hours), 0) / runs.length).toFixed(2);
    return [
      label,
      mean((hours) => hours[0]!.mapLossMs),
      ...SHOWN_HOURS.map((hour) => mean((hours) => hours[hour - 1]!.lossMs)),
      mean((hours) => Math.max(...hours.map(({ lossMs }) => lossMs))),
      mean((hours) => hours.reduce((sum, { returns }) => sum + returns, 0)),
    ];
  });
  const head = [
    "samples",
    "map",
    ...SHOWN_HOURS.map((hour) => `hour ${hour}`),
    "worst hour",
    "returns",
  ];
  console.log(tableText({ title: "Simulated loss in ms, with the cost of trying", head, rows }));
});
