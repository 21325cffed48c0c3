// SPDX-License-Identifier: Apache-2.0
/**
 * `node bench/plans.ts`: how long the control plane takes to plan for many policies, regions and POPs: all of
 * it at the start, and again when a POP has failed. In one thread, without a server.
 */
import { parseArgs } from "node:util";
import type { Policy } from "../src/resource/types.ts";
import { balanceClients } from "../src/steer/balance.ts";
import { indexEndpoints } from "../src/steer/endpoints.ts";
import { createGroups } from "../src/steer/groups.ts";
import { structureOf } from "../src/steer/lines.ts";
import { createPlanner } from "../src/steer/planner.ts";
import { strengthOf } from "../src/steer/strength.ts";
import { createPrng, nextRandom } from "../test/support/prng.ts";
import { DOWN, endpoint, policy, pool, pop, region, UP } from "../test/unit/steer/world.ts";
import { median, round, storeResults, tableText } from "./kit.ts";

const { values } = parseArgs({
  options: {
    policies: { type: "string", default: "100" },
    regions: { type: "string", default: "5000" },
    pops: { type: "string", default: "500" },
    rounds: { type: "string", default: "5" },
  },
});
const [policies, regionCount, popCount, rounds] = [
  Number(values.policies),
  Number(values.regions),
  Number(values.pops),
  Number(values.rounds),
];

const prng = createPrng(1);
const part = (): number => nextRandom(prng) / 2 ** 32;
/** Cities: most are in a few parts of the world. */
const centres = Array.from({ length: 12 }, () => [part() * 110 - 45, part() * 360 - 180] as const);
const place = (): readonly [number, number] => {
  const [latitude, longitude] = centres[nextRandom(prng) % centres.length]!;
  return [latitude + 20 * part() - 10, ((longitude + 40 * part() + 160) % 360) - 180];
};
const pops = Array.from({ length: popCount }, (_, i) => pop(`p${10_000 + i}`, ...place()));
const own = pops.map(({ id }) => endpoint(id, id, { weight: 100 }));
const index = indexEndpoints({ pops, pools: [pool("p", own)] });
const places = Array.from({ length: regionCount }, (_, i) => region(`r${i}`, ...place()));

/** Milliseconds of each step. */
function run(): Record<string, number> {
  const table = createGroups(index);
  // What follows from the regions is kept as long as they are.
  const regions = [...places];
  const times: Record<string, number> = {};
  const timed = <T>(name: string, work: () => T): T => {
    const from = performance.now();
    const result = work();
    times[name] = performance.now() - from;
    return result;
  };
  const facts = index.endpoints.map(() => UP);
  const planAll = (of: readonly Policy[], isFailed: boolean) => {
    const now = facts.with(0, isFailed ? DOWN : UP);
    const strengths = table.groups.map((group) => strengthOf(group, index, now, 0));
    const structures = of.map((one) => structureOf(one, regions, table));
    const planned = structures.map((structure) => {
      const planner = createPlanner(structure, strengths, 0);
      return { structure, plans: regions.map((_, i) => planner(i)) };
    });
    return { policies: planned, index, groups: table.groups, strengths, loads: new Map() };
  };
  const near = Array.from({ length: policies }, (_, i) => policy({ id: `x${i}` }));
  // Makes the groups.
  structureOf(near[0]!, [], table);
  timed("all plans", () => planAll(near, false));
  timed("all plans again, one POP down", () => planAll(near, true));
  const wide = [policy({ id: "wide", scorer: "geo-latency-inverse", allocator: "wrr" })];
  const idle = planAll(wide, false);
  const first = timed("shares of one policy with preset spread", () =>
    balanceClients(idle, null, 0),
  );
  const failed = planAll(wide, true);
  timed("the same, one POP down", () => balanceClients(failed, first, 5000));
  return times;
}

const results = Array.from({ length: rounds }, run);
const rows = Object.keys(results[0]!).map(
  (name) => [name, round(median(results.map((times) => times[name]!)))] as const,
);
const title = `${policies} policies, ${regionCount} regions, ${popCount} POPs; median of ${rounds}`;
process.stdout.write(tableText({ title, head: ["step", "ms"], rows }));
const size = `--policies ${policies} --regions ${regionCount} --pops ${popCount}`;
storeResults("plans", `node bench/plans.ts ${size}`, { rows });
