// SPDX-License-Identifier: Apache-2.0
/**
 * A simulated world of client networks around the product's own estimator and planner. Round trips between cities are
 * measured. Last miles, detours, jitter, traffic and resolvers are assumed, as the constants say.
 */

import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { mixHash } from "../../../src/base/common/hash.ts";
import { TRIAL_BUCKETS } from "../../../src/base/layout/limits.ts";
import { createEstimator } from "../../../src/features/latency/estimator.ts";
import { TAGS } from "../../../src/features/latency/users.ts";
import { compileAll } from "../../../src/reconciler/offline/compiled.ts";
import { findBucket } from "../../../src/serving/answer/pick.ts";
import { chooseBrowserTargets } from "../../../src/steering/planning/browser-targets.ts";
import { listPlans } from "../../../src/steering/rules/plan-vectors.ts";
import { findTrialBucket, TRIAL_ROUND_MS } from "../../../src/steering/rules/trials.ts";
import { createPrng, nextRandom } from "../../../test/support/prng.ts";
import type { Place, RoundTrips } from "../round-trips.ts";

export interface Scenario {
  readonly source: "agents" | "browsers";
  readonly perDay: number;
  /** Part of the networks whose resolver sends no client subnet. */
  readonly hiddenRatio: number;
  readonly hours: number;
  /** From this hour on, the fastest POP of each fifth region is SLOWER_MS slower for it. */
  readonly changeHour?: number;
}

const POPS = { min: 5, max: 30 } as const;
const NETWORKS_PER_CITY = 200;
const RESOLVERS_PER_CITY = 5;
/** The map has these in the region of another city. */
const MISPLACED_RATIO = 0.02;
/** Means of exponential distributions. Each tenth pair of network and POP has a detour. */
const MEAN_MS = { lastMile: 12, detour: 15, jitter: 2 };
const SLOWER_MS = 50;
/** A server decides every few seconds. That takes most of the time here, and changes little after the first hours. */
const ROUNDS_PER_DECISION = 3;
/** Buckets are counted from 1. */
const SLOTS_PER_REGION = TRIAL_BUCKETS + 1;
const ROUNDS_PER_HOUR = 3_600_000 / TRIAL_ROUND_MS;

/** Means by traffic, against the fastest POP of each city. Misplaced networks disturb, and are not counted. */
export interface Hour {
  readonly lossMs: number;
  readonly mapLossMs: number;
  /** Regions that have returned to a POP that they had left. */
  readonly returns: number;
}

/** Any city can have a POP, also a badly connected one. Small sets are more frequent, as they are among operators. */
export function drawPops({ places, msOf }: RoundTrips, seed: number): readonly Place[] {
  const random = createRandom(mixHash(seed) >>> 0);
  const count = Math.round(POPS.min * (POPS.max / POPS.min) ** random());

  // A city without a round trip to one of the POPs has no clients, so POPs need nearly all of theirs.
  const isWellMeasured = (pop: Place): boolean =>
    places.filter((city) => msOf(city, pop) !== undefined).length >= 0.98 * places.length;
  return places
    .filter(isWellMeasured)
    .map((place) => ({ place, order: random() }))
    .sort((a, b) => a.order - b.order)
    .slice(0, count)
    .map(({ place }) => place);
}

function createRandom(seed: number): () => number {
  const prng = createPrng(seed);
  return () => (nextRandom(prng) >>> 0) / 2 ** 32;
}

function startPlanner(pops: readonly Place[], folder: string) {
  const byPop = (make: (pop: Place, i: number) => object) =>
    Object.fromEntries(pops.map((pop, i) => [`p${i}`, make(pop, i)]));
  const config = {
    node: { state: "state" },
    pops: byPop(({ latitude, longitude, country }) => ({ latitude, longitude, country })),
    pools: { web: { endpoints: byPop((_, i) => ({ pop: `p${i}`, v4: `192.0.2.${i + 1}` })) } },
    maps: { world: { database: "builtin" } },
    policies: { web: { pool: "web", learn: "on" } },
    zones: {},
  };
  const file = join(folder, "azimuth.yaml");
  writeFileSync(file, JSON.stringify(config));
  return compileAll(file).compiled!;
}

function drawNetworks(
  { places, msOf }: RoundTrips,
  pops: readonly Place[],
  regions: readonly string[],
  hiddenRatio: number,
  random: () => number,
) {
  const cities = places.flatMap((city) => {
    const ms = pops.map((pop) => msOf(city, pop) ?? Number.NaN);
    const region = regions.indexOf(regions.includes(city.location) ? city.location : city.home);
    return ms.some(Number.isNaN) ? [] : { ms, bestMs: Math.min(...ms), region, order: random() };
  });
  cities.sort((a, b) => a.order - b.order);

  const networks = cities.flatMap((city, rank) =>
    Array.from({ length: NETWORKS_PER_CITY }, (_, i) => {
      const id = rank * NETWORKS_PER_CITY + i;
      const region =
        random() < MISPLACED_RATIO
          ? cities[Math.floor(random() * cities.length)]!.region
          : city.region;
      const isHidden = random() < hiddenRatio;
      const asker = isHidden ? 0x800000 + rank * RESOLVERS_PER_CITY + (i % RESOLVERS_PER_CITY) : id;
      const lastMile = drawMs(MEAN_MS.lastMile, random);
      const tag = (mixHash(id) >>> 0) % TAGS;
      const bucket = findBucket({ family: 4, high: asker << 8, low: 0, scopeBase: 0 }, 24);
      return {
        city,
        isMisplaced: region !== city.region,
        region,
        slot: (isHidden ? city.region : region) * SLOTS_PER_REGION + bucket,
        ownMs: pops.map(() => lastMile + (random() < 0.1 ? drawMs(MEAN_MS.detour, random) : 0)),
        // The busiest city has about 25 times the traffic of the last, and so has the busiest network.
        traffic: 1 / (rank + 10) / (i + 8),
        user: {
          network: mixHash(tag),
          tag,
          checksum: id,
          slot: 0,
          regions: [{ map: "world", region: regions[region]! }],
        },
      };
    }),
  );
  return { cities, networks };
}

