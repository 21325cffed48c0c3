// SPDX-License-Identifier: Apache-2.0
/**
 * Starts the control thread and the prober for the main thread, and creates the channel between
 * them again when either one restarts. The prober starts only when there is something to probe.
 *
 * The first of the two to start creates the channel, and the other end is kept here until the
 * second one starts. The main thread keeps the last good configuration for the next control thread
 * (messages.ts).
 */

import { MessageChannel, type MessagePort, Worker } from "node:worker_threads";
import { collectIfLarge } from "../../../base/system/garbage.ts";
import { sizeHeap } from "../../../base/system/heap.ts";
import { NICE_CONTROL, startGivingWay, starvedMsOf } from "../../../base/system/priority.ts";
import type { Log } from "../../../runtime/telemetry/log.ts";
import { type Entries, isAlive } from "../../../runtime/threads/entries.ts";
import type {
  ClusterReport,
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

/** The control thread speaks every five seconds; after this silence it hangs. Milliseconds. */
const SILENCE_MS_MAX = 30_000;
const POLL_MS = 2000;
/** From then on its waiting is measured, which reads a file for each thread. */
const LATE_MS = 4 * POLL_MS;
/**
 * So much of its waiting for a processor is not counted as silence: a restart would only add to the work
 * of a busy machine. The rest counts, because a thread in an endless loop waits too.
 */
const WAITING_EXCUSED = 0.95;

export interface ControlThread {
  /** Sends it to the control thread, if there is one at the moment. */
  send(command: ControlCommand, transfer?: readonly MessagePort[]): void;
  /** Starts the control thread; resolves with the addresses of the API when that listens. */
  start(
    data: Omit<ControlData, "prober" | "lastGood">,
    lastGood?: LastGood | null,
    /** A thread without data (entries.ts). */
    spare?: Worker | null,
  ): Promise<readonly string[]>;
  /** What the thread could not save when it was stopped, in words; null if it has saved everything. */
  unsaved(): string | null;
  /** Stops watching them, and starts no prober. */
  close(): void;
}

/** The handlers of the main thread for reports of the control thread. */
export interface ControlHandlers {
  /** A table is in force; called again and again. */
  readonly onServing: () => void;
  /** It takes commands after a start. */
  readonly onUp?: () => void;
  /** It takes the channel to the transfer thread: once after each start, before its API is up. */
  readonly onTakesTransfers?: () => void;
  /** What the program that is to take over would not serve. */
  readonly onLosses?: (losses: readonly string[]) => void;
  /** Another configuration came into force. */
  readonly onConfigured?: () => void;
  /** The operator has asked for a reload. */
  readonly onReload?: () => void;
  /** A transfer thread is missing. */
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
  waitedMs = starvedMsOf,
): ControlThread {
  let control: SupervisedThread | null = null;
  let forControl: MessagePort | null = null;
  let forProber: MessagePort | null = null;
  /** Counted by checks, not by the clock: no thread can respond while the machine is paused. */
  let silentMs = 0;
  let task = 0;
  /** What the thread had waited at LATE_MS. */
  let waitedBeforeMs = 0;
  let watchdog: NodeJS.Timeout | null = null;
  let closed = false;
  let unsaved: string | null = null;
  /** Doubled each time: a configuration that takes long to take in is taken in at last. */
  let silenceMs = SILENCE_MS_MAX;

  const send = (command: ControlCommand, transfer: readonly MessagePort[] = []): void => {
    if (command.kind === "vantages" || command.kind === "followed") failover.send(command);
    control?.worker?.postMessage(command, [...transfer]);
  };
  const failover = createFailoverThread(
    entries.failover,
    supervised,
    (channel) => send(channel, [channel.port]),
    (report) => (report.kind === "probes" ? needProber() : handlers.toCluster?.(report)),
  );

  const startProber = (node: NodeConfig): Worker => {
    let port = forProber;
    forProber = null;
    if (port === null) {
      const channel = new MessageChannel();
      port = channel.port2;
      if (control === null || control.worker === null) forControl = channel.port1;
      else if (!failover.takesProber(channel.port1))
        send({ kind: "prober", port: channel.port1 }, [channel.port1]);
    }
    const worker = startProberWorker(entries.prober, port, node);
    worker.on("message", () => void (prober && supervised.running(prober)));
    return worker;
  };
  let prober: SupervisedThread | null = null;
  let needProber = (): void => {};

  const addControl = (
    given: Omit<ControlData, "prober" | "lastGood">,
    before: LastGood | null,
    spare: Worker | null,
  ): SupervisedThread => {
    let { node } = given;
    const saved: SavedForNext = { lastGood: before };
    let isConfigured = false;
    needProber = () => {
      if (prober !== null || closed) return;
      prober = supervised.add("prober", () => startProber(node));
      supervised.run(prober);
    };
    const post = supervised.add("control", () => {
      let port = forControl;
      forControl = null;
      if (port === null) {
        const channel = new MessageChannel();
        port = channel.port1;
        forProber = channel.port2;
      }
      const handBack = failover.controlStarts();
      const data: ControlData = { ...given, ...saved, node, prober: port, handBack };
      const isServing = currentRoot(new Int32Array(data.memory.control)) !== 0;
      // Failover waits for the first steps of the control thread, which then gives way by itself.
      const isAwaited = handBack !== undefined || (before?.state.probes.length ?? 0) > 0;
      const worker = startWorker(entries.control, data, spare, isServing && !isAwaited);
      if (isServing && isAwaited) failover.start();
      unsaved = "the control thread did not stop cleanly";
      silentMs = 0;
      worker.on("message", (report: ControlReport) => {
        silentMs = 0;
        if (report.kind === "ready") {
          task = report.task;
          node = withApiPort(node, report.api);
          supervised.running(post);
          handlers.onUp?.();
        } else if (report.kind === "configured") {
          // The first is what the threads were started with.
          if (isConfigured) handlers.onConfigured?.();
          isConfigured = true;
          keepLastGood(saved, report.lastGood);
        } else if (report.kind === "probes") needProber();
        else if (report.kind === "needs-failover") failover.need();
        else if (report.kind === "forced") saved.forced = report.states;
        else if (report.kind === "stopped") unsaved = report.unsaved;
        else passOn(report, handlers);
      });
      // Its end of an old channel is gone: the prober ends by itself, and finds the new one.
      return worker;
    });
    return post;
  };

  const checkAlive = (): void => {
    // A thread that is not running sends no sign of life.
    silentMs = supervised.isHolding ? 0 : silentMs + POLL_MS;
    if (silentMs === LATE_MS) waitedBeforeMs = waitedMs(task);
    if (silentMs <= silenceMs) return;
    const excusedMs = WAITING_EXCUSED * Math.min(silentMs, waitedMs(task) - waitedBeforeMs);
    if (silentMs - excusedMs <= silenceMs) return;
    silentMs = 0;
    log.error({ thread: "control", silenceMs }, "thread does not respond and is restarted");
    silenceMs *= 2;
    void control?.worker?.terminate();
  };

  return {
    send,
    async start(data, lastGood = null, spare = null) {
      control = addControl(data, lastGood, spare);
      const first = supervised.run(control);
      const api = await firstMessage(first, apiOf);
      watchdog = setInterval(checkAlive, POLL_MS);
      watchdog.unref();
      return api;
    },
    unsaved: () => unsaved,
    close() {
      closed = true;
      if (watchdog !== null) clearInterval(watchdog);
    },
  };
}

/** What a control thread has reported for the one after it. */
interface SavedForNext {
  lastGood: ControlData["lastGood"];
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

/** A spare thread gets its data by a message. When it has ended, others follow that are given theirs. */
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
    return givesWay ? startGivingWay(NICE_CONTROL, start) : start();
  }
  spare.ref();
  spare.postMessage(data, transferList);
  return spare;
}

