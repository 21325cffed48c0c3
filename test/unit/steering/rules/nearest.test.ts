// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createNearestPops, findNearestPop } from "../../../../src/steering/rules/nearest.ts";
import { reachKm } from "../../../../src/steering/rules/reach.ts";
import { createPrng, nextRandom } from "../../../support/prng.ts";
import { pop, region } from "./world.ts";

const order = (nearest: ReturnType<typeof createNearestPops>, at: number): string[] =>
  nearest.pops.map((_, rank) => nearest.pops[findNearestPop(nearest, at, rank)]!.id);

test("each region has its own order; equal distances are in the order of the POPs", () => {
  const regions = [region("EU/DE", 51, 10), region("default", null, null), region("US", 40, -98)];
  const pops = [pop("fra", 50, 8), pop("fra2", 50, 8), pop("iad", 39, -77)];
  const nearest = createNearestPops(regions, pops);
  assert.deepEqual(order(nearest, 0), ["fra", "fra2", "iad"]);
  assert.deepEqual(order(nearest, 2), ["iad", "fra", "fra2"]);
});

test("the order matches a full sort by distance, for any places and biases", () => {
  const prng = createPrng(11);
  const within = (most: number) => (nextRandom(prng) / 2 ** 31 - 1) * most;
  const pops = Array.from({ length: 400 }, (_, i) => ({
    ...pop(`p${100 + i}`, within(90), within(180)),
    ...(i % 3 === 0 ? { bias: Math.round(within(99)) } : { costKm: i }),
    ...(i % 20 === 0 ? { bias: -99 } : {}),
  }));
  const regions = Array.from({ length: 40 }, (_, i) => ({
    ...region(`r${i}`, within(90), within(180)),
    ...(i % 2 === 0 && { isRouted: true }),
  }));
  const nearest = createNearestPops(regions, pops);
  regions.forEach((from, at) => {
    const wanted = pops
      .map((one) => ({ id: one.id, km: reachKm(from, one) }))
      .sort((a, b) => a.km - b.km)
      .map(({ id }) => id);
    assert.deepEqual(order(nearest, at), wanted);
  });
});

test("the order is kept while regions and places are the same, and no longer", () => {
  const regions = [region("EU/DE", 51, 10)];
  const fra = pop("fra", 50, 8);
  const first = createNearestPops(regions, [fra, pop("iad", 39, -77)]);
  assert.equal(createNearestPops(regions, [{ ...fra }, pop("iad", 39, -77)]).order, first.order);
  const moved = createNearestPops(regions, [pop("fra", -50, 8), pop("iad", 39, -77)]);
  assert.deepEqual(order(moved, 0), ["iad", "fra"]);
  assert.notEqual(createNearestPops([...regions], moved.pops).order, moved.order);
});

test("only the requested number of POPs is sorted", () => {
  const pops = Array.from({ length: 400 }, (_, i) => pop(`p${100 + i}`, 0, i / 10));
  const nearest = createNearestPops([region("here", 0, 0), region("there", 0, 40)], pops);
  const known = (): number[] => [...nearest.sorted];
  assert.deepEqual(known(), [0, 0]);
  assert.equal(findNearestPop(nearest, 1, 0), 399);
  assert.deepEqual(known(), [0, 5]);
  assert.equal(findNearestPop(nearest, 1, 33), 366);
  assert.deepEqual(known(), [0, 40]);
  assert.equal(findNearestPop(nearest, 1, 399), 0);
  assert.deepEqual(known(), [0, 400]);
});

test("two versions of the POPs that are asked for in turn are each sorted once", () => {
  const regions = [region("EU/DE", 51, 10)];
  const versions = [50, 10].map((latitude) => [pop("fra", latitude, 8), pop("iad", 45, -20)]);
  const first = versions.map((pops) => createNearestPops(regions, pops));
  assert.deepEqual(
    first.map((nearest) => order(nearest, 0)[0]),
    ["fra", "iad"],
  );
  for (const [i, pops] of versions.entries())
    assert.equal(createNearestPops(regions, pops), first[i]);
});
