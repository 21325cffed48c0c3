// SPDX-License-Identifier: Apache-2.0
/**
 * The work of the thread `discovery`: runs each lookup with the source code of its kind, and sends
 * the reports to the control thread.
 */
import { reasonOf } from "../../base/common/reason.ts";
import type { Sources } from "../../runtime/sources/index.ts";
import type { Lookup, Source, SourceContext } from "../../steering/discovery/types.ts";
import type { SourceReport } from "../../steering/discovery/watch.ts";
import { type Collector, createCollector } from "./sink.ts";

/**
 * The lookups to start, each with its key and context, and the keys of those to stop. Starting a
 * running lookup restarts it.
 */
export interface WatchOrder {
  readonly start: readonly (readonly [string, Lookup, SourceContext])[];
  readonly stop: readonly string[];
}

export interface Watcher {
  order(order: WatchOrder): void;
}

/** Changes that belong together, such as the events of one reply, are sent together. Milliseconds. */
const GATHER_MS = 10;

export function createWatcher(
  sources: Sources,
  send: (reports: readonly SourceReport[]) => void,
): Watcher {
  const running = new Map<string, AbortController>();
  const waiting = new Map<string, Collector>();

  const flush = (): void => {
    const reports = [...waiting].flatMap(([key, collector]) => {
      const report = collector.report();
      return report === null ? [] : [{ key, ...report }];
    });
    waiting.clear();
    if (reports.length > 0) send(reports);
  };

  const stop = (key: string): void => {
    running.get(key)?.abort();
    running.delete(key);
    waiting.delete(key);
  };

  const start = async (key: string, lookup: Lookup, context: SourceContext): Promise<void> => {
    stop(key);
    const controller = new AbortController();
    running.set(key, controller);
    const collector: Collector = createCollector(lookup, () => {
      if (controller.signal.aborted) return;
      if (waiting.size === 0) setTimeout(flush, GATHER_MS);
      waiting.set(key, collector);
    });

    try {
      const source = (await sources[lookup.kind]?.()) as Source | undefined;
      if (source === undefined) throw new Error(`there is no source of the kind ${lookup.kind}`);
      if (!controller.signal.aborted) source(lookup, collector, controller.signal, context);
    } catch (error) {
      collector.fail(reasonOf(error));
    }
  };

  return {
    order(order) {
      order.stop.forEach(stop);
      for (const startArgs of order.start) void start(...startArgs);
    },
  };
}
