// SPDX-License-Identifier: Apache-2.0
/**
 * The milliseconds that clients lose against their best POP, by measured round trips between cities.
 *
 *     node bench/steering/location.ts places.csv trips.csv [all | rules | held-out]
 *
 * places.csv has the columns id, name, country, state_abbv, latitude and longitude, and trips.csv source, destination
 * and avg, as WonderNetwork publishes them. Each city is a client in its own region, so errors of a database come on
 * top. Only the clients of `rules` were used to choose the rules of src/steering/geo/routes.ts; `held-out` is the other half.
 */

import { hash } from "node:crypto";
import { defaultCountryFile } from "../../src/base/system/default-country.ts";
import { compileMap } from "../../src/reconciler/compile/map.ts";
import { loadConfigText } from "../../src/state/config/load.ts";
import type { Region } from "../../src/steering/geo/types.ts";
import { policyFields } from "../../src/steering/resource/schema/schema.ts";
import { indexEndpoints } from "../../src/steering/rules/endpoints.ts";
import { createGroups } from "../../src/steering/rules/groups.ts";
import { buildPolicyStructure } from "../../src/steering/rules/lines.ts";
import { ALL_FAMILIES, sharesToEntries } from "../../src/steering/rules/overlay.ts";
import { createPlanner } from "../../src/steering/rules/planner.ts";
import { computePreferences } from "../../src/steering/rules/preferences.ts";
import {
  computeRowSiteLoads,
  buildBalanceRows as rowsOfPolicies,
} from "../../src/steering/rules/rows.ts";
import { computeGroupStrength } from "../../src/steering/rules/strength.ts";
import { UP } from "../../test/unit/steering/rules/world.ts";
import { percentile, tableText } from "../support/kit.ts";
import { type Place, readRoundTrips, SETS } from "./round-trips.ts";

const [PLACES, TRIPS, CLIENTS = "held-out"] = process.argv.slice(2);
if (PLACES === undefined || TRIPS === undefined) throw new Error("name places.csv and trips.csv");

const DRAWS = 500;
const [POPS_MIN, POPS_MAX] = [3, 30];
const WEST = /^NA\/US\/(CA|OR|WA|NV|AZ|UT)$/;
const MAPS = {
  "`country: default`": { country: "default", default: "EU" },
  "`database: builtin`": { database: "builtin" },
};

const { listed, places, msOf } = readRoundTrips(PLACES, TRIPS);
const halfOf = ({ name }: Place) => (hash("sha256", name, "buffer")[0]! & 1 ? "held-out" : "rules");
const clients = places.filter((one) => CLIENTS === "all" || halfOf(one) === CLIENTS);

function stateOf(map: object, pops: readonly Place[], preset = "nearest") {
  const config = {
    pops: Object.fromEntries(
      pops.map(({ id, latitude, longitude, country }) => [
        `p${id}`,
        { latitude, longitude, country },
      ]),
    ),
    pools: {
      web: {
        endpoints: Object.fromEntries(
          pops.map(({ id }, i) => [`e${id}`, { pop: `p${id}`, v4: `192.0.2.${i + 1}` }]),
        ),
      },
    },
    maps: { world: map },
    policies: { web: { pool: "web", preset } },
    zones: {},
  };
  const options = { defaultCountryFile: defaultCountryFile() };
  const { value, faults } = loadConfigText(
    "azimuth.yaml",
    Buffer.from(JSON.stringify(config)),
    options,
  );
  if (value === null) throw new Error(faults[0]?.detail);
  return value.state;
}

