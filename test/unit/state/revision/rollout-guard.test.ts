// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  evaluateGuards,
  type GuardLimits,
  type StageFigures,
} from "../../../../src/state/revision/rollout-guard.ts";

const limits: GuardLimits = {
  ...{ successMinRatio: 0.9995, latencyMaxRatio: 1.5, servfailMaxRatio: 0.005, loadMaxRatio: 1 },
};
const nothing: StageFigures = {
  ...{ staged: { passed: 0, failed: 0 }, others: { passed: 0, failed: 0 }, latency: null },
  ...{ answers: 0, servfail: 0, servfailBefore: 0, load: null },
};

/** Guards that fail. */
const failing = (figures: Partial<StageFigures>): readonly string[] =>
  evaluateGuards({ ...nothing, ...figures }, limits)
    .filter(({ holds }) => !holds)
    .map(({ guard }) => guard);

test("a guard gives no verdict without figures", () => {
  assert.deepEqual(evaluateGuards(nothing, limits), []);
});

test("the success rate is compared with other endpoints, and a few failures are tolerated", () => {
  const others = { passed: 9990, failed: 10 };
  assert.deepEqual(failing({ others, staged: { passed: 18, failed: 2 } }), []);
  assert.deepEqual(failing({ others, staged: { passed: 0, failed: 5 } }), ["success"]);
  assert.deepEqual(failing({ others, staged: { passed: 9980, failed: 20 } }), []);
  assert.deepEqual(failing({ others, staged: { passed: 9950, failed: 50 } }), ["success"]);
  // Where all endpoints fail, the revision is not the reason.
  const bad = { passed: 50, failed: 50 };
  assert.deepEqual(failing({ others: bad, staged: bad }), []);
});

test("latency is compared at one POP, and small differences do not count", () => {
  const latency = (othersMs: number, stagedMs: number) =>
    failing({ latency: { pop: "fra", stagedMs, othersMs } });
  assert.deepEqual(latency(1, 9), []);
  assert.deepEqual(latency(100, 149), []);
  assert.deepEqual(latency(100, 151), ["latency"]);
});

test("only SERVFAIL above the earlier level counts", () => {
  const answers = 100_000;
  assert.deepEqual(failing({ answers, servfail: 500, servfailBefore: 0 }), []);
  assert.deepEqual(failing({ answers, servfail: 600, servfailBefore: 0 }), ["servfail"]);
  assert.deepEqual(failing({ answers, servfail: 600, servfailBefore: 0.002 }), []);
  assert.deepEqual(failing({ answers: 10, servfail: 2, servfailBefore: 0 }), []);
});

test("load counts if it is above the capacity, and was not before", () => {
  const load = (ratio: number, before: number) =>
    failing({ load: { endpoint: "www/fra1", ratio, before } });
  assert.deepEqual([load(1, 0.5), load(1.2, 1.3), load(1.1, 0.5)], [[], [], ["load"]]);
});
