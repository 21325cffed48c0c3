// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the "figures" of one region: the latencies of its POPs that steering may compare. The
 * "usual POP" is the one that is measured most, normally because it serves the region. Its figure
 * follows its "level", the plain latency of all networks. Each other POP has that figure plus the
 * difference that the same networks measure there. The "winner" is the fastest POP. A "trial" sends
 * a few networks to another POP to measure it; this class decides which POPs need one.
 *
 * Invariants
 *   paired-only  A POP that shares too few networks with the usual one has no figure.
 *   no-guess  A clear change of the usual POP changes no figure of another one (figure.ts).
 *   at-rest  A difference is kept while new measurements do not contradict it, so noise moves nobody.
 */
import {
  type Difference,
  type Evidence,
  isHopeless,
  listPairs,
  measureDifference,
  PAIRS_MAX,
  type Pair,
  sortTimes,
} from "./difference.ts";
import {
  CLEAR_GAIN_MS,
  confirmFigure,
  createFigure,
  FIGURE_AGE_MAX_MS,
  type Figure,
  findGuessedMs,
  findMeasuredMs,
  isClearChange,
  isFormerWinner,
  noteWin,
} from "./figure.ts";
import { DAY_MS, HOUR_MS, MINUTE_MS, RegionSamples, type Samples } from "./samples.ts";

/** Differences of up to this much are noise. */
const NOISE_MS = 1;
/** The figures follow the level only if it has moved by more than this part. */
const LEVEL_TOLERANCE_RATIO = 0.1;
/**
 * A level is computed from about this many of the latest networks
 * (src/steering/planning/latencies.ts).
 */
const LEVEL_NETWORKS = 64;
/** A POP is tried again after a day if it was nearly as fast, or else after four. */
const RETRY = { nearMs: 10, nearAfterMs: DAY_MS, farAfterMs: 4 * DAY_MS } as const;
/** Most slowdowns are short. So a former winner is tried often for a day, and then like a near POP. */
const WINNER_RETRY = { afterMs: 40 * MINUTE_MS, forMs: DAY_MS } as const;

export class RegionFigures {
  readonly samples = new RegionSamples();
  /**
   * By POP. A figure moves from `ms` towards `latestMs`. `comparedAt` is when it was last measured
   * against the usual POP, and `confirmedAt` when it was last known to be no guess.
   */
  readonly figures = new Map<string, Figure>();
  /** POPs that need no trial now. */
  settledPops: readonly string[] = [];
  /** Former winners whose trial is due. */
  urgentPops: readonly string[] = [];
  /** By POP that is not settled: the networks that its trial has compared so far. */
  progress: ReadonlyMap<string, number> = new Map();
  /**
   * A winner other than the usual POP, with its own median, while the lagging level of the usual
   * POP makes its figure too low.
   */
  successor: { readonly pop: string; readonly ms: number } | undefined;
  /** When the last sample arrived. */
  heardAt: number;
  /** When the figures were last tied to a usual POP. */
  #linkedAt: number;

  constructor(heardAt: number, now: number) {
    this.heardAt = heardAt;
    this.#linkedAt = now;
  }

  /**
   * Updates the figures from the samples. `findLevel` gives the latency of all networks at a POP,
   * or null while they are too few.
   */
  compare(findLevel: (pop: string) => number | null, evidence: Evidence, now: number): void {
    const { samples, figures } = this;
    for (const [pop, { comparedAt }] of figures)
      if (comparedAt < now - FIGURE_AGE_MAX_MS) figures.delete(pop);

    // Choose the usual POP, and measure each other one against it.
    const byPop = samples.list(now);
    const usualPop = this.#chooseUsualPop([...byPop.keys()], findLevel, now);
    if (usualPop === undefined) return;

    const pairs = listPairs(byPop, usualPop);
    const differences = new Map<string, Difference>();
    for (const [pop, popPairs] of pairs) {
      const difference = measureDifference(popPairs, evidence, now);
      if (difference !== null) differences.set(pop, difference);
    }

    // A new usual POP first needs a figure that fits the known ones.
    const levelMs = findLevel(usualPop)!;
    const usual = figures.get(usualPop) ?? this.#createUsualFigure(levelMs, differences, now);
    if (usual === null) return;

    const isNewUsual = samples.usualPop !== usualPop;
    samples.usualPop = usualPop;
    figures.set(usualPop, usual);
    usual.comparedAt = this.#linkedAt = now;

    // Move all figures with the level, then correct each by its difference.
    this.#shiftAll(levelMs, usual);
    confirmFigure(usual, now);
    for (const [pop, difference] of differences) {
      const figure = this.#takeDifference(pop, difference, usual, now);
      // A shift of the level is a guess for the other POPs, until the pairs are as new as the
      // level. That is so if their networks have been back at the usual POP since the last
      // confirmation, or are among those that make up its level. Right after a change of the usual
      // POP, the same test on the other POP is enough.
      const isConfirmed =
        difference.usualAt > figure.confirmedAt ||
        isAsNewAsLevel(difference.usualAt, byPop.get(usualPop)!) ||
        (isNewUsual && isAsNewAsLevel(difference.at, byPop.get(pop)!));
      if (isConfirmed) confirmFigure(figure, now);
    }

    const noiseMs = estimateLevelNoise(byPop.get(usualPop)!);
    for (const figure of figures.values()) figure.noiseMs = noiseMs;

    const [winningPop, winner] = this.#findWinner(usualPop);
    const ownMs = winner === usual ? null : measureAbove(winner, byPop.get(winningPop));
    this.successor = ownMs === null ? undefined : { pop: winningPop, ms: ownMs };
    if (evidence.needsTrials) this.#planTrials(pairs, differences, winner, now);
  }