function passOn(report: ControlReport, handlers: ControlHandlers): void {
  if (report.kind === "transfers") handlers.onTransfers?.();
  else if (report.kind === "takes-transfers") handlers.onTakesTransfers?.();
  else if (isClusterReport(report)) handlers.toCluster?.(report);
  else if (report.kind === "upgrade") handlers.onUpgrade?.(report.order);
  else if (report.kind === "reload") handlers.onReload?.();
  else if (report.kind === "losses") handlers.onLosses?.(report.losses);
  else if (report.kind === "alive" && report.serving) handlers.onServing();
}

/** A record, so that the compiler asks for each new kind. */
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

function keepLastGood(saved: SavedForNext, pieces: Packed | null): void {
  saved.lastGood = pieces ?? saved.lastGood;
  // A whole configuration has taken the place of another one.
  if (pieces?.length === 1) collectIfLarge(pieces[0]!.length);
}

/** Where the API listens, if that is what the thread says. */
function apiOf(message: unknown): readonly string[] | null {
  const report = message as ControlReport;
  return report.kind === "ready" ? report.api : null;
}

/** The API keeps the port that the system chose for it, so that a restart is not noticed. */
function withApiPort(node: NodeConfig, bound: readonly string[]): NodeConfig {
  const url = bound.find((address) => /^https?:/.test(address));
  if (node.api === null || url === undefined) return node;
  return { ...node, api: { ...node.api, port: Number(new URL(url).port) || 443 } };
}
