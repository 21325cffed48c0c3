// SPDX-License-Identifier: Apache-2.0
/**
 * Estimates the busiest zones, names and networks of the last minute from the samples of all threads.
 *
 * A sample counts for the queries that it stands for, and the counters say how many there were in all.
 * While nobody asks, few samples are read, so that the first request has a rough answer at once.
 *
 * Invariants
 *   U1  The samples that are read in a second are limited, and a finished period keeps only its
 *       KEPT_MAX largest entries. So random names and forged senders take bounded time and memory, and
 *       an entry loses at most 1 / KEPT_MAX of all queries.
 *   U2  An entry is listed only if its estimate is larger than its margin: a random name that happens
 *       to be a sample of a flood is not.
 */

import { COUNTER_DROPPED_LATE } from "../../base/layout/gen/counters.ts";
import { counterBlock, type Memory } from "../../runtime/dataplane/memory.ts";
import { followSamples, type Network } from "../../runtime/dataplane/overload.ts";
import { queriesOf } from "../../runtime/dataplane/reader-counts.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import type { BusiestDocument } from "../../state/documents/documents.ts";
import { createSampleReader, OTHER } from "./causes.ts";
import { networkText } from "./networks.ts";

/** Milliseconds. */
const WINDOW_MS = 60_000;
const PERIOD_MS = 10_000;
export const KEPT_MAX = 200;
/** While somebody has asked within the window, and otherwise. `samples` are of all threads. */
const WATCHED = { everyMs: 0, samples: 128 };
const UNWATCHED = { everyMs: 4000, samples: 32 };

interface Estimate {
  queries: number;
  variance: number;
}

interface Period {
  readonly since: number;
  until: number;
  queries: number;
  variance: number;
  samples: number;
  readonly zones: Map<string, Estimate>;
  readonly names: Map<string, Estimate>;
  readonly networks: Map<Network, Estimate>;
}

/** Times are milliseconds of the monotonic clock. */
export interface Busiest {
  tick(now: number): void;
  /** The `limit` largest of each kind. */
  list(now: number, limit: number): BusiestDocument;
  /** Entries in memory. */
  size(): number;
}

export function watchBusiest(
  memory: Memory,
  readers: readonly number[],
  startedAt: number,
): Busiest {
  const threads = readers.map((reader) => followThread(memory, reader));
  const periods: Period[] = [];
  let readAt = startedAt;
  // Periods leave the window as a whole, so it may begin later than WINDOW_MS ago.
  let knownSince = startedAt;
  let askedAt = Number.NEGATIVE_INFINITY;
  const read = (now: number, samplesMax: number): void => {
    const since = readAt;
    readAt = now;
    while (periods.length > 0 && periods[0]!.since < now - WINDOW_MS)
      knownSince = periods.shift()!.until;
    knownSince = Math.max(knownSince, Math.min(since, now - WINDOW_MS));
    const busy = threads.filter((one) => one.unsampled() > 0);
    if (busy.length === 0) return;
    const last = periods.at(-1);
    if (last === undefined || since >= last.since + PERIOD_MS) {
      if (last !== undefined) for (const map of [last.zones, last.names, last.networks]) trim(map);
      periods.push({
        since,
        until: now,
        queries: 0,
        variance: 0,
        samples: 0,
        zones: new Map(),
        names: new Map(),
        networks: new Map(),
      });
    }
    periods.at(-1)!.until = now;
    addSamples(periods.at(-1)!, memory, busy, samplesMax);
  };
  return {
    tick(now) {
      const { everyMs, samples } = now < askedAt + WINDOW_MS ? WATCHED : UNWATCHED;
      if (now >= readAt + everyMs) read(now, samples);
    },
    list(now, limit) {
      if (now >= askedAt + WINDOW_MS) read(now, WATCHED.samples);
      askedAt = now;
      return documentOf(periods, Math.max(readAt - knownSince, 1) / 1000, limit);
    },
    size: () =>
      periods.reduce((sum, one) => sum + one.zones.size + one.names.size + one.networks.size, 0),
  };
}

