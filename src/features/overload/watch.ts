// SPDX-License-Identifier: Apache-2.0
/**
 * Detects an overload from the queries that the answering threads drop, and records the time and
 * causes of the latest one.
 */

import { COUNTER_DROPPED_LATE, COUNTER_QUERIES_UDP } from "../../base/layout/gen/counters.ts";
import { counterBlock, type Memory } from "../../runtime/dataplane/memory.ts";
import { followSamples, type QuerySample } from "../../runtime/dataplane/overload.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { type Causes, createSampleReader, type Observation, rankOverloadCauses } from "./causes.ts";

/** An overload ends when no query was dropped for this long. */
export const CALM_MS = 10_000;
/** Samples that one tick reads from all threads together. */
const SAMPLES_READ_MAX = 512;
/**
 * The causes are computed from this many recent ticks with drops: five seconds of a steady
 * overload.
 */
const TICKS_KEPT = 20;

/** Times are of the monotonic clock. */
export interface Overload {
  readonly since: number;
  readonly lastDropAt: number;
  readonly dropped: number;
}

export interface OverloadWatch {
  /**
   * Reads the threads' counters. Returns the samples and the time since the last call, or null
   * during an overload.
   */
  tick(now: number): { readonly samples: readonly QuerySample[]; readonly secs: number } | null;
  isActive(): boolean;
  /** Returns the current or else the latest overload, or null if there was none. */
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
      rankOverloadCauses(
        ticks.flatMap(({ observed }) => observed),
        ticks.reduce((sum, { secs }) => sum + secs, 0),
      ),
    tick(now) {
      const secs = Math.max(now - tickedAt, 1) / 1000;
      tickedAt = now;

      const activities = threads.map((read) => read(samplesMax));
      const dropping = activities.filter(({ dropped }) => dropped > 0);
      if (dropping.length === 0) {
        return isActive() ? null : { samples: activities.flatMap(({ samples }) => samples), secs };
      }

      const ongoing = isActive() ? last : null;
      const dropped = dropping.reduce(
        (sum, activity) => sum + activity.dropped,
        ongoing?.dropped ?? 0,
      );
      last = { since: ongoing?.since ?? now, lastDropAt: now, dropped };
      const earlier = ongoing === null ? [] : ticks.slice(1 - TICKS_KEPT);
      ticks = [...earlier, { secs, observed: listObservations(memory, dropping) }];
      return null;
    },
  };
}

/** The queries of one thread since the last tick. */
interface ThreadActivity {
  /** Including the dropped ones. */
  readonly queries: number;
  readonly dropped: number;
  readonly samples: readonly QuerySample[];
}

function followThread(memory: Memory, reader: number): (samplesMax: number) => ThreadActivity {
  const counters = counterBlock(memory.shared, reader);
  const readNewSamples = followSamples(memory.overload, reader);
  let answeredBefore = counters[COUNTER_QUERIES_UDP]!;
  let droppedBefore = counters[COUNTER_DROPPED_LATE]!;

  return (samplesMax) => {
    const answered = counters[COUNTER_QUERIES_UDP]! - answeredBefore;
    const dropped = counters[COUNTER_DROPPED_LATE]! - droppedBefore;
    answeredBefore += answered;
    droppedBefore += dropped;
    return { queries: answered + dropped, dropped, samples: readNewSamples(samplesMax) };
  };
}

function listObservations(
  { table, control }: Memory,
  activities: readonly ThreadActivity[],
): readonly Observation[] {
  const readSample = createSampleReader(table, currentRoot(control));
  return activities.flatMap(({ queries, samples }) =>
    samples.map((sample) => ({
      zone: readSample(sample).zone,
      network: sample.network,
      queries: queries / samples.length,
    })),
  );
}
