// SPDX-License-Identifier: Apache-2.0
/**
 * Locates the entry file of each worker thread, and starts spare threads in advance, so that they
 * load while the server is still starting.
 *
 * This file imports next to nothing: a thread takes 40 ms to start, and the first one is started before
 * anything else is imported.
 */
import { Worker } from "node:worker_threads";
import { sizeHeap } from "../../base/system/heap.ts";

export interface Entries {
  readonly udp: URL;
  readonly stream: URL;
  readonly control: URL;
  readonly prober: URL;
  readonly failover: URL;
  readonly transfer: URL;
  readonly strategy: URL;
  readonly verifier: URL;
  readonly xdp: URL;
  readonly raft: URL;
  readonly store: URL;
}

/** Returns an entry in `workers/`: a `.ts` file in the sources, a `.js` file in compiled output. */
export function locateEntry(name: string): URL {
  // The compiled program is one folder higher than its sources.
  const [root, extension] = import.meta.url.endsWith(".ts") ? ["../../..", "ts"] : ["../..", "js"];
  return new URL(`${root}/workers/${name}.${extension}`, import.meta.url);
}

export function threadEntries(): Entries {
  return {
    udp: locateEntry("udp/index"),
    stream: locateEntry("stream/index"),
    control: locateEntry("control/index"),
    prober: locateEntry("prober/index"),
    failover: locateEntry("failover"),
    transfer: locateEntry("transfer/index"),
    strategy: locateEntry("strategy/index"),
    verifier: locateEntry("verifier"),
    xdp: locateEntry("xdp/index"),
    raft: locateEntry("cluster/index"),
    store: locateEntry("store"),
  };
}

/** Starts a thread that waits for a message with its work. It does not keep the process alive. */
export function startSpareThread(entry: URL, name: string): Worker {
  const worker = new Worker(entry, {
    workerData: null,
    name,
    resourceLimits: sizeHeap(name === "control" ? "control" : "light"),
  });
  // The code that takes the thread later notices that it has ended.
  worker.on("error", () => {});
  worker.unref();
  return worker;
}

/** Threads that are started in advance, by name, each of which can be taken once. */
export interface Spares {
  /** Starts the thread, unless it is already there. */
  start(name: SpareName): Worker;
  take(name: string): Worker | null;
  /** Ends those that were not taken. */
  end(): void;
}

type SpareName = "control" | "udp-0" | "stream-0";

export function createSpares({ control, udp, stream }: Entries): Spares {
  const entries = { control, "udp-0": udp, "stream-0": stream };
  const spares = new Map<string, Worker>();
  return {
    start(name) {
      const worker = spares.get(name) ?? startSpareThread(entries[name], name);
      spares.set(name, worker);
      return worker;
    },
    take(name) {
      const worker = spares.get(name) ?? null;
      spares.delete(name);
      return worker;
    },
    end() {
      for (const worker of spares.values()) void worker.terminate();
      spares.clear();
    },
  };
}

/** False once the thread has ended. A spare thread may have died while importing its modules. */
export function isAlive(worker: Worker): boolean {
  return worker.threadId >= 0;
}
