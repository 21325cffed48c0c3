// SPDX-License-Identifier: Apache-2.0
/**
 * Starts, instructs and restarts the worker thread `discovery` from the control thread. The worker
 * runs only while there are lookups.
 */

import { Worker } from "node:worker_threads";
import { computeBackoff } from "../../base/common/backoff.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { sizeHeap } from "../../base/system/heap.ts";
import type { Lookup, SourceContext } from "../../steering/discovery/types.ts";
import type { SourceReport } from "../../steering/discovery/watch.ts";
import type { WatchOrder } from "./thread.ts";

export interface Link {
  /** Sets the complete list of lookups to run, by key. With `again`, running ones are restarted. */
  want(lookups: ReadonlyMap<string, Lookup>, again?: boolean): void;
  close(): Promise<void>;
}

export interface LinkOptions {
  readonly entry: URL;
  readonly contextOf: (key: string) => SourceContext;
  readonly onReports: (reports: readonly SourceReport[]) => void;
  /**
   * Called when the thread has ended unexpectedly, with the number of such ends in a row. The
   * thread is restarted.
   */
  readonly onDeath: (reason: string, count: number) => void;
}

const RESTART_MS = { min: 250, max: 30_000 } as const;
/**
 * After a thread has run for this long, the delay of restarts begins at its minimum again.
 * Milliseconds.
 */
const STABLE_MS = 60_000;
/** With this limit, an oversized source ends only this thread and not the process. */
const HEAP_MIB_MAX = 1024;

export function createLink({ entry, contextOf, onReports, onDeath }: LinkOptions): Link {
  let wanted: ReadonlyMap<string, Lookup> = new Map();
  let worker: Worker | null = null;
  let restart: NodeJS.Timeout | undefined;
  let deaths = 0;
  const withContext = ([key, lookup]: [string, Lookup]) => [key, lookup, contextOf(key)] as const;

  const start = (): void => {
    const resourceLimits = { ...sizeHeap("light"), maxOldGenerationSizeMb: HEAP_MIB_MAX };
    const thread = new Worker(entry, { name: "discovery", resourceLimits });
    const startedAt = performance.now();
    let reason = "it exited without an error message";
    [worker, restart] = [thread, undefined];

    thread.on("message", (reports) => worker === thread && onReports(reports));
    thread.on("error", (error) => {
      reason = reasonOf(error);
    });
    thread.on("exit", () => {
      if (worker !== thread) return;
      worker = null;
      deaths = performance.now() - startedAt > STABLE_MS ? 1 : deaths + 1;
      restart = setTimeout(start, computeBackoff(deaths, RESTART_MS));
      onDeath(reason, deaths);
    });

    thread.postMessage({ start: [...wanted].map(withContext), stop: [] } satisfies WatchOrder);
  };

  const close = async (): Promise<void> => {
    const thread = worker;
    clearTimeout(restart);
    [worker, restart] = [null, undefined];
    await thread?.terminate();
  };

  return {
    close,
    want(lookups, again = false) {
      const order: WatchOrder = {
        start: [...lookups]
          .filter(([key, lookup]) => again || !sameValue(wanted.get(key), lookup))
          .map(withContext),
        stop: [...wanted.keys().filter((key) => !lookups.has(key))],
      };

      wanted = lookups;
      if (lookups.size === 0) void close();
      else if (worker === null && restart === undefined) start();
      else if (order.start.length + order.stop.length > 0) worker?.postMessage(order);
    },
  };
}