type Thread = ReturnType<typeof followThread>;

function followThread(memory: Memory, reader: number) {
  const counters = counterBlock(memory.shared, reader);
  const samplesOf = followSamples(memory.overload, reader);
  const count = (): number => queriesOf(memory, reader) + counters[COUNTER_DROPPED_LATE]!;
  let sampled = count();
  return {
    /** Queries that no sample stands for yet. */
    unsampled: (): number => count() - sampled,
    /** The new samples, with shares of those queries. */
    take(most: number) {
      const samples = samplesOf(most).filter(({ queries }) => queries > 0);
      const sum = samples.reduce((total, { queries }) => total + queries, 0);
      const queries = sum === 0 ? 0 : count() - sampled;
      sampled += queries;
      return samples.map((one) => ({ ...one, queries: (one.queries * queries) / sum }));
    },
  };
}

function addSamples(period: Period, memory: Memory, busy: readonly Thread[], most: number): void {
  const read = createSampleReader(memory.table, currentRoot(memory.control));
  for (const sample of busy.flatMap((one) => one.take(Math.ceil(most / busy.length)))) {
    const { queries, network } = sample;
    const { zone, name } = read(sample);
    // That of a sample that was drawn with the chance 1 / queries (Horvitz and Thompson).
    const estimate = { queries, variance: Math.max(0, queries * (queries - 1)) };
    add(period.zones, zone, estimate);
    add(period.names, name(), estimate);
    add(period.networks, network, estimate);
    period.queries += queries;
    period.variance += estimate.variance;
    period.samples += 1;
  }
}

function add<Key>(map: Map<Key, Estimate>, key: Key, { queries, variance }: Estimate): void {
  const known = map.get(key);
  if (known === undefined) map.set(key, { queries, variance });
  else [known.queries, known.variance] = [known.queries + queries, known.variance + variance];
}

function largest<Key>(entries: Iterable<[Key, Estimate]>): [Key, Estimate][] {
  return [...entries].sort(([, a], [, b]) => b.queries - a.queries);
}

function trim(map: Map<unknown, Estimate>): void {
  if (map.size > KEPT_MAX) for (const [key] of largest(map).slice(KEPT_MAX)) map.delete(key);
}

function documentOf(periods: readonly Period[], secs: number, limit: number): BusiestDocument {
  const sum = (key: "queries" | "variance" | "samples"): number =>
    periods.reduce((total, one) => total + one[key], 0);
  // An entry that only light samples have met may also have been among the queries of heavy ones.
  const usual = sum("variance") / sum("queries");
  const marginOf = ({ queries, variance }: Estimate): number =>
    2 * Math.sqrt(Math.max(variance, queries * usual));
  const rate = (queries: number): number => Number((queries / secs).toPrecision(3));
  const listOf = <Key>(maps: readonly Map<Key, Estimate>[], textOf: (key: Key) => string) => {
    const sums = new Map<Key, Estimate>();
    for (const map of maps) for (const [key, one] of map) add(sums, key, one);
    const sure = sums
      .entries()
      .filter(([key, one]) => key !== OTHER && one.queries > marginOf(one));
    return largest(sure)
      .slice(0, limit)
      .map(([key, one]) => ({
        name: textOf(key),
        queriesPerSecond: rate(one.queries),
        marginPerSecond: rate(marginOf(one)),
      }));
  };
  return {
    windowSecs: Math.round(secs),
    samples: sum("samples"),
    queriesPerSecond: rate(sum("queries")),
    zones: listOf(
      periods.map(({ zones }) => zones),
      String,
    ),
    names: listOf(
      periods.map(({ names }) => names),
      String,
    ),
    networks: listOf(
      periods.map(({ networks }) => networks),
      networkText,
    ),
  };
}
