// SPDX-License-Identifier: Apache-2.0
/**
 * Starts the cluster (Raft) thread if `node.cluster` is configured, and relays messages between it
 * and the control thread. It runs in the main thread.
 *
 * The cluster thread writes revisions of the shared configuration into the state folder, and the
 * control thread loads them. Each can restart without the other, and the latest revision is then
 * announced again. A `ClusterReport` goes from the control thread to the cluster thread; a
 * `RaftReport` goes the other way, and arrives as a `ControlCommand`.
 */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { Worker } from "node:worker_threads";
import { sizeHeap } from "../../../base/system/heap.ts";
import type {
  ClusterReport,
  RaftCommand,
  RaftData,
  RaftReport,
} from "../../../runtime/threads/cluster-messages.ts";
import type { Entries } from "../../../runtime/threads/entries.ts";
import type { ControlCommand } from "../../../runtime/threads/messages.ts";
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
  /** A second call has no effect. */
  start(): void;
  /**
   * Call it when the control thread is ready for commands. That thread then gets the cached
   * commands again.
   */
  controlIsUp(): void;
  send(report: ClusterReport): void;
}

export function createRaftThread(
  entries: Pick<Entries, "raft" | "store">,
  { name, cluster = null, stateFolder, logLevel, signing }: NodeConfig,
  supervised: SupervisedThreads,
  sendToControl: (command: ControlCommand) => void,
): RaftThread {
  let thread: SupervisedThread | null = null;
  /** The last report of each kind, to be sent again to a restarted cluster thread. */
  const lastReports = new Map<ClusterReport["kind"], ClusterReport>();
  /** The last command of each kind, to be sent again to a restarted control thread. */
  const lastCommands = new Map<ControlCommand["kind"], ControlCommand>();

  const sendAndCache = (command: ControlCommand): void => {
    lastCommands.set(command.kind, command);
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
      if (isRelayedOnce(report)) sendToControl(report);
      else if (isCached(report)) sendAndCache(report);
      else if (report.kind === "forced") sendAndCache({ ...report, kind: "shared-forced" });
      else if (report.kind === "cluster-clock") sendAndCache(report);
      else {
        // The only other report is that the thread is ready. An earlier failure is then cleared.
        supervised.running(thread!);
        noteFailure(stateFolder, null);
        for (const cached of lastReports.values()) worker.postMessage(cached satisfies RaftCommand);
        sendAndCache({ kind: "cluster-figures", figures: report.figures });
      }
    });

    worker.on("error", (error) => noteFailure(stateFolder, error));
    // Vantages are the probe results of the other servers. They become outdated without this
    // thread, so they are withdrawn.
    worker.on("exit", () => sendAndCache({ kind: "vantages", vantages: null }));
    return worker;
  };

  return {
    start() {
      if (cluster === null) return forgetCluster(stateFolder);
      if (thread !== null) return;
      thread = supervised.add("raft", create);
      supervised.run(thread);
    },
    controlIsUp() {
      for (const command of lastCommands.values()) sendToControl(command);
    },
    send(report) {
      if (CACHED_REPORTS.includes(report.kind)) lastReports.set(report.kind, report);
      thread?.worker?.postMessage(report satisfies RaftCommand);
    },
  };
}

/**
 * Removes the marks of an earlier membership, so that a server that joins a cluster later serves
 * its own file until then.
 */
function forgetCluster(stateFolder: string): void {
  try {
    for (const name of [JOINED_FILE, STORE_USED_FILE])
      rmSync(join(stateFolder, name), { force: true });
  } catch {
    // A read-only folder must not stop the start.
  }
}

/**
 * Writes the thread's failure to the state folder, or clears it for null. Commands read it there,
 * because the cluster's socket is closed meanwhile.
 */
function noteFailure(stateFolder: string, error: NodeJS.ErrnoException | null): void {
  const file = join(stateFolder, CLUSTER_FAILURE_NAME);
  // An empty file that says that the failure is the cluster's port.
  const mark = join(stateFolder, CLUSTER_NO_PORT_NAME);
  try {
    if (error?.code === NO_CLUSTER_PORT) writeFileSync(mark, "");
    else rmSync(mark, { force: true });

    if (error === null) rmSync(file, { force: true });
    else writeFileSync(file, error.message);
  } catch {
    // The disk may be the cause of the failure. The log has the error too.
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

/** Reports that go to the control thread once, and are not repeated after its restart. */
const RELAYED_ONCE = [
  "rollout-moved",
  "store-changed",
  "revision-proposed",
  "follower-serials",
  "load-news",
  "promotion-proposed",
  "cluster-audited",
] as const;

type RelayedOnce = Extract<RaftReport, { readonly kind: (typeof RELAYED_ONCE)[number] }>;

function isRelayedOnce(report: RaftReport): report is RelayedOnce {
  return RELAYED_ONCE.some((kind) => kind === report.kind);
}

/** Reports whose latest value is sent again to a restarted control thread. */
type Cached = Extract<
  RaftReport,
  { readonly kind: "revision" | "vantages" | "staged" | "followed" }
>;

function isCached(report: RaftReport): report is Cached {
  return ["revision", "vantages", "staged", "followed"].includes(report.kind);
}
