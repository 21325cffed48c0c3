// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createRolloutMeter } from "../../../../../src/features/cluster/control/rollout-figures.ts";
import { createCore } from "../../../../../src/reconciler/core/core.ts";
import type { LoadFact } from "../../../../../src/steering/health/load.ts";
import { planTargets } from "../../../../../src/steering/health/targets.ts";
import type { ProbeSettings } from "../../../../../src/steering/health/types.ts";
import type { Policy, Pool } from "../../../../../src/steering/resource/types.ts";
import { indexEndpoints } from "../../../../../src/steering/rules/endpoints.ts";
import { endpoint, policy, pool, pop } from "../../../steering/rules/world.ts";

const probe: ProbeSettings & { readonly id: string } = {
  ...{ id: "p", kind: "tcp", port: 80, method: "GET", path: "/", host: "", statuses: [] },
  ...{ expect: "", service: "", verify: false, ca: "", requestsPerConnection: 1 },
  ...{ intervalMs: 3000, timeoutMs: 500, retries: 0, rise: 1, fall: 1 },
};

/**
 * `www` with .1 and .2, and as revision 7 has it, with .1 and .3 at the same POP. Revision 7 also has a
 * new pool with .4; .5 is in a pool that no policy uses.
 */
function world() {
  const at = (id: string, last: number) => endpoint(id, "fra", { v4: `192.0.2.${last}` });
  const inForce = { ...pool("www", [at("a", 1), at("b", 2)]), probes: ["p"] };
  const staged = { ...pool("www~7", [at("a", 1), at("b", 3)]), probes: ["p"] };
  const added = { ...pool("new", [at("a", 4)]), probes: ["p"] };
  const unused = { ...pool("unused", [at("a", 5)]), probes: ["p"] };
  const loads = new Map<string, LoadFact>();
  const core = { ...createCore(), loads };
  const probes = [probe];
  const configure = (pools: readonly Pool[], policies: readonly Policy[]): void => {
    core.desired = { ...core.desired, policies };
    core.targets = planTargets({ pools, probes }, core.targets);
    core.endpoints = indexEndpoints({ pools, pops: [pop("fra")] });
  };
  const near = policy({ id: "near", match: [{ location: "default", pools: ["www"] }] });
  const pools = [inForce, unused];
  configure(pools, [near]);
  const meter = createRolloutMeter(core);
  const match = [{ location: "default", pools: ["www~7", "new"] }];
  const stage = (): void =>
    configure([inForce, unused, staged, added], [near, { ...near, id: "near~7", match }]);
  const stagePolicy = (revision: number, pool: string): void => {
    const match = [{ location: "default", pools: [pool] }];
    configure(pools, [near, { ...near, id: `near~${revision}`, match }]);
  };
  const ask = (now: number, last: number, passed: boolean, rttMs: number): void => {
    const target = core.targets.targets.find(({ address }) => address === `192.0.2.${last}`)!;
    meter.probed([{ key: target.key, passed, rttMs, reason: "", at: now }], now);
  };
  return { loads, meter, stage, stagePolicy, ask };
}

test("only endpoints that the staged revision alone has are compared with the others", () => {
  const { meter, stage, ask } = world();
  const totals = { answers: 0, servfail: 0 };
  ask(0, 2, false, 1);
  assert.equal(meter.sample(totals, null, 0), null);
  stage();
  meter.sample(totals, 7, 0);
  ask(0, 4, false, 0);
  ask(0, 5, false, 0);
  for (let now = 0; now < 25_000; now += 1000) {
    ask(now, 1, true, 10);
    ask(now, 2, true, 12);
    ask(now, 3, now > 2000, 40);
  }
  const figures = meter.sample(totals, 7, 25_000)!;
  assert.deepEqual(figures.staged, { passed: 22, failed: 4 });
  assert.deepEqual(figures.others, { passed: 50, failed: 1 });
  assert.deepEqual(figures.latency, { pop: "fra", stagedMs: 40, othersMs: 12 });
  // What is older than five minutes does not count any more.
  for (let now = 25_000; now < 340_000; now += 1000) ask(now, 3, true, 10);
  assert.equal(meter.sample(totals, 7, 340_000)?.staged.failed, 0);
});

test("a revision that follows a withdrawn one at once is not judged by its probes", () => {
  const { meter, stage, ask } = world();
  meter.sample({ answers: 0, servfail: 0 }, null, 0);
  stage();
  meter.sample({ answers: 100, servfail: 1 }, 7, 1000);
  ask(2000, 3, false, 0);
  assert.equal(meter.sample({ answers: 200, servfail: 90 }, 7, 5000)?.staged.failed, 1);
  const { staged, servfail, servfailBefore } = meter.sample(
    { answers: 300, servfail: 90 },
    8,
    9000,
  )!;
  assert.deepEqual([staged.failed, servfail, servfailBefore], [0, 0, 0.01]);
});

test("a revision that changes only a policy is judged by the pool that it begins to use", () => {
  const { meter, stagePolicy, ask } = world();
  const countFailures = (revision: number, pool: string) => {
    const totals = { answers: 0, servfail: 0 };
    stagePolicy(revision, pool);
    meter.sample(totals, revision, 0);
    ask(0, 5, false, 0);
    return meter.sample(totals, revision, 0)!.staged.failed;
  };
  assert.deepEqual([countFailures(7, "www"), countFailures(8, "unused")], [0, 1]);
});

test("SERVFAIL and load are compared with what they were before the rollout", () => {
  const { meter, loads } = world();
  loads.set("www/a", { load: 60, capacity: 100 });
  loads.set("www/b", { load: 900, capacity: 0 });
  meter.sample({ answers: 1000, servfail: 10 }, null, 0);
  meter.sample({ answers: 2000, servfail: 30 }, null, 60_000);
  meter.sample({ answers: 2000, servfail: 30 }, 7, 65_000);
  loads.set("www~7/a", { load: 90, capacity: 100 });
  const figures = meter.sample({ answers: 2500, servfail: 80 }, 7, 70_000)!;
  const { answers, servfail, servfailBefore } = figures;
  assert.deepEqual([answers, servfail, servfailBefore], [500, 50, 0.02]);
  assert.deepEqual(figures.load, { endpoint: "www/a", ratio: 0.9, before: 0.6 });
});

test("a server that starts during a rollout does not judge what it cannot compare", () => {
  const { meter, loads } = world();
  loads.set("www/a", { load: 160, capacity: 100 });
  meter.sample({ answers: 0, servfail: 0 }, 7, 0);
  const figures = meter.sample({ answers: 100, servfail: 100 }, 7, 5000);
  assert.deepEqual([figures?.answers, figures?.load], [0, null]);
});
