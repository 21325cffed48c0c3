// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { COUNTER_DROPPED_LATE, COUNTER_STEERED } from "../../../../src/base/layout/gen/counters.ts";
import { createAnswerCounter } from "../../../../src/features/shares/service.ts";
import { compileAll } from "../../../../src/reconciler/offline/compiled.ts";
import { counterBlock } from "../../../../src/runtime/dataplane/memory.ts";
import { findPolicyTally } from "../../../../src/runtime/dataplane/tally-layout.ts";
import { SHARE_STEP_MS } from "../../../../src/steering/planning/shares.ts";
import { listWantedStrategies } from "../../../../src/steering/planning/strategies.ts";
import { TRIAL_CONFIG, trialFolder } from "../../../support/steering/trial.ts";

test("dropped queries are reported to the core as an overload, even without steered queries", (t) => {
  const compiled = compileAll(`${trialFolder(t).folder}/azimuth.yaml`).compiled!;
  const readers = [{ name: "udp-0", reader: 0 }];
  const counter = createAnswerCounter({ readers, xdpReader: null }, compiled);
  counter.poll(1);
  const dropAt = (now: number): void => {
    counterBlock(compiled.memory.shared, 0)[COUNTER_DROPPED_LATE]! += 5;
    counter.poll(now);
  };
  for (const now of [2, 3, 4]) dropAt(now);
  assert.equal(compiled.core.overloadedSince, null, "it counts every few seconds");
  for (const steps of [1, 2, 3]) dropAt(1 + steps * SHARE_STEP_MS);
  assert.equal(compiled.core.overloadedSince, 1 + 3 * SHARE_STEP_MS);
  assert.deepEqual(counter.differences(), []);
  assert.ok(counter.metrics().every(({ samples }) => samples.length === 0));
});

/** A server with a policy that shares its clients among three POPs, and a step of its work at rest. */
function prepare(t: TestContext) {
  const { folder, write } = trialFolder(t);
  write("azimuth.yaml", TRIAL_CONFIG.replace("{ pool: web }", "{ pool: web, order: weight }"));
  const compiled = compileAll(`${folder}/azimuth.yaml`).compiled!;
  const readers = [{ name: "udp-0", reader: 0 }];
  const counter = createAnswerCounter({ readers, xdpReader: null }, compiled);
  let now = 0;
  const steps = (count: number): void => {
    for (let i = 0; i < count; i += 1) {
      now += SHARE_STEP_MS;
      compiled.feed({ kind: "tick", now });
      counter.poll(now);
      listWantedStrategies(compiled.core);
    }
  };
  const answer = (pop: number, count: number): void => {
    const words = counterBlock(compiled.memory.shared, 0);
    words[COUNTER_STEERED]! += count;
    words[findPolicyTally(compiled.publisher.tallies.present, "nearest") + pop]! += count;
  };
  steps(3);
  return { core: compiled.core, counter, steps, answer };
}

test("an idle step examines no policy, however many there are", (t) => {
  const { core, steps, answer } = prepare(t);
  let looks = 0;
  const counted = <T extends object>(target: T): T =>
    new Proxy(target, {
      get(_, key) {
        looks += 1;
        const value = Reflect.get(target, key);
        return typeof value === "function" ? value.bind(target) : value;
      },
    });
  core.policies = counted(core.policies);
  core.desired = { ...core.desired, policies: counted(core.desired.policies) };
  steps(1);
  looks = 0;
  steps(20);
  assert.equal(looks, 0);
  answer(0, 1);
  steps(1);
  assert.ok(looks > 0);
});

test("answer counts decay over an idle period as they do step by step", (t) => {
  const { counter, steps, answer } = prepare(t);
  const given = () => counter.metrics()[0]!.samples.map(({ value }) => value as number);
  answer(0, 1000);
  steps(120);
  answer(1, 1000);
  steps(1);
  // The window has 120 steps.
  const left = (1 - 1 / 120) ** 120;
  assert.ok(Math.abs(given()[0]! - left / (1 + left)) < 1e-9, String(given()));
  steps(2000);
  assert.deepEqual(given(), []);
});
