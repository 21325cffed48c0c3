// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  countSample,
  createTallies,
  decideReachability,
  type Figures,
  listSuspectRegions,
  mergeSummaries,
  summarizeTallies,
} from "../../../../src/steering/planning/reachability.ts";

const PAIR = { map: "m", region: "EU/DE", destination: "fra" };
const RULE = {
  failureRatio: 0.5,
  networksMin: 20,
  samplesMin: 30,
  windowSecs: 1,
  popsMax: 1,
  regionsMaxRatio: 0.02,
};

type Sent = readonly [network: number, failed: boolean, at?: number];

function summaryOf(sent: readonly Sent[], now = 0) {
  const tallies = createTallies();
  for (const [network, failed, at = 0] of sent) {
    countSample(tallies, PAIR, { network, slot: network % 64, failed }, at, 1000);
  }
  return summarizeTallies(tallies, now, () => 1000);
}

const times = (count: number, of: (i: number) => Sent) =>
  Array.from({ length: count }, (_, i) => of(i));

test("R1: a network has one vote, however often and to however many servers it reports", () => {
  const loud = times(500, () => [9, true]);
  const first = summaryOf([
    ...times(9, (i) => [i, false]),
    ...loud,
    ...times(50, () => [65, true]),
  ]);
  const figures = mergeSummaries([...first, ...summaryOf(loud), ...summaryOf(loud)]);
  assert.deepEqual(figures, [{ ...PAIR, networks: 10, samples: 12, failureRatio: 0.1 }]);
  assert.deepEqual(listSuspectRegions(first), []);
  assert.equal(listSuspectRegions(summaryOf(times(2, (i) => [i, true]))).length, 1);
});

test("the last three results of a network count, until the window is over", () => {
  const sent: Sent[] = [[1, true], ...times(5, (i) => [2, i < 3, 500])];
  const [figures] = mergeSummaries(summaryOf(sent, 1200));
  assert.deepEqual(figures, { ...PAIR, networks: 1, samples: 3, failureRatio: 1 / 3 });
  assert.deepEqual(summaryOf(sent, 1500), []);
});

const of = (destination: string, failureRatio: number, more: Partial<Figures> = {}): Figures => ({
  ...PAIR,
  destination,
  failureRatio,
  networks: 20,
  samples: 30,
  ...more,
});
const outOf = (figures: Figures[], before: Figures[] = []) =>
  decideReachability(figures, before, RULE, 100).leftOut.map(
    (one) => `${one.region} ${one.destination}`,
  );

test("R2: a POP is left out only above the floors, and only if another POP works", () => {
  assert.deepEqual(outOf([of("fra", 0.5), of("ams", 0.2)]), ["EU/DE fra"]);
  for (const figures of [
    [of("fra", 0.49), of("ams", 0)],
    [of("fra", 1, { networks: 19 }), of("ams", 0)],
    [of("fra", 1, { samples: 29 }), of("ams", 0)],
    [of("fra", 1), of("ams", 0.25)],
    [of("fra", 1), of("ams", 0, { networks: 19 })],
    [of("fra", 1), of("ams", 0, { region: "EU/FR" })],
  ]) {
    assert.deepEqual(outOf(figures), []);
  }
});

test("R3: a POP returns at half the ratio or half the floors", () => {
  const stays = (fra: Figures) => outOf([fra, of("ams", 0)], [fra]).length === 1;
  const all = [of("fra", 0.25, { networks: 10 }), of("fra", 0.24), of("fra", 1, { networks: 9 })];
  assert.deepEqual(all.map(stays), [true, false, false]);
});

test("R4: the limits hold, and a POP that is left out keeps its entry", () => {
  const figures = ["A", "B", "C"].flatMap((region, i) => [
    of("fra", 0.6 + i / 10, { region }),
    of("lhr", 0.55, { region }),
    of("ams", 0, { region }),
  ]);
  assert.deepEqual(outOf(figures), ["C fra", "B fra"]);
  assert.deepEqual(outOf(figures, [figures[1]!]), ["A lhr", "C fra"]);
  assert.equal(decideReachability(figures, [], RULE, 100).heldBack.length, 4);
});
