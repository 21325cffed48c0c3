// SPDX-License-Identifier: Apache-2.0
/**
 * Starts the failover thread, which takes over health and plans from the control thread, and
 * connects each new control thread with it. This runs in the main thread.
 */

import { MessageChannel, type MessagePort, Worker } from "node:worker_threads";
import { sizeHeap } from "../../../base/system/heap.ts";
import { createSignal, signalEnd } from "../../../runtime/failover/channel.ts";
import type {
  ClusterHealth,
  FailoverChannel,
  FailoverCommand,
  FailoverReport,
  HealthReport,
} from "../../../runtime/threads/messages.ts";
import type {
  SupervisedThread,
  SupervisedThreads,
} from "../../../runtime/threads/supervised-threads.ts";

/** A thread that has not handed its work back within this time hangs, and is ended. */
const HAND_BACK_MS_MAX = 10_000;

export interface FailoverThread {
  start(): void;
  /** The control thread needs it: starts it, and connects the two. */
  need(): void;
  /**
   * Call it before a control thread starts. Returns the port on which the failover thread hands its
   * work back, if it runs.
   */
  controlStarts(): MessagePort | undefined;
  send(news: ClusterHealth): void;
  /**
   * Passes the prober's port to the failover thread. Returns false if the control thread runs
   * health and plans, and so must get the port.
   */
  takesProber(port: MessagePort): boolean;
}

export function createFailoverThread(
  entry: URL,
  supervised: SupervisedThreads,
  toControl: (channel: FailoverChannel) => void,
  onReport: (report: HealthReport) => void,
): FailoverThread {
  let thread: SupervisedThread | null = null;
  let isNeeded = false;
  /** The shared signal of the present channel; null without a channel. */
  let signal: Int32Array | null = null;
  let handBackTimer: NodeJS.Timeout | undefined;

  const send = (command: FailoverCommand, ...ports: MessagePort[]): void =>
    thread?.worker?.postMessage(command, ports);

  const connect = (): void => {
    if (!isNeeded || signal !== null || thread?.state !== "running" || !thread.worker) return;
    const { port1, port2 } = new MessageChannel();
    signal = createSignal();
    send({ kind: "failover", port: port1, signal }, port1);
    toControl({ kind: "failover", port: port2, signal });
  };

  const create = (): Worker =>
    new Worker(entry, { name: "failover", resourceLimits: sizeHeap("light") }).on(
      "message",
      (report: FailoverReport) => {
        if (report.kind !== "ready") return onReport(report);
        clearTimeout(handBackTimer);
        if (thread!.state !== "running") supervised.running(thread!);
        connect();
      },
    );

  const onEnd = (): void => {
    clearTimeout(handBackTimer);
    if (signal !== null) signalEnd(signal);
    signal = null;
  };

  const start = (): void => {
    if (thread !== null || supervised.isStopping) return;
    thread = supervised.add("failover", create, onEnd);
    supervised.run(thread);
  };

  return {
    start,
    need() {
      isNeeded = true;
      start();
      connect();
    },
    controlStarts() {
      isNeeded = false;
      const worker = thread?.state === "running" ? thread.worker : null;
      if (!worker) return undefined;

      signal = null;
      const { port1, port2 } = new MessageChannel();
      send({ kind: "hand-back", port: port1 }, port1);
      clearTimeout(handBackTimer);
      handBackTimer = setTimeout(() => void worker.terminate(), HAND_BACK_MS_MAX).unref();
      return port2;
    },
    send,
    takesProber(port) {
      if (signal !== null) send({ kind: "prober", port }, port);
      return signal !== null;
    },
  };
}
