// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createObserved } from "../../../../src/features/probes/observed.ts";
import { planTargets } from "../../../../src/steering/health/targets.ts";
import { target } from "../../steering/plugins/servers.ts";

test("results give transitions and metrics, survive a new plan, and expire", () => {
  const endpoint = {
    id: "a",
    v4: "192.0.2.1",
    v6: null,
    target: null,
    probeAddress: null,
    probePort: 0,
  };
  const configuration = {
    probes: [{ ...target(80).probe, id: "trial", observe: true }],
    pools: [{ id: "p", probes: ["trial"], endpoints: [endpoint] }],
  };
  let plan = planTargets(configuration);
  let now = 0;
  const notes: string[] = [];
  const observed = createObserved({
    plan: () => plan,
    transitions: { record: ({ subject, to }) => void notes.push(`${subject} ${to}`) },
    now: () => now,
    wallTime: () => 0,
  });
  const values = () => Array.from(observed.families()[0]!.samples, ({ value }) => value);
  const report = (passed: boolean) =>
    observed.take(
      [plan.observed[0]!.key, "other"].map((key) => ({
        key,
        passed,
        rttMs: 1,
        reason: "",
        at: now,
      })),
    );
  assert.deepEqual(values(), []);
  report(true);
  assert.deepEqual([values(), notes], [[1], []]);
  report(false);
  plan = planTargets(configuration);
  assert.deepEqual([values(), notes], [[0], ["trial at 192.0.2.1:80 down"]]);
  now = 60_000;
  assert.deepEqual([values(), observed.of("p/a")[0]!.track.status], [[], "unknown"]);
});
