// SPDX-License-Identifier: Apache-2.0
/**
 * Answers per second by policy and run of regions, over the last half minute.
 *
 * The tallies are copied every ten seconds, unless nothing was asked. Rates are computed only on
 * request, as the difference between the tallies and the oldest copy.
 */
import { answersByRun, steeredAnswers, type Tallies, type TallyRun } from "./tallies.ts";

export interface PolicyRates {
  /** Number of its regions. */
  readonly regions: number;
  /** By run of regions. */
  readonly perSecond: Float64Array;
  /** See TalliedPolicy. */
  readonly copyOf?: string | undefined;
}

export interface Rates {
  /** To be called often. */
  tick(now: number): void;
  /** Lacks policies that are not counted, or only for a moment so far. */
  read(now: number): ReadonlyMap<string, PolicyRates>;
}

interface Mark {
  readonly at: number;
  readonly steered: number;
  /** All lists one after the other: one object, however many policies there are. */
  readonly counts: Float64Array;
}

/** Milliseconds. */
const MARK_MS = 10_000;
const MARKS_MAX = 4;
/** A shorter time gives no rate. Milliseconds. */
const SPAN_MIN_MS = 1000;
/** For so long the rates of the former configuration are better than new ones. Milliseconds. */
const FORMER_MS = 5000;

export function createRates(tallies: Tallies, readers: number): Rates {
  let run: TallyRun | null = null;
  let marks: readonly Mark[] = [];
  let former: ReadonlyMap<string, PolicyRates> = new Map();
  const mark = (at: number): Mark => {
    const [steered, last] = [steeredAnswers(tallies, readers), marks.at(-1)];
    const counts = last?.steered === steered ? last.counts : answersByRun(tallies, readers);
    return { at, steered, counts };
  };
  const tick = (now: number): void => {
    if (run !== tallies.present) {
      if (marks.length > 1) former = ratesBetween(run, marks[0]!, marks.at(-1)!);
      [run, marks] = [tallies.present, []];
    }
    const last = marks.at(-1);
    if (last === undefined || now >= last.at + MARK_MS) {
      marks = [...marks, mark(now)].slice(-MARKS_MAX);
    } else if (last.steered === 0 && steeredAnswers(tallies, readers) === 0) {
      // The time before the first query does not count.
      marks = [{ ...last, at: now }];
    }
  };
  return {
    tick,
    read(now) {
      tick(now);
      const first = marks[0]!;
      if (now - first.at >= FORMER_MS) former = new Map();
      const isKnown = now - first.at >= SPAN_MIN_MS || steeredAnswers(tallies, readers) === 0;
      const rates = isKnown ? ratesBetween(run, first, mark(now)) : new Map();
      for (const [id, old] of former) {
        if (run?.policies.get(id)?.regions === old.regions) rates.set(id, old);
      }
      return rates;
    },
  };
}

function ratesBetween(run: TallyRun | null, from: Mark, to: Mark): Map<string, PolicyRates> {
  const secs = Math.max(1, to.at - from.at) / 1000;
  const all = to.counts.map((count, i) => (count - from.counts[i]!) / secs);
  return new Map(
    Array.from(run?.policies ?? [], ([id, { regions, copyOf, at, size }]) => {
      const { length } = run!.pops;
      return [id, { regions, copyOf, perSecond: all.subarray(at / length, (at + size) / length) }];
    }),
  );
}
