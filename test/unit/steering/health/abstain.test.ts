// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  beginAttempt,
  countsAgainst,
  endAttempt,
  listCutFamilies,
  newWays,
  setWayTargets,
} from "../../../../src/steering/health/abstain.ts";
import { target } from "../plugins/servers.ts";

const [a, b, c] = ["2001:db8::a", "2001:db8::b", "2001:db8::c"].map((one) => target(80, {}, one));
const v4 = target(80, {}, "192.0.2.1");

/** Plays rounds of one attempt, each of one millisecond; says for each whether it counts. */
function world(targets = [a!, b!, c!, v4], isOwn: (address: string) => boolean = () => false) {
  const ways = newWays();
  setWayTargets(ways, targets, isOwn);
  let now = 0;
  return {
    ways,
    round(asked = a!, noWayOut = true): boolean {
      const mark = beginAttempt(ways, asked, now);
      now += 1;
      endAttempt(ways, mark, noWayOut, now);
      return noWayOut && countsAgainst(ways, mark, now);
    },
  };
}

test("A1: a no-route error counts only if another target was reached since it first occurred", () => {
  const { round } = world();
  round(b, false);
  assert.equal(round(a), false, "b was reached before");
  assert.equal(round(a), false, "nobody was reached since");
  round(v4, false);
  assert.equal(round(a), false, "the other family proves nothing");
  round(b, false);
  assert.equal(round(a), true);
});

test("A1: an attempt that began before the route was lost proves nothing", () => {
  const { ways } = world();
  const early = beginAttempt(ways, b!, 0);
  const fail = (at: number) => {
    const mark = beginAttempt(ways, a!, at);
    endAttempt(ways, mark, true, at + 1);
    return countsAgainst(ways, mark, at + 1);
  };
  fail(1);
  endAttempt(ways, early, false, 5);
  assert.equal(fail(6), false);
  const late = beginAttempt(ways, b!, 7);
  const overlapping = beginAttempt(ways, a!, 8);
  endAttempt(ways, late, false, 9);
  endAttempt(ways, overlapping, true, 10);
  assert.equal(countsAgainst(ways, overlapping, 10), false, "it began before the proof was there");
  assert.equal(fail(11), true);
});

test("A2: when the uplink fails, no endpoint is marked down, neither at once nor later", () => {
  const { round, ways } = world();
  for (let i = 0; i < 3; i += 1) {
    round(b, false);
    round(c, false);
    round(a);
  }
  // From here on nothing gets out.
  const counted = Array.from({ length: 9 }, (_, i) => round([b, c, a][i % 3]));
  assert.deepEqual(counted, Array(9).fill(false));
  assert.deepEqual(listCutFamilies(ways), [6]);
  round(b, false);
  assert.deepEqual(listCutFamilies(ways), []);
});

test("A3: targets on this machine are no evidence for targets beyond it", () => {
  const isOwn = (address: string) => address === b!.address;
  const { round, ways } = world([a!, b!], isOwn);
  for (let i = 0; i < 5; i += 1) {
    round(b, false);
    assert.equal(round(a), false);
  }
  assert.deepEqual(listCutFamilies(ways), [6]);
  const local = world([a!, b!], () => true);
  local.round(a);
  local.round(b, false);
  assert.equal(local.round(a), true, "where all are here, they speak for each other");
});

test("A4: a family is cut off when the last attempt to each target had no route", () => {
  const { round, ways } = world([a!, b!, v4]);
  assert.deepEqual(listCutFamilies(ways), []);
  round(a);
  assert.deepEqual(listCutFamilies(ways), [], "b was not asked yet");
  round(b);
  round(v4, false);
  assert.deepEqual(listCutFamilies(ways), [6]);
  setWayTargets(ways, [v4], () => false);
  assert.deepEqual(listCutFamilies(ways), [], "nobody asks for the family any more");
});

test("a family with one target is never judged by no-route errors", () => {
  const { round, ways } = world([a!, v4]);
  for (let i = 0; i < 9; i += 1) assert.equal(round(a), false);
  assert.deepEqual(listCutFamilies(ways), [6]);
});
