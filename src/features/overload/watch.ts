// SPDX-License-Identifier: Apache-2.0
/** Notices an overload by the queries that the threads drop, and keeps what is known of the last one. */

import { COUNTER_DROPPED_LATE, COUNTER_QUERIES_UDP } from "../../base/layout/gen/counters.ts";
import { counterBlock, type Memory } from "../../runtime/dataplane/memory.ts";
import { followSamples, type QuerySample } from "../../runtime/dataplane/overload.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { type Causes, causesOf, createSampleReader, type Observation } from "./causes.ts";

/** An overload ends when no query was dropped for that long. Milliseconds. */
export const CALM_MS = 10_000;
/** Of all threads in one tick. */
const SAMPLES_READ_MAX = 512;
/** The causes are those of the last ticks with drops: five seconds of a steady overload. */
const TICKS_KEPT = 20;

/** Times are of the monotonic clock. */
export interface Overload {
  readonly since: number;
  readonly lastDropAt: number;
  readonly dropped: number;
}

export interface OverloadWatch {
  /** Reads the threads. Gives the samples and the time since the last call; null in an overload. */
  tick(now: number): { readonly samples: readonly QuerySample[]; readonly secs: number } | null;
  isActive(): boolean;
  /** The present one, or the one before; null if there was none. */
  last(): Overload | null;
  causes(): Causes;
}

export function watchOverload(
  memory: Memory,
  readers: readonly number[],
  startedAt: number,
): OverloadWatch {
  const threads = readers.map((reader) => followThread(memory, reader));
  const samplesMax = Math.ceil(SAMPLES_READ_MAX / readers.length);
  let tickedAt = startedAt;
  let last: Overload | null = null;
  let ticks: { readonly secs: number; readonly observed: readonly Observation[] }[] = [];
  const isActive = (): boolean => last !== null && tickedAt < last.lastDropAt + CALM_MS;
  return {
    isActive,
    last: () => last,
    causes: () =>
      causesOf(
        ticks.flatMap(({ observed }) => observed),
        ticks.reduce((sum, { secs }) => sum + secs, 0),
      ),
    tick(now) {
      const secs = Math.max(now - tickedAt, 1) / 1000;
      tickedAt = now;
      const news = threads.map((read) => read(samplesMax));
      const dropping = news.filter(({ dropped }) => dropped > 0);
      if (dropping.length === 0) {
        return isActive() ? null : { samples: news.flatMap(({ samples }) => samples), secs };
      }
      const before = isActive() ? last : null;
      const dropped = dropping.reduce((sum, one) => sum + one.dropped, before?.dropped ?? 0);
      last = { since: before?.since ?? now, lastDropAt: now, dropped };
      const earlier = before === null ? [] : ticks.slice(1 - TICKS_KEPT);
      ticks = [...earlier, { secs, observed: observe(memory, dropping) }];
      return null;
    },
  };
}

/** Of one thread since the last tick. */
interface News {
  /** Including the dropped ones. */
  readonly queries: number;
  readonly dropped: number;
  readonly samples: readonly QuerySample[];
}

function followThread(memory: Memory, reader: number): (samplesMax: number) => News {
  const counters = counterBlock(memory.shared, reader);
  const samplesOf = followSamples(memory.overload, reader);
  let answeredBefore = counters[COUNTER_QUERIES_UDP]!;
  let droppedBefore = counters[COUNTER_DROPPED_LATE]!;
  return (samplesMax) => {
    const answered = counters[COUNTER_QUERIES_UDP]! - answeredBefore;
    const dropped = counters[COUNTER_DROPPED_LATE]! - droppedBefore;
    answeredBefore += answered;
    droppedBefore += dropped;
    return { queries: answered + dropped, dropped, samples: samplesOf(samplesMax) };
  };
}

function observe({ table, control }: Memory, news: readonly News[]): readonly Observation[] {
  const read = createSampleReader(table, currentRoot(control));
  return news.flatMap(({ queries, samples }) =>
    samples.map((sample) => ({
      zone: read(sample).zone,
      network: sample.network,
      queries: queries / samples.length,
    })),
  );
}
