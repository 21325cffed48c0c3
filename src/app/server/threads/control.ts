// SPDX-License-Identifier: Apache-2.0
/**
 * Starts the control thread and the prober, and creates the channel between them again when either
 * one restarts. The prober starts only when there is something to probe. A watchdog restarts a
 * control thread that hangs. This runs in the main thread.
 *
 * The first of the two to start creates the channel, and the other end is kept here until the
 * second one starts. The main thread keeps the last good configuration for the next control thread
 * (messages.ts). A third thread, the failover thread, can take over health and plans from the
 * control thread, and hands them back to each new one.
 */

import { MessageChannel, type MessagePort, Worker } from "node:worker_threads";
import { collectIfLarge } from "../../../base/system/garbage.ts";
import { sizeHeap } from "../../../base/system/heap.ts";
import {
  NICE_CONTROL,
  readStarvedMs,
  startWithLowerPriority,
} from "../../../base/system/priority.ts";
import type { Log } from "../../../runtime/telemetry/log.ts";
import type { ClusterReport } from "../../../runtime/threads/cluster-messages.ts";
import { type Entries, isAlive } from "../../../runtime/threads/entries.ts";
import type {
  ControlCommand,
  ControlData,
  ControlReport,
  LastGood,
  Packed,
  UpgradeOrder,
} from "../../../runtime/threads/messages.ts";
import {
  firstMessage,
  type SupervisedThread,
  type SupervisedThreads,
} from "../../../runtime/threads/supervised-threads.ts";
import { currentRoot } from "../../../serving/table/publish.ts";
import type { NodeConfig } from "../../../state/config/node.ts";
import { createFailoverThread } from "./failover.ts";

/** The control thread reports every five seconds. After this silence it is taken to hang. */
const SILENCE_MS_MAX = 30_000;
const POLL_MS = 2000;
/**
 * After this silence, the thread's waiting for a processor is measured. That reads a file for each
 * thread, so it is not done earlier.
 */
const LATE_MS = 4 * POLL_MS;
/**
 * This fraction of its waiting for a processor is not counted as silence, because a restart would
 * only add to the work of a busy machine. The rest counts, because a thread in an endless loop
 * waits too.
 */
const WAITING_EXCUSED = 0.95;

export interface ControlThread {
  /** Sends it to the control thread, if there is one at the moment. */
  send(command: ControlCommand, transfer?: readonly MessagePort[]): void;
  /** Starts the control thread; resolves with the addresses of the API when that listens. */
  start(
    data: Omit<ControlData, "prober" | "lastGood">,
    lastGood?: LastGood | null,
    /** A thread that was started in advance, and waits for its data (entries.ts). */
    spare?: Worker | null,
  ): Promise<readonly string[]>;
  /** Resolves when the table has the acknowledged changes that the saved one may have lacked. */
  readonly caughtUp: Promise<void>;
  /**
   * Describes what the thread could not save when it was stopped; null if it has saved everything.
   */
  unsaved(): string | null;
  /** Stops the watchdog, and starts no prober afterwards. */
  close(): void;
}

export interface ControlHandlers {
  /** A table is in force. Called repeatedly. */
  readonly onServing: () => void;
  /** The thread is ready for commands, after each start. */
  readonly onUp?: () => void;
  /**
   * The thread is ready for the channel to the transfer thread: once after each start, before its
   * API is up.
   */
  readonly onTakesTransfers?: () => void;
  /** Another configuration came into force. */
  readonly onConfigured?: () => void;
  /** The operator has asked for a reload. */
  readonly onReload?: () => void;
  /** The transfer thread is needed. */
  readonly onTransfers?: () => void;
  /** A report for the other servers of the cluster. */
  readonly toCluster?: (report: ClusterReport) => void;
  readonly onUpgrade?: (order: UpgradeOrder) => void;
}

