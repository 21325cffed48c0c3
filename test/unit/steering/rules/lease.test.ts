// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { planStates } from "../../../../src/base/layout/plan.ts";
import type { Policy } from "../../../../src/steering/resource/types.ts";
import { computeLease } from "../../../../src/steering/rules/lease.ts";
import { policy } from "./world.ts";

const NEVER = Number.POSITIVE_INFINITY;

test("a healthy row has the full TTL indefinitely, and one in trouble has the degraded TTL", () => {
  const never = Number.NEGATIVE_INFINITY;
  const normal = { ttlSecs: 300, state: planStates.NORMAL, nextChangeAt: NEVER };
  assert.deepEqual(computeLease(policy(), false, never, 0), normal);
  const trouble = { ttlSecs: 60, state: planStates.DEGRADED, nextChangeAt: NEVER };
  assert.deepEqual(computeLease(policy(), true, never, 0), trouble);
});

test("the TTL is held after the trouble, then doubles each quarter of the hold", () => {
  // The hold ends at 280 s, a quarter of it is 30 s.
  const at = (secs: number) => computeLease(policy(), false, 160_000, secs * 1000);
  assert.deepEqual(
    [0, 159, 160, 279].map((s) => at(s).ttlSecs),
    [60, 60, 60, 60],
  );
  assert.deepEqual(
    [280, 309, 310, 339, 340].map((s) => at(s).ttlSecs),
    [120, 120, 240, 240, 300],
  );
  assert.equal(at(310).state, planStates.RECOVERING);
  assert.equal(at(340).state, planStates.NORMAL);
  for (const secs of [0, 280, 310]) {
    const { nextChangeAt } = at(secs);
    assert.deepEqual(
      computeLease(policy(), false, 160_000, nextChangeAt - 1).ttlSecs,
      at(secs).ttlSecs,
    );
    assert.notEqual(computeLease(policy(), false, 160_000, nextChangeAt).ttlSecs, at(secs).ttlSecs);
  }
});

test("without hold the TTL is back at once; a degraded TTL of zero climbs too", () => {
  const at = (fields: Partial<Policy>, secs: number) =>
    computeLease(policy(fields), false, 0, secs * 1000).ttlSecs;
  assert.equal(at({ ttlHoldSecs: 0 }, 0), 300);
  assert.deepEqual(
    [0, 120, 150].map((s) => at({ ttlDegradedSecs: 0 }, s)),
    [0, 2, 4],
  );
  assert.equal(at({ ttlSecs: 30 }, 0), 30);
});

const HOUR = 3_600_000;

test("with an upper bound the TTL doubles each hour without trouble, until it is reached", () => {
  const steady = { steadySince: 0, endsAt: NEVER };
  const at = (hours: number, fields: Partial<Policy> = { ttlMaxSecs: 1000 }) =>
    computeLease(policy(fields), false, Number.NEGATIVE_INFINITY, hours * HOUR, steady);
  assert.deepEqual(
    [0, 0.99, 1, 2, 100].map((hours) => at(hours).ttlSecs),
    [300, 300, 600, 1000, 1000],
  );
  assert.deepEqual([at(0.5).nextChangeAt, at(2).nextChangeAt], [HOUR, NEVER]);
  const unprobed = computeLease(
    policy({ ttlMaxSecs: 1000 }),
    false,
    Number.NEGATIVE_INFINITY,
    HOUR,
  );
  assert.equal(unprobed.ttlSecs, 300);
  assert.deepEqual([at(100, {}).ttlSecs, at(100, {}).nextChangeAt], [300, NEVER]);
  const trouble = computeLease(policy({ ttlMaxSecs: 1000 }), true, 0, 100 * HOUR, steady);
  assert.equal(trouble.ttlSecs, 60);
  // A recovery begins the time anew.
  const after = computeLease(policy({ ttlMaxSecs: 1000 }), false, 99.5 * HOUR, 100 * HOUR, steady);
  assert.equal(after.ttlSecs, 300);
});

test("under overload the TTL doubles at once and each minute, up to its bound, but not in trouble", () => {
  const overloaded = { steadySince: Number.NEGATIVE_INFINITY, endsAt: NEVER, overloadedSince: 0 };
  const at = (secs: number, fields: Partial<Policy> = { ttlMaxSecs: 2000 }, troubled = false) =>
    computeLease(policy(fields), troubled, Number.NEGATIVE_INFINITY, secs * 1000, overloaded);
  assert.deepEqual(
    [0, 59, 60, 120, 900].map((secs) => at(secs).ttlSecs),
    [600, 600, 1200, 2000, 2000],
  );
  assert.deepEqual([at(0).nextChangeAt, at(120).nextChangeAt], [60_000, NEVER]);
  assert.equal(at(900, {}).ttlSecs, 300);
  assert.equal(at(900, { ttlMaxSecs: 2000 }, true).ttlSecs, 60);
});

test("no answer outlasts a planned end, down to the lower bound", () => {
  const endsAt = 10_000_000;
  const at = (leftSecs: number, fields: Partial<Policy> = {}) => {
    const now = endsAt - leftSecs * 1000;
    const prospect = { steadySince: Number.NEGATIVE_INFINITY, endsAt };
    return computeLease(policy(fields), false, Number.NEGATIVE_INFINITY, now, prospect);
  };
  assert.deepEqual(
    [301, 300, 299, 150, 149, 74, 30, 1].map((left) => at(left).ttlSecs),
    [300, 300, 150, 150, 75, 60, 60, 60],
  );
  assert.equal(at(20, { ttlMinSecs: 10 }).ttlSecs, 18);
  assert.equal(at(5, { ttlMinSecs: 10 }).ttlSecs, 10);
  // It is looked at again exactly when an answer would last too long.
  for (const left of [1000, 299, 100]) {
    const { ttlSecs, nextChangeAt } = at(left);
    assert.equal(at((endsAt - nextChangeAt + 1) / 1000).ttlSecs, ttlSecs);
    assert.ok(at((endsAt - nextChangeAt) / 1000).ttlSecs < ttlSecs);
  }
});