  forget(pop: string): void {
    const { samples, figures } = this;
    figures.delete(pop);
    samples.pops.delete(pop);
    if (samples.usualPop === pop) samples.usualPop = "";
    this.settledPops = this.settledPops.filter((other) => other !== pop);
    this.urgentPops = this.urgentPops.filter((other) => other !== pop);
    this.progress = new Map([...this.progress].filter(([other]) => other !== pop));
  }

  /** Moves each figure towards its target. `keptRatio` is the part of the distance that remains. */
  follow(keptRatio: number): void {
    for (const figure of this.figures.values()) {
      const leftMs = (figure.ms - figure.latestMs) * keptRatio;
      figure.ms = figure.latestMs + (Math.abs(leftMs) < NOISE_MS ? 0 : leftMs);
    }
  }

  /**
   * Chooses the fastest of the POPs that have a level, and at least half as many recent samples as
   * the most measured one. Those without a figure come last. Undefined if there is none.
   */
  #chooseUsualPop(pops: readonly string[], findLevel: (pop: string) => number | null, now: number) {
    const count = (pop: string): number => this.samples.countPerHour(pop, now);
    const findMs = (pop: string): number => {
      const figure = this.figures.get(pop);
      return figure === undefined ? Number.MAX_VALUE : findMeasuredMs(figure);
    };
    const highestCount = Math.max(...pops.map(count));
    return pops
      .filter((pop) => count(pop) >= highestCount / 2 && findLevel(pop) !== null)
      .sort((a, b) => findMs(a) - findMs(b) || findLevel(a)! - findLevel(b)!)[0];
  }

  /** The usual POP, unless another one is clearly faster. A POP that only equals it does not get the clients. */
  #findWinner(usualPop: string): readonly [string, Figure] {
    const findMs = ([pop, figure]: readonly [string, Figure]): number =>
      findMeasuredMs(figure) - (pop === usualPop ? CLEAR_GAIN_MS : 0);
    return this.figures.entries().reduce((a, b) => (findMs(b) < findMs(a) ? b : a));
  }

  /**
   * Creates the figure of a new usual POP, from its difference to a known POP. Without one, it
   * returns null for up to an hour, and then starts afresh.
   */
  #createUsualFigure(
    levelMs: number,
    differences: ReadonlyMap<string, Difference>,
    now: number,
  ): Figure | null {
    for (const [pop, { ms }] of differences) {
      const knownFigure = this.figures.get(pop);
      if (knownFigure !== undefined) return createFigure(knownFigure.latestMs - ms, now);
    }
    if (this.figures.size > 1 && now < this.#linkedAt + HOUR_MS) return null;

    this.figures.clear();
    return createFigure(levelMs, now);
  }

  /**
   * Shifts all figures when the level of the usual POP has moved clearly, so that their differences
   * stay.
   */
  #shiftAll(levelMs: number, usual: Figure): void {
    const shiftMs = Math.round(levelMs - usual.latestMs);
    if (Math.abs(shiftMs) <= LEVEL_TOLERANCE_RATIO * levelMs) return;

    for (const figure of this.figures.values()) {
      figure.ms += shiftMs;
      figure.latestMs += shiftMs;
    }
  }

  /**
   * Updates the figure of a POP, but only if the known difference is outside the measured bounds
   * (at-rest).
   */
  #takeDifference(pop: string, difference: Difference, usual: Figure, now: number): Figure {
    const { ms, lowMs, highMs, at } = difference;
    const figure = this.figures.get(pop) ?? createFigure(usual.latestMs + ms, at);
    this.figures.set(pop, figure);
    figure.comparedAt = at;
    if (figure.isRetrying) figure.retriedAt = now;
    figure.isRetrying = false;

    const knownMs = figure.latestMs - usual.latestMs;
    if (knownMs < lowMs - NOISE_MS || knownMs > highMs + NOISE_MS)
      figure.latestMs = usual.latestMs + ms;
    return figure;
  }

  /**
   * Sorts the POPs into those that need no trial, former winners to retry, and trials in progress.
   */
  #planTrials(
    pairs: ReadonlyMap<string, readonly Pair[]>,
    differences: ReadonlyMap<string, Difference>,
    winner: Figure,
    now: number,
  ): void {
    const { samples, figures } = this;
    const fastestMs = Math.min(...figures.values().map(findMeasuredMs));
    noteWin(winner, this.successor?.ms ?? findMeasuredMs(winner), now);

    const settled = [samples.usualPop];
    const urgent: string[] = [];
    const progress = new Map<string, number>();
    for (const pop of new Set([...figures.keys(), ...pairs.keys()])) {
      if (pop === samples.usualPop) continue;

      const figure = figures.get(pop);
      if (figure !== undefined && isRetryDue(figure, winner, now)) {
        // The samples of its slow time would outvote the few of the trial.
        if (!figure.isRetrying) samples.clear(pop);
        progress.set(pop, figure.isRetrying ? (pairs.get(pop)?.length ?? 0) : 0);
        figure.isRetrying = true;
        urgent.push(pop);
        continue;
      }

      // Only pairs since this time count for the trial. A POP without a figure is given up if its
      // first few are clearly slower.
      const since = this.#findTrialStart(figure, winner, now);
      const fresh = pairs.get(pop)?.filter(({ at }) => at >= since) ?? [];
      const isGivenUp = figure === undefined && isHopeless(fresh, fastestMs);
      if (isGivenUp || this.#isSettled(pop, differences.get(pop), since)) settled.push(pop);
      else progress.set(pop, fresh.length);
    }

    this.settledPops = settled.sort();
    this.urgentPops = urgent.sort();
    this.progress = progress;
  }

  /**
   * A POP needs a trial unless it was compared since this time: a day ago for a near POP or a
   * former winner, and else four days. It is never before `validFrom`, when the usual POP last
   * became slower.
   */
  #findTrialStart(figure: Figure | undefined, winner: Figure, now: number): number {
    const { validFrom } = this.samples.pops.get(this.samples.usualPop)!;
    if (figure === undefined) return validFrom;

    const isNear = this.#findSlowerMs(figure) < RETRY.nearMs;
    const isPromising = isNear || isFormerWinner(figure, winner, now);
    const since = Math.max(now - (isPromising ? RETRY.nearAfterMs : RETRY.farAfterMs), validFrom);

    // The usual POP has become clearly slower since the comparison.
    const isOutdated = isNear && findGuessedMs(figure) > 0;
    return isOutdated ? Math.max(since, figure.confirmedAt + 1) : since;
  }

  /** Whether a POP has been compared well enough since `since` to need no trial. */
  #isSettled(pop: string, difference: Difference | undefined, since: number): boolean {
    // More networks would not help, although these may still have to be measured at the usual POP.
    if (countSince(this.samples.pops.get(pop)?.samples, since) >= PAIRS_MAX) return true;

    const figure = this.figures.get(pop);
    if (figure === undefined || figure.comparedAt < since) return false;

    // The trial goes on while the POP may be clearly faster, but its figure does not show that yet.
    const mayBeFaster = difference !== undefined && difference.lowMs < -CLEAR_GAIN_MS;
    return !mayBeFaster || this.#findSlowerMs(figure) <= -CLEAR_GAIN_MS;
  }

  /** How much slower a POP is than the usual one. */
  #findSlowerMs(figure: Figure): number {
    return findMeasuredMs(figure) - this.figures.get(this.samples.usualPop)!.latestMs;
  }
}