export function createControlThread(
  entries: Pick<Entries, "control" | "prober" | "failover">,
  supervised: SupervisedThreads,
  log: Log,
  handlers: ControlHandlers,
  /** Returns how long a thread has waited for a processor in all. */
  waitedMs = readStarvedMs,
): ControlThread {
  let control: SupervisedThread | null = null;
  // The end of the channel that is kept for the thread that starts second.
  let portForControl: MessagePort | null = null;
  let portForProber: MessagePort | null = null;
  /**
   * The time since the control thread's last message. It is counted by checks, not by the clock: no
   * thread can respond while the machine is paused.
   */
  let silentMs = 0;
  // The system's id of the control thread.
  let systemThreadId = 0;
  /** The thread's total waiting for a processor when its silence reached LATE_MS. */
  let waitedBeforeMs = 0;
  let watchdog: NodeJS.Timeout | null = null;
  let closed = false;
  let unsaved: string | null = null;
  const { promise: caughtUp, resolve: onCaughtUp } = Promise.withResolvers<void>();
  /**
   * The silence after which the thread is restarted. It is doubled each time, so that a
   * configuration that takes long to load is loaded in the end.
   */
  let silenceLimitMs = SILENCE_MS_MAX;

  const send = (command: ControlCommand, transfer: readonly MessagePort[] = []): void => {
    // The health news from the cluster goes to the failover thread too.
    if (command.kind === "vantages" || command.kind === "followed") failover.send(command);
    control?.worker?.postMessage(command, [...transfer]);
  };
  // The first callback gives the control thread its channel to the failover thread. The second gets
  // that thread's reports: "probes" means that there is something to probe.
  const failover = createFailoverThread(
    entries.failover,
    supervised,
    (channel) => send(channel, [channel.port]),
    (report) => (report.kind === "probes" ? needProber() : handlers.toCluster?.(report)),
  );

  // Uses the end that a control thread has left. Otherwise it creates a channel, whose other end is
  // kept if no control thread runs, and else goes to the thread that runs health and plans.
  const startProber = (node: NodeConfig): Worker => {
    let port = portForProber;
    portForProber = null;
    if (port === null) {
      const channel = new MessageChannel();
      port = channel.port2;
      if (control === null || control.worker === null) portForControl = channel.port1;
      else if (!failover.takesProber(channel.port1))
        send({ kind: "prober", port: channel.port1 }, [channel.port1]);
    }

    const worker = startProberWorker(entries.prober, port, node);
    worker.on("message", () => void (prober && supervised.running(prober)));
    return worker;
  };

  let prober: SupervisedThread | null = null;
  // Starts the prober unless it runs. `addControl` sets this, because it has the settings.
  let needProber = (): void => {};

  // Registers the control thread. The function given to `supervised.add` runs at every start and
  // restart.
  const addControl = (
    baseData: Omit<ControlData, "prober" | "lastGood">,
    initialConfig: LastGood | null,
    spare: Worker | null,
  ): SupervisedThread => {
    let { node } = baseData;
    const saved: SavedForNext = { lastGood: initialConfig };
    let isConfigured = false;

    needProber = () => {
      if (prober !== null || closed) return;
      prober = supervised.add("prober", () => startProber(node));
      supervised.run(prober);
    };

    const thread = supervised.add("control", () => {
      let port = portForControl;
      portForControl = null;
      if (port === null) {
        const channel = new MessageChannel();
        port = channel.port1;
        portForProber = channel.port2;
      }

      const handBack = failover.controlStarts();
      const data: ControlData = { ...baseData, ...saved, node, prober: port, handBack };
      // A root of 0 means that no table is in force yet.
      const isServing = currentRoot(new Int32Array(data.memory.control)) !== 0;
      // A control thread that starts while a table is served usually gets a low priority at once.
      // But if there is a failover thread, or probes that need one, failover waits for its first
      // steps. It then starts at normal priority, and lowers that by itself.
      const isAwaitedByFailover =
        handBack !== undefined || (initialConfig?.state.probes.length ?? 0) > 0;
      const worker = startWorker(entries.control, data, spare, isServing && !isAwaitedByFailover);
      if (isServing && isAwaitedByFailover) failover.start();
      // This holds until the thread reports "stopped".
      unsaved = "the control thread did not stop cleanly";
      silentMs = 0;

      worker.on("message", (report: ControlReport) => {
        silentMs = 0;
        if (report.kind === "ready") {
          systemThreadId = report.task;
          node = withApiPort(node, report.api);
          supervised.running(thread);
          handlers.onUp?.();
        } else if (report.kind === "configured") {
          // The first configuration is the one that the threads were started with.
          if (isConfigured) handlers.onConfigured?.();
          isConfigured = true;
          keepLastGood(saved, report.lastGood);
        } else if (report.kind === "probes") needProber();
        else if (report.kind === "needs-failover") failover.need();
        else if (report.kind === "forced") saved.forced = report.states;
        else if (report.kind === "caught-up") onCaughtUp();
        else if (report.kind === "stopped") unsaved = report.unsaved;
        else dispatchReport(report, handlers);
      });
      // A prober on an old channel ends by itself when that closes, and gets the new channel at its
      // restart.
      return worker;
    });
    return thread;
  };

  const checkAlive = (): void => {
    // During an upgrade the thread is stopped on purpose, and sends no sign of life.
    silentMs = supervised.isHolding ? 0 : silentMs + POLL_MS;
    if (silentMs === LATE_MS) waitedBeforeMs = waitedMs(systemThreadId);
    if (silentMs <= silenceLimitMs) return;

    const excusedMs =
      WAITING_EXCUSED * Math.min(silentMs, waitedMs(systemThreadId) - waitedBeforeMs);
    if (silentMs - excusedMs <= silenceLimitMs) return;

    silentMs = 0;
    log.error(
      { thread: "control", silenceMs: silenceLimitMs },
      "thread does not respond and is restarted",
    );
    silenceLimitMs *= 2;
    void control?.worker?.terminate();
  };

  return {
    send,
    async start(data, lastGood = null, spare = null) {
      control = addControl(data, lastGood, spare);
      const first = supervised.run(control);
      const api = await firstMessage(first, readApiAddresses);
      watchdog = setInterval(checkAlive, POLL_MS);
      watchdog.unref();
      return api;
    },
    caughtUp,
    unsaved: () => unsaved,
    close() {
      closed = true;
      if (watchdog !== null) clearInterval(watchdog);
    },
  };
}

