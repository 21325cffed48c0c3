// SPDX-License-Identifier: Apache-2.0
/**
 * The latencies of one region that steering may compare: that of its usual POP, and for each other POP the same
 * plus the difference that the same networks see.
 *
 * Invariants
 *   paired-only  A POP that shares too few networks with the usual one has no figure.
 *   at-rest  A difference is kept while new measurements do not contradict it, so noise moves nobody.
 */
import { type Difference, type Evidence, measureDifference, PAIRS_MAX } from "./difference.ts";
import { DAY_MS, HOUR_MS, RegionSamples, type Sample } from "./samples.ts";

/** A region leaves the POP that the map gives it only for so much. */
export const CLEAR_GAIN_MS = 3;

export const FIGURE_AGE_MAX_MS = 7 * DAY_MS;
const NOISE_MS = 1;
const LEVEL_TOLERANCE_RATIO = 0.1;
/** A POP is tried again after a day if it was nearly as fast, or else after four. */
const RETRY = { nearMs: 10, nearAfterMs: DAY_MS, farAfterMs: 4 * DAY_MS } as const;

export interface Figure {
  /** What steering uses. It follows `targetMs`, so that one bad minute changes little. */
  ms: number;
  targetMs: number;
  comparedAt: number;
}

export class RegionFigures {
  readonly samples = new RegionSamples();
  readonly figures = new Map<string, Figure>();
  /** POPs that need no trial now. */
  settledPops: readonly string[] = [];
  heardAt: number;
  #linkedAt: number;

  constructor(heardAt: number, now: number) {
    this.heardAt = heardAt;
    this.#linkedAt = now;
  }

  /** `findLevel`: the latency of all networks at a POP; null while they are too few. */
  compare(findLevel: (pop: string) => number | null, evidence: Evidence, now: number): void {
    const { samples, figures } = this;
    for (const [pop, { comparedAt }] of figures)
      if (comparedAt < now - FIGURE_AGE_MAX_MS) figures.delete(pop);

    const byPop = samples.list(now);
    const usualPop = this.#chooseUsualPop([...byPop.keys()], findLevel, now);
    if (usualPop === undefined) return;

    const differences = new Map<string, Difference>();
    for (const [pop, other] of byPop) {
      const difference =
        pop !== usualPop && measureDifference(byPop.get(usualPop)!, other, evidence, now);
      if (difference) differences.set(pop, difference);
    }

    const levelMs = findLevel(usualPop)!;
    const usual = figures.get(usualPop) ?? this.#link(levelMs, differences, now);
    if (usual === null) return;
    samples.usualPop = usualPop;
    figures.set(usualPop, usual);
    usual.comparedAt = this.#linkedAt = now;

    this.#shiftAll(levelMs, usual);
    for (const [pop, difference] of differences) this.#takeDifference(pop, difference, usual);

    const pops = [...new Set([...figures.keys(), ...byPop.keys()])].sort();
    this.settledPops = pops.filter((pop) =>
      this.#isSettled(pop, byPop.get(pop), differences.get(pop), now),
    );
  }

  /** `keptRatio`: the part of the way to the targets that is left afterwards. */
  follow(keptRatio: number): void {
    for (const figure of this.figures.values()) {
      const leftMs = (figure.ms - figure.targetMs) * keptRatio;
      figure.ms = figure.targetMs + (Math.abs(leftMs) < NOISE_MS ? 0 : leftMs);
    }
  }

  /** The fastest of those that are measured most. */
  #chooseUsualPop(pops: readonly string[], findLevel: (pop: string) => number | null, now: number) {
    const count = (pop: string): number => this.samples.countPerHour(pop, now);
    const findMs = (pop: string): number => this.figures.get(pop)?.targetMs ?? Number.MAX_VALUE;
    const most = Math.max(...pops.map(count));
    return pops
      .filter((pop) => count(pop) >= most / 2 && findLevel(pop) !== null)
      .sort((a, b) => findMs(a) - findMs(b) || findLevel(a)! - findLevel(b)!)[0];
  }

  /** The figure of a new usual POP. Null while it is better to wait for reports of the known ones. */
  #link(levelMs: number, differences: ReadonlyMap<string, Difference>, now: number): Figure | null {
    for (const [pop, { ms }] of differences) {
      const known = this.figures.get(pop);
      if (known !== undefined) return createFigure(known.targetMs - ms, now);
    }
    if (this.figures.size > 1 && now < this.#linkedAt + HOUR_MS) return null;

    this.figures.clear();
    return createFigure(levelMs, now);
  }

  /** A busy evening slows a region at all POPs, also at those that nobody measures just then. */
  #shiftAll(levelMs: number, usual: Figure): void {
    const shiftMs = Math.round(levelMs - usual.targetMs);
    if (Math.abs(shiftMs) <= LEVEL_TOLERANCE_RATIO * levelMs) return;

    for (const figure of this.figures.values()) {
      figure.ms += shiftMs;
      figure.targetMs += shiftMs;
    }
  }

  #takeDifference(pop: string, { ms, lowMs, highMs, at }: Difference, usual: Figure): void {
    const figure = this.figures.get(pop) ?? createFigure(usual.targetMs + ms, at);
    this.figures.set(pop, figure);
    figure.comparedAt = at;

    const knownMs = figure.targetMs - usual.targetMs;
    if (knownMs < lowMs - NOISE_MS || knownMs > highMs + NOISE_MS)
      figure.targetMs = usual.targetMs + ms;
  }

  #isSettled(
    pop: string,
    samples: ReadonlyMap<number, Sample> | undefined,
    difference: Difference | undefined,
    now: number,
  ): boolean {
    const { usualPop, pops } = this.samples;
    if (pop === usualPop) return true;

    const figure = this.figures.get(pop);
    const slowerMs = figure ? figure.targetMs - this.figures.get(usualPop)!.targetMs : 0;
    const retryMs = slowerMs < RETRY.nearMs ? RETRY.nearAfterMs : RETRY.farAfterMs;
    const since = Math.max(now - retryMs, pops.get(usualPop)!.validFrom);
    // More networks would not help. These may still have to be measured at the usual POP.
    if ([...(samples?.values() ?? [])].filter(({ at }) => at >= since).length >= PAIRS_MAX)
      return true;

    const mayBeFaster =
      difference !== undefined && difference.lowMs < -CLEAR_GAIN_MS && slowerMs > -CLEAR_GAIN_MS;
    return figure !== undefined && figure.comparedAt >= since && !mayBeFaster;
  }
}

export function createFigure(exactMs: number, comparedAt: number): Figure {
  const ms = Math.round(10 * exactMs) / 10;
  return { ms, targetMs: ms, comparedAt };
}