/**
 * Whether a former winner should be tried again now: within a day of its last win, and every
 * WINNER_RETRY.afterMs.
 */
function isRetryDue(figure: Figure, winner: Figure, now: number): boolean {
  if (!isFormerWinner(figure, winner, now)) return false;

  const lostAt = figure.win!.at;
  if (now > lostAt + WINNER_RETRY.forMs) return false;

  const measuredAt = Math.max(lostAt, figure.comparedAt, figure.retriedAt);
  return figure.isRetrying || now >= measuredAt + WINNER_RETRY.afterMs;
}

/** The median of the latest samples of a POP; null unless it is clearly above its figure. */
function measureAbove(figure: Figure, samples: Samples | undefined): number | null {
  if (samples === undefined || samples.size < LEVEL_NETWORKS) return null;

  const figureMs = findMeasuredMs(figure);
  const ownMs = sortTimes([...samples.values()].slice(-LEVEL_NETWORKS))[LEVEL_NETWORKS >> 1]!;
  return ownMs > figureMs && isClearChange(figureMs, ownMs, figure.noiseMs) ? ownMs : null;
}

/**
 * Whether pairs measured at the time `at` are as recent as the networks that make up the level of
 * this POP.
 */
function isAsNewAsLevel(at: number, samples: Samples): boolean {
  return countSince(samples, at + 1) <= LEVEL_NETWORKS;
}

/**
 * The level is a median of changing networks. Two such medians hardly ever differ by chance by more than three
 * quarters of the range that holds the middle half of the networks.
 */
function estimateLevelNoise(usual: Samples): number {
  const latest = [...usual.values()].slice(-LEVEL_NETWORKS);
  const sorted = sortTimes(latest);
  // The shifts give the indices of the upper and the lower quartile.
  return 0.75 * (sorted[(3 * sorted.length) >> 2]! - sorted[sorted.length >> 2]!);
}

function countSince(samples: Samples | undefined, since: number): number {
  let count = 0;
  for (const { at } of samples?.values() ?? []) if (at >= since) count += 1;
  return count;
}