const drawMs = (mean: number, random: () => number): number => -mean * Math.log(1 - random());

type Network = ReturnType<typeof drawNetworks>["networks"][number];
type Entries = readonly { readonly group: number }[];

/** By the `slot` of a network: its region and bucket. */
function listServedPops(
  rows: readonly { readonly entries: Entries; readonly trials?: Entries }[],
  popOfGroup: readonly number[],
  round: number,
): Uint8Array {
  const served = new Uint8Array(rows.length * SLOTS_PER_REGION);
  rows.forEach(({ entries, trials = [] }, region) => {
    const first = region * SLOTS_PER_REGION;
    for (let bucket = 1; bucket <= TRIAL_BUCKETS; bucket += 1)
      served[first + bucket] = popOfGroup[entries[bucket % entries.length]!.group]!;
    for (const [i, { group }] of trials.entries())
      served[first + findTrialBucket(round, i)] = popOfGroup[group]!;
  });
  return served;
}

function weighLoss({ city, traffic, isMisplaced }: Network, pop: number): number {
  return isMisplaced ? 0 : traffic * (city.ms[pop]! - city.bestMs);
}

export function simulate(
  trips: RoundTrips,
  pops: readonly Place[],
  scenario: Scenario,
  seed: number,
  folder: string,
): Hour[] {
  const random = createRandom(seed);
  const loop = startPlanner(pops, folder);
  const { core } = loop;
  const { structure, plans } = core.policies.get("web")!;
  const names = structure.regions.map(({ name }) => name);
  const { cities, networks } = drawNetworks(trips, pops, names, scenario.hiddenRatio, random);
  const popOfGroup = structure.groups.map(({ pop }) => Number(pop?.id.slice(1)));
  const visitsPerTraffic =
    scenario.perDay /
    24 /
    ROUNDS_PER_HOUR /
    networks.reduce((sum, { traffic }) => sum + traffic, 0);

  const byMap = listServedPops(listPlans(plans), popOfGroup, 0);
  const countedTraffic = networks.reduce(
    (sum, { traffic, isMisplaced }) => sum + (isMisplaced ? 0 : traffic),
    0,
  );

  let now = 0;
  const estimator = createEstimator(
    loop,
    { latencies: [], compared: [], forgotten: [] },
    () => now,
  );
  const visit = ({ user, city, ownMs, region }: Network, served: number): void => {
    const measure = (i: number) => ({
      pop: `p${i}`,
      ms: city.ms[i]! + ownMs[i]! + drawMs(MEAN_MS.jitter, random),
    });
    if (scenario.source === "agents") return void estimator.take(user, [measure(served)], served);

    const targets = chooseBrowserTargets(core, "web", region, user.tag);
    estimator.take(
      user,
      targets.map((pop) => measure(Number(pop.slice(1)))),
    );
  };

  const visited = names.map((): number[] => []);
  const countReturns = (): number =>
    listPlans(core.policies.get("web")!.rows).filter(({ entries }, region) => {
      const [history, { group }] = [visited[region]!, entries[0]!];
      if (history.at(-1) === group) return false;
      return history.push(group) - 1 > history.indexOf(group);
    }).length;

  return Array.from({ length: scenario.hours }, (_, hour) => {
    for (const { ms, region } of hour === scenario.changeHour ? cities : [])
      if (region % 5 === 0) ms[ms.indexOf(Math.min(...ms))]! += SLOWER_MS;

    for (const city of cities) city.bestMs = Math.min(...city.ms);
    const sums = { loss: 0, returns: 0 };
    for (let round = hour * ROUNDS_PER_HOUR; round < (hour + 1) * ROUNDS_PER_HOUR; round += 1) {
      const served = listServedPops(listPlans(core.policies.get("web")!.rows), popOfGroup, round);
      for (const network of networks) {
        const pop = served[network.slot]!;
        for (let left = network.traffic * visitsPerTraffic - random(); left > 0; left -= 1)
          visit(network, pop);
        sums.loss += weighLoss(network, pop);
      }

      now += TRIAL_ROUND_MS;
      if ((round + 1) % ROUNDS_PER_DECISION !== 0) continue;

      estimator.settle();
      const { trials, ...figures } = estimator.summarize();
      loop.feed({
        kind: "latencies-measured",
        now,
        latencies: { ...figures, trials: { ...trials!, round } },
      });
      loop.feed({ kind: "tick", now });
      sums.returns += countReturns();
    }
    return {
      lossMs: sums.loss / ROUNDS_PER_HOUR / countedTraffic,
      mapLossMs:
        networks.reduce((sum, one) => sum + weighLoss(one, byMap[one.slot]!), 0) / countedTraffic,
      returns: sums.returns,
    };
  });
}