/** For each of the regions, the weights of its POPs in the plan of a server that has no reports. */
function planWeights(state: ReturnType<typeof stateOf>, regions: readonly Region[]) {
  const table = createGroups(indexEndpoints(state));
  const structure = buildPolicyStructure(state.policies[0]!, regions, table);
  const { index, groups } = table;
  const facts = index.endpoints.map(() => UP);
  const strengths = groups.map((group) => computeGroupStrength(group, index, facts, 0));
  const planner = createPlanner(structure, strengths, 0);
  const plans = regions.map((_, region) => planner(region));

  const input = { policies: [{ structure, plans }], index, groups, strengths, loads: new Map() };
  const rows = rowsOfPolicies(input);
  const preferred = computePreferences(input, rows, computeRowSiteLoads(input, rows));
  return plans.map((plan, region) => {
    const shares = preferred[region]!.map(({ group: site, part }) => ({
      group: rows.groupAt[0]![site]!,
      part,
    }));
    const entries =
      shares.length > 0 ? sharesToEntries(shares, ALL_FAMILIES, strengths) : plan.entries;
    return entries.map(({ group, part }) => ({ pop: groups[group]!.pop!.id, weight: part }));
  });
}

/** By client; without those that have not measured all POPs. */
function lossesOf(
  map: object,
  regions: readonly Region[],
  pops: readonly Place[],
  preset?: string,
): [Place, number][] {
  const weights = planWeights(stateOf(map, pops, preset), regions);
  return clients.flatMap((client, i): [Place, number][] => {
    const ms = new Map(pops.map((pop) => [`p${pop.id}`, msOf(client, pop) ?? Number.NaN]));
    const weighted = mean(weights[i]!.map(({ pop, weight }) => weight * ms.get(pop)!));
    const loss =
      weighted / mean(weights[i]!.map(({ weight }) => weight)) - Math.min(...ms.values());
    return Number.isNaN(loss) ? [] : [[client, loss]];
  });
}

const mean = (values: readonly number[]): number =>
  values.reduce((sum, one) => sum + one, 0) / values.length;

/** The region of each client. */
function locateClients(map: object): Region[] {
  const { regions } = compileMap({ map: stateOf(map, places.slice(0, 1)).maps[0]!, pops: [] });
  const byName = new Map(regions.map((region) => [region.name, region]));
  return clients.map(({ location, home }) => byName.get(location) ?? byName.get(home)!);
}

const lossText = (ms: number[]): string =>
  `${mean(ms).toFixed(1)} (${Math.round(percentile(ms, 0.95))})`;

function drawn(seed: number): Place[] {
  const order = places.map((one) => [hash("sha256", `${seed} ${one.name}`), one] as const);
  const count = POPS_MIN + (seed % (POPS_MAX - POPS_MIN + 1));
  return order
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .slice(0, count)
    .map(([, one]) => one);
}

const named = (names: string): Place[] =>
  places.filter(({ name }) => names.split(" ").includes(name));
const sets = [
  ...Object.values(SETS).map((names) => [named(names)]),
  Array.from({ length: DRAWS }, (_, seed) => drawn(seed)),
];
const rows = Object.entries(MAPS).flatMap(([label, map]) => {
  const regions = locateClients(map);
  const all = sets.map((draws) => draws.flatMap((pops) => lossesOf(map, regions, pops)));
  const row = (title: string, counts: (client: Place) => boolean) => [
    title,
    ...all.map((losses) => {
      const ms = losses.flatMap(([client, loss]) => (counts(client) ? loss : []));
      return lossText(ms);
    }),
  ];
  return [
    row(label, () => true),
    row(`${label}, western US`, ({ location }) => WEST.test(location)),
  ];
});
const head = [
  "map",
  ...Object.values(SETS).map((names) => `${named(names).length} POPs`),
  `${DRAWS} drawn sets`,
];
console.log(
  `${clients.length} clients of ${places.length} cities; ${listed.length - places.length} are misplaced`,
);
console.log(tableText({ title: "Loss in ms: mean (95th percentile)", head, rows }));

const builtin = MAPS["`database: builtin`"];
const located = locateClients(builtin);
const presetRows = policyFields.shape.preset
  .unwrap()
  .options.map((preset) => [
    preset,
    ...Object.values(SETS).map((names) =>
      lossText(lossesOf(builtin, located, named(names), preset).map(([, loss]) => loss)),
    ),
  ]);
console.log(
  tableText({
    title: "The same by preset, without reports of load or latency",
    head: ["preset", ...head.slice(1, -1)],
    rows: presetRows,
  }),
);
