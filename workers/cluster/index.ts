// SPDX-License-Identifier: Apache-2.0
/**
 * The cluster thread: agrees with other servers on a configuration, by Raft or through etcd, or
 * follows such a cluster (src/cluster). Logs and metrics call it `raft`.
 */

import { parentPort, workerData } from "node:worker_threads";
import { collectOnDemand } from "../../src/base/system/budget/collect.ts";
import { collectAfterStartIfIdle } from "../../src/base/system/garbage.ts";
import { keepRenewed } from "../../src/cluster/identity/renewal.ts";
import { withRoster } from "../../src/cluster/identity/roster.ts";
import { runRaft } from "../../src/cluster/raft/run.ts";
import { trimMemory } from "../../src/runtime/dataplane/spare-memory.ts";
import { guardThread } from "../../src/runtime/telemetry/guard.ts";
import { createLog } from "../../src/runtime/telemetry/log.ts";
import type {
  RaftCommand,
  RaftData,
  RaftReport,
} from "../../src/runtime/threads/cluster-messages.ts";

guardThread("raft");

const port = parentPort!;
collectAfterStartIfIdle();
collectOnDemand(trimMemory);
const data = workerData as RaftData;

const cluster = withRoster(data.cluster, data);
const { roster } = cluster;
if (roster)
  keepRenewed({ ...data, roster, log: createLog({ thread: "raft", level: data.logLevel }) });

const post = (report: RaftReport): void => port.postMessage(report);
const onCommand = (handle: (command: RaftCommand) => void): void => void port.on("message", handle);

if ("etcd" in cluster) {
  const { runEtcd } = await import("../../src/cluster/etcd/run.ts");
  await runEtcd({ ...data, cluster }, post, onCommand, async (options) =>
    (await import("../../src/migrations/etcd.ts")).moveEtcdData(options),
  );
} else if ("follow" in cluster) {
  const { runFollow } = await import("../../src/cluster/follow/run.ts");
  await runFollow({ ...data, cluster }, post, onCommand);
} else await runRaft({ ...data, cluster }, post, onCommand);
port.close();
