// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { once } from "node:events";
import { join } from "node:path";
import { test } from "node:test";
import { Worker } from "node:worker_threads";
import type { StrategyAnswer } from "../../../../src/steering/plugins/strategy.ts";

const ROOT = join(import.meta.dirname, "../../../..");

test("the example strategy loads and scores the given sites", async (t) => {
  const worker = new Worker(new URL("../../../../workers/strategy/index.ts", import.meta.url), {
    workerData: { files: [join(ROOT, "examples/strategies/night-cost.ts")] },
  });
  t.after(() => worker.terminate());
  assert.deepEqual(await once(worker, "message"), [{ kind: "loaded", names: ["night-cost"] }]);
  const site = (pop: string, distanceKm: number, utilisation: number | null) => ({
    pool: "web",
    pop,
    country: "",
    distanceKm,
    rttMs: null,
    health: 1,
    utilisation,
  });
  worker.postMessage([
    {
      strategy: "night-cost",
      region: { name: "NA/US", policy: "www" },
      sites: [site("iad", 100, 0.9), site("fra", 6500, 0.9), site("lhr", 5900, null)],
    },
  ]);
  const [{ answers }] = (await once(worker, "message")) as [{ answers: StrategyAnswer[] }];
  const scores = answers[0]!.scores!;
  assert.deepEqual(
    scores.map((score) => score !== null),
    [true, false, true],
  );
  assert.ok(scores[0]! > scores[2]!);
});

test("a file that cannot be loaded is reported with its name", async (t) => {
  const worker = new Worker(new URL("../../../../workers/strategy/index.ts", import.meta.url), {
    workerData: { files: [join(ROOT, "test/unit/steering/rules/world.ts")] },
  });
  t.after(() => worker.terminate());
  const [report] = await once(worker, "message");
  assert.deepEqual(report, {
    kind: "failed",
    error: "world.ts: the default export has no function score",
  });
});