/** The state that a control thread has reported for its successor after a restart. */
interface SavedForNext {
  lastGood: ControlData["lastGood"];
  /** The states that operators have forced, such as drains. */
  forced?: ControlData["forced"];
}

function startProberWorker(
  entry: URL,
  port: MessagePort,
  { controls, commandsFolder }: NodeConfig,
): Worker {
  return new Worker(entry, {
    workerData: { port, controls, commandsFolder },
    transferList: [port],
    name: "prober",
    resourceLimits: sizeHeap("light"),
  });
}

function startWorker(
  entry: URL,
  data: ControlData,
  spare: Worker | null,
  givesWay: boolean,
): Worker {
  const transferList = data.handBack ? [data.prober, data.handBack] : [data.prober];
  if (spare === null || !isAlive(spare)) {
    const start = () =>
      new Worker(entry, {
        workerData: data,
        transferList,
        name: "control",
        resourceLimits: sizeHeap("control"),
      });
    return givesWay ? startWithLowerPriority(NICE_CONTROL, start) : start();
  }

  spare.ref();
  spare.postMessage(data, transferList);
  return spare;
}

function dispatchReport(report: ControlReport, handlers: ControlHandlers): void {
  if (report.kind === "transfers") handlers.onTransfers?.();
  else if (report.kind === "takes-transfers") handlers.onTakesTransfers?.();
  else if (isClusterReport(report)) handlers.toCluster?.(report);
  else if (report.kind === "upgrade") handlers.onUpgrade?.(report.order);
  else if (report.kind === "reload") handlers.onReload?.();
  else if (report.kind === "alive" && report.serving) handlers.onServing();
}

/** This is a record, so that the compiler requires an entry for each new kind. */
const clusterReports: Readonly<Record<ClusterReport["kind"], true>> = {
  "revision-prepared": true,
  "promotion-reviewed": true,
  serving: true,
  "store-progress": true,
  loaded: true,
  vantage: true,
  beliefs: true,
  "stage-loaded": true,
  "stage-figures": true,
  "load-update": true,
};

function isClusterReport(report: ControlReport): report is ClusterReport {
  return report.kind in clusterReports;
}

/** `pieces` is the serialised configuration. Null keeps the previous one. */
function keepLastGood(saved: SavedForNext, pieces: Packed | null): void {
  saved.lastGood = pieces ?? saved.lastGood;
  // A single piece is a whole configuration, which has turned the previous one into garbage.
  if (pieces?.length === 1) collectIfLarge(pieces[0]!.length);
}

function readApiAddresses(message: unknown): readonly string[] | null {
  const report = message as ControlReport;
  return report.kind === "ready" ? report.api : null;
}

/** The API keeps the port that the system chose for it, so that a restart is not noticed. */
function withApiPort(node: NodeConfig, bound: readonly string[]): NodeConfig {
  const url = bound.find((address) => /^https?:/.test(address));
  if (node.api === null || url === undefined) return node;
  // A URL omits the default port of HTTPS.
  return { ...node, api: { ...node.api, port: Number(new URL(url).port) || 443 } };
}
