// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import { createBeliefReporter } from "../../../../src/runtime/failover/cluster-health.ts";
import type { ClusterReport } from "../../../../src/runtime/threads/cluster-messages.ts";

test("a cluster member reports its measured latencies, and a follower does not", () => {
  const core = createCore();
  const posted: ClusterReport[] = [];
  const report = createBeliefReporter(core, (news) => posted.push(news));
  const last = () => {
    const news = posted.at(-1);
    return news?.kind === "beliefs" ? news.beliefs.latencies : null;
  };
  report();
  assert.equal(last(), undefined);
  const probes = { location: "EU/DE", ms: { fra: 2 } };
  const latencies = { browsers: new Map(), agents: new Map(), probes };
  step(core, { kind: "latencies-measured", now: 0, latencies });
  report();
  assert.deepEqual(last(), [probes]);
  report();
  assert.equal(posted.length, 2, "it is told once");
  step(core, { kind: "followed", now: 0, followed: null });
  report();
  assert.equal(last(), undefined);
});
