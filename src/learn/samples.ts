// SPDX-License-Identifier: Apache-2.0
/** The latest round trip of some networks of one region to each POP. A network is known by a checksum. */
import { getOrCompute } from "../base/remembered.ts";

export const HOUR_MS = 3_600_000;
export const DAY_MS = 24 * HOUR_MS;
export const SAMPLE_AGE_MAX_MS = 3 * DAY_MS;

export interface Sample {
  readonly pop: string;
  readonly ms: number;
  readonly at: number;
  /** Checksum of the agent that has measured it; 0 for a browser. */
  readonly agent: number;
}

interface PopFacts {
  /** Its samples of about the last hour. */
  recent: number;
  heardAt: number;
  /** Earlier samples were taken before the POP became slower. */
  validFrom: number;
  /** Rises with each network that has become slower, and falls with each other one. */
  slowerScore: number;
  slowerSince: number;
}

/** So that one bad report cannot outweigh the minutes around it. */
const JUMP_FACTOR_MAX = 3;
const SLOWER = { ratio: 1.2, ms: 5, networks: 8 } as const;

export class RegionSamples {
  readonly pops = new Map<string, PopFacts>();
  /** The POP with which all others are compared; "" before there is one. */
  usualPop = "";
  /** Networks that were seen at other POPs are rare, and the others must not push them out. The newest last. */
  readonly #rare = new Map<number, readonly Sample[]>();
  readonly #common = new Map<number, readonly Sample[]>();

  add(network: number, sample: Sample, networksMax: number): void {
    const { pop, at } = sample;
    const earlier = this.#rare.get(network) ?? this.#common.get(network) ?? [];
    const before = earlier.find((other) => other.pop === pop)?.ms;
    this.#notePop(sample, before);

    const least = (before ?? 0) / JUMP_FACTOR_MAX;
    const ms = Math.min(Math.max(sample.ms, least), (before ?? sample.ms) * JUMP_FACTOR_MAX);
    const samples = earlier
      .filter((other) => other.pop !== pop && this.#isValid(other, at))
      .concat({ ...sample, ms });

    this.#rare.delete(network);
    this.#common.delete(network);
    const networks = samples.length > 1 || pop !== this.usualPop ? this.#rare : this.#common;
    networks.set(network, samples);
    while (networks.size > networksMax / 2) networks.delete(networks.keys().next().value!);
  }

  /** By POP and network. */
  list(now: number): ReadonlyMap<string, ReadonlyMap<number, Sample>> {
    const byPop = new Map<string, Map<number, Sample>>();
    for (const networks of [this.#common, this.#rare]) {
      for (const [network, samples] of networks) {
        for (const sample of samples)
          if (this.#isValid(sample, now))
            getOrCompute(byPop, sample.pop, () => new Map()).set(network, sample);
      }
    }
    for (const [pop, { heardAt }] of this.pops)
      if (heardAt < now - SAMPLE_AGE_MAX_MS) this.pops.delete(pop);
    return byPop;
  }

  countPerHour(pop: string, now: number): number {
    const { recent = 0, heardAt = now } = this.pops.get(pop) ?? {};
    return recent * Math.exp((heardAt - now) / HOUR_MS);
  }

  #isValid({ pop, at }: Sample, now: number): boolean {
    return at >= now - SAMPLE_AGE_MAX_MS && at >= this.pops.get(pop)!.validFrom;
  }

  #notePop({ pop, ms, at }: Sample, beforeMs: number | undefined): void {
    const facts = getOrCompute(this.pops, pop, () => ({
      recent: 0,
      heardAt: at,
      validFrom: Number.NEGATIVE_INFINITY,
      slowerScore: 0,
      slowerSince: at,
    }));
    facts.recent = this.countPerHour(pop, at) + 1;
    facts.heardAt = at;
    if (beforeMs === undefined) return;

    if (facts.slowerScore === 0) facts.slowerSince = at;
    const isSlower = ms > SLOWER.ratio * beforeMs + SLOWER.ms;
    facts.slowerScore = Math.max(0, facts.slowerScore + (isSlower ? 1 : -1));
    if (facts.slowerScore < SLOWER.networks) return;

    facts.validFrom = facts.slowerSince;
    facts.slowerScore = 0;
  }
}
