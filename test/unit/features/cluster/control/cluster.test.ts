// SPDX-License-Identifier: Apache-2.0
/** A server that follows a cluster, as its control thread sees it; whole clusters are in test/e2e. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { createClusterService } from "../../../../../src/features/cluster/control/cluster.ts";
import { createCore } from "../../../../../src/reconciler/core/core.ts";
import { createMemory } from "../../../../../src/runtime/dataplane/memory.ts";
import {
  createHealthReporter,
  eventFromClusterHealth,
} from "../../../../../src/runtime/failover/cluster-health.ts";
import type { ClusterReport } from "../../../../../src/runtime/threads/cluster-messages.ts";
import type { FollowCluster } from "../../../../../src/state/config/node/follow.ts";
import { findTargetList } from "../../../../../src/steering/health/agree.ts";
import { createFolder, desiredState, drive } from "../../../../support/control.ts";

const FILES = { certificate: "", key: "", ca: "" };

function start(t: TestContext, verdicts: FollowCluster["verdicts"]) {
  const { folder } = createFolder(t);
  const core = createCore();
  const memory = createMemory(16);
  const posted: ClusterReport[] = [];
  const cluster: FollowCluster = { follow: [], relays: [], listen: null, files: FILES, verdicts };
  const node = { name: "edge1", cluster, stateFolder: folder };
  const report = createHealthReporter(node, core, (news) => posted.push(news));
  if (verdicts === "majority") drive(core, { kind: "followed", now: 0, followed: null });
  const service = createClusterService({
    node,
    loop: { core, publisher: { memory }, feed: (event) => void drive(core, event) } as never,
    ...{ readers: [], xdpReader: null, transitions: { record: () => assert.fail() } },
    forced: { order: () => assert.fail(), replace: () => assert.fail() } as never,
    now: () => 1000,
    post: (news) => posted.push(news),
    onStaged: () => assert.fail(),
  });
  const state = desiredState(folder);
  const effects = drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  const probes = effects.find((one) => one.kind === "probe")!.targets.length;
  const { digest } = findTargetList(core.probed);
  const hear = (statuses: string): void => {
    const beliefs = { digest, statuses, loads: null };
    const news = { kind: "followed", revision: 3, beliefs, unixMs: Date.now(), own: null } as const;
    const event = eventFromClusterHealth(node, news, 1000);
    if (event !== null) drive(core, event);
    report();
  };
  const doubted = (): number | undefined =>
    service.families().find(({ name }) => name === "azimuth_cluster_doubted_targets")?.samples[0]
      ?.value;
  return { core, posted, probes, hear, doubted };
}

const statuses = (posted: readonly ClusterReport[]) =>
  posted.flatMap((one) =>
    one.kind === "beliefs" ? [`${one.revision} ${one.beliefs.statuses} ${one.doubted}`] : [],
  );

test("a follower adopts the cluster's verdicts, passes them to its thread, and counts doubts", (t) => {
  const { core, posted, probes, hear, doubted } = start(t, "majority");
  assert.equal(probes, 0);
  hear("ud");
  assert.deepEqual(
    core.verdicts.map(({ status }) => status),
    ["up", "down"],
  );
  hear("dd");
  hear("dd");
  assert.deepEqual(statuses(posted), ["3 ud 0", "3 ud 1"]);
  assert.equal(doubted(), 1);
});

test("a follower with its own verdicts probes, whatever the cluster reports", (t) => {
  const { core, probes, hear, doubted } = start(t, "own");
  assert.equal(probes, 2);
  hear("dd");
  assert.deepEqual(
    core.verdicts.map(({ status }) => status),
    ["unknown", "unknown"],
  );
  assert.equal(doubted(), undefined);
});
