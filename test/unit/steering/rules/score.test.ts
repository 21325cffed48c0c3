// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  type Candidate,
  estimateLatencies,
  scorers,
} from "../../../../src/steering/rules/score.ts";

const at = (km: number, fields: Partial<Candidate> = {}): Candidate => ({
  ...{ site: 0, km, rttMs: null, health: 1, utilisation: null, weight: 100 },
  ...fields,
});
const weights = { distance: 0.4, latency: 0.6 };

test("latency is estimated from the distance where it was not measured", () => {
  assert.deepEqual(estimateLatencies([at(1000), at(0)]), [20, 5]);
  assert.deepEqual(estimateLatencies([at(1000, { rttMs: 15 }), at(0)]), [15, 5]);
});

test("a latency measured by a name server in the region overrides the estimate from distance", () => {
  assert.deepEqual(estimateLatencies([at(1000, { probedMs: 40 }), at(1000)]), [45, 20]);
  assert.deepEqual(estimateLatencies([at(1000, { probedMs: 40, rttMs: 60 }), at(1000)]), [60, 35]);
  // What answers faster than light is not at the POP.
  assert.deepEqual(
    estimateLatencies([at(9000, { probedMs: 1 }), at(0, { probedMs: 7 })]),
    [85, 12],
  );
});

test("the latency that a region's networks add to a measured POP is added to the other POPs too", () => {
  const all = [at(0, { rttMs: 25 }), at(400), at(8000, { rttMs: 200 })];
  assert.deepEqual(estimateLatencies(all), [25, 31, 200]);
});

test("health-latency is 0.7 of health and 0.3 of latency, with a floor", () => {
  const scores = scorers["health-latency"](
    [at(0, { rttMs: 100 }), at(0, { rttMs: 100, health: 0.5 }), at(0, { rttMs: 2000 })],
    weights,
  );
  assert.deepEqual(
    scores.map((one) => Number(one.toFixed(4))),
    [0.94, 0.59, 0.73],
  );
});

test("geo-latency-inverse compares with the best, whatever the units", () => {
  const scores = scorers["geo-latency-inverse"](
    [at(0, { rttMs: 5 }), at(450, { rttMs: 5 }), at(0, { rttMs: 95 })],
    weights,
  );
  assert.deepEqual(
    scores.map((one) => Number(one.toFixed(3))),
    [1, 0.64, 0.46],
  );
});

test("geo-latency-inverse with raw adds kilometres and milliseconds as they are", () => {
  const all = [at(99.999, { rttMs: 19.999 }), at(999.999, { rttMs: 9.999 })];
  assert.deepEqual(
    scorers["geo-latency-inverse"](all, { ...weights, raw: true }).map((one) => one.toFixed(4)),
    ["0.0340", "0.0604"],
  );
});

test("the nearest, the fastest and the heaviest win by the scorer of their name", () => {
  const all = [at(100, { rttMs: 90 }), at(900, { rttMs: 20 }), at(500, { rttMs: 50, weight: 300 })];
  const bestOf = (scores: readonly number[]): number => scores.indexOf(Math.max(...scores));
  assert.equal(bestOf(scorers.distance(all, weights)), 0);
  assert.equal(bestOf(scorers.rtt(all, weights)), 1);
  assert.equal(bestOf(scorers.static(all, weights)), 2);
});
