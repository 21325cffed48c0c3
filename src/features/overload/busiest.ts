// SPDX-License-Identifier: Apache-2.0
/**
 * Estimates the busiest zones, names and networks of the last minute from the samples of all threads.
 *
 * A sample is weighted by the number of queries that it represents, and the threads' counters give
 * the total. While no client requests the list, only a few samples are read, so that the first
 * request has a rough answer at once. The margin of an estimate is its likely error: two standard
 * deviations.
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
import { countReaderQueries } from "../../runtime/dataplane/reader-counts.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import type { BusiestDocument } from "../../state/documents/documents.ts";
import { createSampleReader, OTHER } from "./causes.ts";
import { resolverNetworkToText } from "./networks.ts";

const WINDOW_MS = 60_000;
const PERIOD_MS = 10_000;
/** Entries of each kind that a finished period keeps. */
export const KEPT_MAX = 200;
/**
 * The interval of reads, and the samples of all threads in one read. WATCHED applies while the list
 * was requested within the window.
 */
const WATCHED = { everyMs: 0, samples: 128 };
const UNWATCHED = { everyMs: 4000, samples: 32 };

interface Estimate {
  queries: number;
  variance: number;
}

/** The estimates for one part of the window, about PERIOD_MS long. */
interface Period {
  readonly since: number;
  until: number;
  /** Totals of all samples of the period, including those whose entries were dropped. */
  queries: number;
  variance: number;
  samples: number;
  readonly zones: Map<string, Estimate>;
  readonly names: Map<string, Estimate>;
  readonly networks: Map<Network, Estimate>;
}

/** Times are milliseconds of the monotonic clock. */
export interface Busiest {
  /** Reads new samples if they are due. Call it regularly. */
  tick(now: number): void;
  /**
   * Returns the `limit` busiest zones, names and networks. It also raises the sampling to WATCHED.
   */
  list(now: number, limit: number): BusiestDocument;
  /** Returns the number of entries in memory. */
  size(): number;
}

/**
 * `readers` are the numbers of the answering threads, which select their blocks in shared memory.
 */
export function watchBusiest(
  memory: Memory,
  readers: readonly number[],
  startedAt: number,
): Busiest {
  const threads = readers.map((reader) => followThread(memory, reader));
  const periods: Period[] = [];
  let readAt = startedAt;
  // The start of the time that `periods` covers. Periods leave the window as a whole, so this may
  // be later than WINDOW_MS ago.
  let knownSince = startedAt;
  let requestedAt = Number.NEGATIVE_INFINITY;

  // Drops the periods that began before the window, begins a new period if the last one is over,
  // and adds the new samples to the latest period.
  const readSamples = (now: number, samplesMax: number): void => {
    const since = readAt;
    readAt = now;

    while (periods.length > 0 && periods[0]!.since < now - WINDOW_MS)
      knownSince = periods.shift()!.until;
    // Time without queries makes no period, so the start must also advance when none has left.
    knownSince = Math.max(knownSince, Math.min(since, now - WINDOW_MS));

    const busyThreads = threads.filter((thread) => thread.unsampled() > 0);
    if (busyThreads.length === 0) return;

    const last = periods.at(-1);
    if (last === undefined || since >= last.since + PERIOD_MS) {
      if (last !== undefined)
        for (const map of [last.zones, last.names, last.networks]) keepLargest(map);
      periods.push(createPeriod(since, now));
    }

    periods.at(-1)!.until = now;
    addSamples(periods.at(-1)!, memory, busyThreads, samplesMax);
  };

  return {
    tick(now) {
      const { everyMs, samples } = now < requestedAt + WINDOW_MS ? WATCHED : UNWATCHED;
      if (now >= readAt + everyMs) readSamples(now, samples);
    },
    list(now, limit) {
      // The list was not watched until now, so the last read may be seconds old.
      if (now >= requestedAt + WINDOW_MS) readSamples(now, WATCHED.samples);
      requestedAt = now;
      return buildBusiestDocument(periods, Math.max(readAt - knownSince, 1) / 1000, limit);
    },
    size: () =>
      periods.reduce(
        (sum, period) => sum + period.zones.size + period.names.size + period.networks.size,
        0,
      ),
  };
}

function createPeriod(since: number, until: number): Period {
  return {
    since,
    until,
    queries: 0,
    variance: 0,
    samples: 0,
    zones: new Map(),
    names: new Map(),
    networks: new Map(),
  };
}

