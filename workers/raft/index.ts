// SPDX-License-Identifier: Apache-2.0
/**
 * Thread raft: agrees with other servers on a configuration. Its work is in
 * workers/raft/run.ts, in run-etcd.ts if an etcd keeps it, or in run-follow.ts if this server has no
 * vote.
 */
import { parentPort, workerData } from "node:worker_threads";
import { collectAfterStart } from "../../src/system/garbage.ts";
import { guardThread } from "../../src/telemetry/guard.ts";
import type { RaftCommand, RaftData, RaftReport } from "../../src/threads/messages.ts";
import { runRaft } from "./run.ts";

guardThread("raft");

const port = parentPort!;
collectAfterStart();
const data = workerData as RaftData;
const { cluster } = data;
const post = (report: RaftReport): void => port.postMessage(report);
const onCommand = (handle: (command: RaftCommand) => void): void => void port.on("message", handle);
if ("etcd" in cluster) {
  const { runEtcd } = await import("./run-etcd.ts");
  await runEtcd({ ...data, cluster }, post, onCommand);
} else if ("follow" in cluster) {
  const { runFollow } = await import("./run-follow.ts");
  await runFollow({ ...data, cluster }, post, onCommand);
} else await runRaft({ ...data, cluster }, post, onCommand);
port.close();
