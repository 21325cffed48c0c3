// SPDX-License-Identifier: Apache-2.0
/**
 * Thread raft: agrees with other servers on a configuration. Its work is in
 * src/features/cluster/raft/run.ts, in src/features/cluster/etcd/run.ts if an etcd keeps it, or in src/features/cluster/follow/run.ts if this server has no
 * vote.
 */
import { parentPort, workerData } from "node:worker_threads";
import { runRaft } from "../../src/features/cluster/raft/run.ts";
import { collectAfterStart } from "../../src/system/garbage.ts";
import { guardThread } from "../../src/telemetry/guard.ts";
import type { RaftCommand, RaftData, RaftReport } from "../../src/threads/messages.ts";

guardThread("raft");

const port = parentPort!;
collectAfterStart();
const data = workerData as RaftData;
const { cluster } = data;
const post = (report: RaftReport): void => port.postMessage(report);
const onCommand = (handle: (command: RaftCommand) => void): void => void port.on("message", handle);
if ("etcd" in cluster) {
  const { runEtcd } = await import("../../src/features/cluster/etcd/run.ts");
  await runEtcd({ ...data, cluster }, post, onCommand);
} else if ("follow" in cluster) {
  const { runFollow } = await import("../../src/features/cluster/follow/run.ts");
  await runFollow({ ...data, cluster }, post, onCommand);
} else await runRaft({ ...data, cluster }, post, onCommand);
port.close();