type Thread = ReturnType<typeof followThread>;

function followThread(memory: Memory, reader: number) {
  const counters = counterBlock(memory.shared, reader);
  const readNewSamples = followSamples(memory.overload, reader);
  const countQueries = (): number =>
    countReaderQueries(memory, reader) + counters[COUNTER_DROPPED_LATE]!;
  let representedQueries = countQueries();

  return {
    /** Returns the number of queries that no sample represents yet. */
    unsampled: (): number => countQueries() - representedQueries,
    /**
     * Returns at most `limit` new samples, weighted so that together they represent the unsampled
     * queries.
     */
    take(limit: number) {
      const samples = readNewSamples(limit).filter(({ queries }) => queries > 0);
      const sum = samples.reduce((total, { queries }) => total + queries, 0);
      // Without a sample, the queries stay unsampled until the next call.
      const queries = sum === 0 ? 0 : countQueries() - representedQueries;
      representedQueries += queries;
      return samples.map((sample) => ({ ...sample, queries: (sample.queries * queries) / sum }));
    },
  };
}

function addSamples(
  period: Period,
  memory: Memory,
  busyThreads: readonly Thread[],
  samplesMax: number,
): void {
  const readSample = createSampleReader(memory.table, currentRoot(memory.control));

  for (const sample of busyThreads.flatMap((thread) =>
    thread.take(Math.ceil(samplesMax / busyThreads.length)),
  )) {
    const { queries, network } = sample;
    const { zone, name } = readSample(sample);
    // The variance of a sample that was drawn with probability 1 / queries (Horvitz and Thompson).
    const estimate = { queries, variance: Math.max(0, queries * (queries - 1)) };

    addEstimate(period.zones, zone, estimate);
    addEstimate(period.names, name(), estimate);
    addEstimate(period.networks, network, estimate);
    period.queries += queries;
    period.variance += estimate.variance;
    period.samples += 1;
  }
}

function addEstimate<Key>(
  map: Map<Key, Estimate>,
  key: Key,
  { queries, variance }: Estimate,
): void {
  const known = map.get(key);
  if (known === undefined) map.set(key, { queries, variance });
  else [known.queries, known.variance] = [known.queries + queries, known.variance + variance];
}

function sortLargestFirst<Key>(entries: Iterable<[Key, Estimate]>): [Key, Estimate][] {
  return [...entries].sort(([, a], [, b]) => b.queries - a.queries);
}

function keepLargest(map: Map<unknown, Estimate>): void {
  if (map.size > KEPT_MAX)
    for (const [key] of sortLargestFirst(map).slice(KEPT_MAX)) map.delete(key);
}

function buildBusiestDocument(
  periods: readonly Period[],
  secs: number,
  limit: number,
): BusiestDocument {
  const sum = (key: "queries" | "variance" | "samples"): number =>
    periods.reduce((total, period) => total + period[key], 0);

  // An entry that was seen only in samples of low weight may also be among the queries behind
  // samples of high weight. So its variance is at least the average.
  const variancePerQuery = sum("variance") / sum("queries");
  const marginOf = ({ queries, variance }: Estimate): number =>
    2 * Math.sqrt(Math.max(variance, queries * variancePerQuery));
  const rate = (queries: number): number => Number((queries / secs).toPrecision(3));

  const rankEntries = <Key>(
    maps: readonly Map<Key, Estimate>[],
    keyToText: (key: Key) => string,
  ) => {
    const sums = new Map<Key, Estimate>();
    for (const map of maps) for (const [key, estimate] of map) addEstimate(sums, key, estimate);

    // OTHER stands for all that have no entry by name. An estimate within its margin may be chance
    // (U2).
    const significant = sums
      .entries()
      .filter(([key, estimate]) => key !== OTHER && estimate.queries > marginOf(estimate));
    return sortLargestFirst(significant)
      .slice(0, limit)
      .map(([key, estimate]) => ({
        name: keyToText(key),
        queriesPerSecond: rate(estimate.queries),
        marginPerSecond: rate(marginOf(estimate)),
      }));
  };

  return {
    windowSecs: Math.round(secs),
    samples: sum("samples"),
    queriesPerSecond: rate(sum("queries")),
    zones: rankEntries(
      periods.map(({ zones }) => zones),
      String,
    ),
    names: rankEntries(
      periods.map(({ names }) => names),
      String,
    ),
    networks: rankEntries(
      periods.map(({ networks }) => networks),
      resolverNetworkToText,
    ),
  };
}
