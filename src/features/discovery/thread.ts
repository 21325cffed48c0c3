// SPDX-License-Identifier: Apache-2.0
/** The work of the thread `discovery`: runs a source for each lookup, and sends what they report. */
import { reasonOf } from "../../base/common/reason.ts";
import type { Sources } from "../../runtime/sources/index.ts";
import type { Lookup, Source, SourceContext } from "../../steering/discovery/types.ts";
import type { SourceReport } from "../../steering/discovery/watch.ts";
import { type Collector, createCollector } from "./sink.ts";

/** Lookups by key, each with its context. One that runs already begins again. */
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
    const end = new AbortController();
    running.set(key, end);
    const collector: Collector = createCollector(lookup, () => {
      if (end.signal.aborted) return;
      if (waiting.size === 0) setTimeout(flush, GATHER_MS);
      waiting.set(key, collector);
    });
    try {
      const source = (await sources[lookup.kind]?.()) as Source | undefined;
      if (source === undefined) throw new Error(`there is no source of the kind ${lookup.kind}`);
      if (!end.signal.aborted) source(lookup, collector, end.signal, context);
    } catch (error) {
      collector.fail(reasonOf(error));
    }
  };
  return {
    order(order) {
      order.stop.forEach(stop);
      for (const one of order.start) void start(...one);
    },
  };
}
