// SPDX-License-Identifier: Apache-2.0
/**
 * Starts the cluster thread for the main thread, if `node.cluster` is configured.
 *
 * The cluster thread writes revisions of the shared configuration into the state folder, and the
 * control thread loads them. Each can restart without the other, and the latest revision is then
 * announced again.
 */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import { sizeHeap } from "../../../base/system/heap.ts";
import type { Entries } from "../../../runtime/threads/entries.ts";
import type {
  ClusterReport,
  ControlCommand,
  RaftCommand,
  RaftData,
  RaftReport,
} from "../../../runtime/threads/messages.ts";
import type {
  SupervisedThread,
  SupervisedThreads,
} from "../../../runtime/threads/supervised-threads.ts";
import type { NodeConfig } from "../../../state/config/node.ts";
import {
  CLUSTER_FAILURE_NAME,
  CLUSTER_NO_PORT_NAME,
  JOINED_FILE,
  NO_CLUSTER_PORT,
} from "../../../state/revision/revision.ts";
import { STORE_USED_FILE } from "../../../state/store/database.ts";

export interface RaftThread {
  start(): void;
  /** The control thread takes commands now. */
  controlIsUp(): void;
  send(report: ClusterReport): void;
}

export function createRaftThread(
  entries: Pick<Entries, "raft" | "store">,
  { name, cluster = null, stateFolder, logLevel, signing }: NodeConfig,
  supervised: SupervisedThreads,
  sendToControl: (command: ControlCommand) => void,
): RaftThread {
  let post: SupervisedThread | null = null;
  /** The last of each kind, for a cluster thread to come. */
  const reports = new Map<ClusterReport["kind"], ClusterReport>();
  /** The last of each kind, for a control thread to come. */
  const last = new Map<ControlCommand["kind"], ControlCommand>();
  const sendAndCache = (command: ControlCommand): void => {
    last.set(command.kind, command);
    sendToControl(command);
  };
  const create = (): Worker => {
    const storeEntry = entries.store.href;
    const signingSecretFile = signing?.secretFile ?? "";
    const data: RaftData = {
      name,
      cluster: cluster!,
      stateFolder,
      logLevel,
      storeEntry,
      signingSecretFile,
    };
    const worker = new Worker(entries.raft, {
      workerData: data,
      name: "raft",
      resourceLimits: sizeHeap("light"),
    });
    worker.on("message", (report: RaftReport) => {
      if (report.kind === "rollout-moved" || report.kind === "store-changed") sendToControl(report);
      else if (report.kind === "revision-proposed" || report.kind === "follower-serials")
        sendToControl(report);
      else if (report.kind === "load-news" || report.kind === "promotion-proposed")
        sendToControl(report);
      else if (report.kind === "cluster-audited") sendToControl(report);
      else if (isCached(report)) sendAndCache(report);
      else if (report.kind === "forced") sendAndCache({ ...report, kind: "shared-forced" });
      else if (report.kind === "cluster-clock") sendAndCache(report);
      else {
        supervised.running(post!);
        noteFailure(stateFolder, null);
        for (const one of reports.values()) worker.postMessage(one satisfies RaftCommand);
        sendAndCache({ kind: "cluster-figures", figures: report.figures });
      }
    });
    worker.on("error", (error) => noteFailure(stateFolder, error));
    // What the others believed then is not what they believe now.
    worker.on("exit", () => sendAndCache({ kind: "vantages", vantages: null }));
    return worker;
  };
  return {
    start() {
      if (cluster === null) return forgetCluster(stateFolder);
      post = supervised.add("raft", create);
      supervised.run(post);
    },
    controlIsUp() {
      for (const command of last.values()) sendToControl(command);
    },
    send(one) {
      if (CACHED_REPORTS.includes(one.kind)) reports.set(one.kind, one);
      post?.worker?.postMessage(one satisfies RaftCommand);
    },
  };
}

/** A server that joins a cluster later serves its own file until then. */
function forgetCluster(stateFolder: string): void {
  try {
    for (const name of [JOINED_FILE, STORE_USED_FILE])
      rmSync(join(stateFolder, name), { force: true });
  } catch {
    // A read-only folder must not stop the start.
  }
}

/** For commands, because the socket of the cluster is closed meanwhile. */
function noteFailure(stateFolder: string, error: NodeJS.ErrnoException | null): void {
  const file = join(stateFolder, CLUSTER_FAILURE_NAME);
  const mark = join(stateFolder, CLUSTER_NO_PORT_NAME);
  try {
    if (error?.code === NO_CLUSTER_PORT) writeFileSync(mark, "");
    else rmSync(mark, { force: true });

    if (error === null) rmSync(file, { force: true });
    else writeFileSync(file, error.message);
  } catch {
    // The disk may be the reason; the log has it too.
  }
}

/** Reports that are sent again to a restarted cluster thread. */
const CACHED_REPORTS: readonly ClusterReport["kind"][] = [
  "loaded",
  "serving",
  "store-progress",
  "vantage",
  "beliefs",
  "stage-loaded",
];

type Cached = Extract<
  RaftReport,
  { readonly kind: "revision" | "vantages" | "staged" | "followed" }
>;

function isCached(report: RaftReport): report is Cached {
  return ["revision", "vantages", "staged", "followed"].includes(report.kind);
}
