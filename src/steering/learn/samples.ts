// SPDX-License-Identifier: Apache-2.0
/**
 * Stores, for a bounded number of client networks of one region, the latest round trip to each POP.
 * A network is identified by a checksum.
 */
import { getOrCompute } from "../../base/common/remembered.ts";

export const MINUTE_MS = 60_000;
export const HOUR_MS = 60 * MINUTE_MS;
export const DAY_MS = 24 * HOUR_MS;
export const SAMPLE_AGE_MAX_MS = 3 * DAY_MS;

export interface Sample {
  readonly pop: string;
  readonly ms: number;
  readonly at: number;
  /** Checksum of the agent that has measured it; 0 for a browser. */
  readonly agent: number;
}

/** By network, the newest last. */
export type Samples = ReadonlyMap<number, Sample>;

interface PopFacts {
  readonly samples: Map<number, Sample>;
  /** A decaying count of its samples, which covers about the last hour. */
  recent: number;
  /** When its last sample came. */
  heardAt: number;
  /** Earlier samples do not count: the POP has become slower since, or is measured anew. */
  validFrom: number;
  /** Rises with each network that has become slower, and falls with each other one. */
  slowerScore: number;
  /** When `slowerScore` last began to rise from 0. */
  slowerSince: number;
}

/**
 * A sample differs from the previous one of its network by at most this factor, so that one bad
 * report cannot dominate.
 */
const JUMP_FACTOR_MAX = 3;
/**
 * A POP has become slower when `slowerScore` reaches `networks`. A network counts as slower above
 * `ratio` times its last sample plus `ms`.
 */
const SLOWER = { ratio: 1.2, ms: 5, networks: 8 } as const;

export class RegionSamples {
  readonly pops = new Map<string, PopFacts>();
  /** The POP with which all others are compared; "" before there is one. */
  usualPop = "";
  /**
   * The kept networks, the newest last. Those measured at a POP other than the usual one are rare
   * and valuable, so they have a set of their own, from which the common ones cannot push them out.
   */
  readonly #rare = new Set<number>();
  readonly #common = new Set<number>();

  /**
   * Stores the sample as the newest of its network. The rare and the common networks each get half
   * of `networksMax`; beyond that the oldest is forgotten at all POPs.
   */
  add(network: number, sample: Sample, networksMax: number): void {
    const { pop, at } = sample;
    const facts = getOrCompute(this.pops, pop, () => createPopFacts(at));
    const beforeMs = facts.samples.get(network)?.ms;
    facts.recent = this.countPerHour(pop, at) + 1;
    facts.heardAt = at;
    if (beforeMs !== undefined) watchForJump(facts, sample, beforeMs);

    const leastMs = (beforeMs ?? 0) / JUMP_FACTOR_MAX;
    const ms = Math.min(Math.max(sample.ms, leastMs), (beforeMs ?? sample.ms) * JUMP_FACTOR_MAX);
    facts.samples.delete(network);
    facts.samples.set(network, ms === sample.ms ? sample : { ...sample, ms });

    this.#rare.delete(network);
    this.#common.delete(network);
    const networks = this.#isRare(network) ? this.#rare : this.#common;
    networks.add(network);
    while (networks.size > networksMax / 2) {
      const oldest = networks.values().next().value!;
      networks.delete(oldest);
      for (const { samples } of this.pops.values()) samples.delete(oldest);
    }
  }

  /** Drops the samples that are too old, and returns the rest by POP. */
  list(now: number): ReadonlyMap<string, Samples> {
    const byPop = new Map<string, Samples>();
    for (const [pop, { samples, validFrom, heardAt }] of this.pops) {
      dropSamples(samples, Math.max(validFrom, now - SAMPLE_AGE_MAX_MS));
      if (samples.size > 0) byPop.set(pop, samples);
      if (heardAt < now - SAMPLE_AGE_MAX_MS) this.pops.delete(pop);
    }
    return byPop;
  }

  /** Drops the samples of a POP, so that only new ones count. */
  clear(pop: string): void {
    this.pops.get(pop)?.samples.clear();
  }

  countPerHour(pop: string, now: number): number {
    const { recent = 0, heardAt = now } = this.pops.get(pop) ?? {};
    return recent * Math.exp((heardAt - now) / HOUR_MS);
  }

  #isRare(network: number): boolean {
    for (const [pop, { samples }] of this.pops)
      if (pop !== this.usualPop && samples.has(network)) return true;
    return false;
  }
}

function createPopFacts(at: number): PopFacts {
  return {
    samples: new Map(),
    recent: 0,
    heardAt: at,
    validFrom: Number.NEGATIVE_INFINITY,
    slowerScore: 0,
    slowerSince: at,
  };
}

/** Invalidates the earlier samples of a POP once many networks have become slower there. */
function watchForJump(facts: PopFacts, { ms, at }: Sample, beforeMs: number): void {
  if (facts.slowerScore === 0) facts.slowerSince = at;
  const isSlower = ms > SLOWER.ratio * beforeMs + SLOWER.ms;
  facts.slowerScore = Math.max(0, facts.slowerScore + (isSlower ? 1 : -1));
  if (facts.slowerScore < SLOWER.networks) return;

  facts.validFrom = facts.slowerSince;
  facts.slowerScore = 0;
}

/**
 * Drops the samples older than `before`. The oldest come first, so the first newer one ends the
 * loop.
 */
function dropSamples(samples: Map<number, Sample>, before: number): void {
  for (const [network, { at }] of samples) {
    if (at >= before) return;
    samples.delete(network);
  }
}
