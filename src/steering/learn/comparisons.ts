// SPDX-License-Identifier: Apache-2.0
/**
 * Compares POPs by the round trips that browsers and agents measure, for all regions. It yields a
 * "figure" (the latency that steering uses) for each region and POP, and lists where a "trial" is
 * wanted: sending a few client networks to another POP, so that its agents can measure them. A
 * region's "usual POP" is the one that serves most of its clients, and a "level" is the plain
 * latency of all its networks at a POP.
 */
import { getOrCompute } from "../../base/common/remembered.ts";
import type { clientSources } from "../geo/latency.ts";
import { PAIRS_MAX } from "./difference.ts";
import { createFigure, findGuessedMs, type Win } from "./figure.ts";
import { isSelected, type Selection } from "./forgetting.ts";
import { RegionFigures } from "./region-figures.ts";
import { DAY_MS, HOUR_MS, type Sample } from "./samples.ts";

export interface MeasuredRegion {
  readonly map: string;
  readonly region: string;
  readonly source: (typeof clientSources)[number];
}

export interface ComparedLatency extends MeasuredRegion {
  readonly pop: string;
  readonly ms: number;
  readonly at: number;
  /** Set if the POP is, or once was, the fastest of its region. */
  readonly win?: Win;
}

/** Plain data: the servers of a cluster share it. */
export interface WantedTrials {
  /** POPs whose agents report latencies. */
  readonly pops: readonly string[];
  /** By `map region`, for those with enough traffic: the POPs that need no trial. */
  readonly settled: Readonly<Record<string, readonly string[]>>;
  /** By `map region`: POPs that were once the fastest, which are tried before all others. Absent means none. */
  readonly urgent?: Readonly<Record<string, readonly string[]>>;
}

/** By `map region pop`: the networks that a trial has compared so far, if there are any. */
export type TrialProgress = Readonly<Record<string, number>>;

/** The plain latencies, which src/steering/planning/latencies.ts keeps. */
export interface Levels {
  /** The latency of all networks of a region; null while they are too few. */
  find(region: MeasuredRegion, pop: string): number | null;
  /** The part of an old figure that is left after a minute. */
  findSmoothing(map: string): number;
}

/**
 * The networks needed for a comparison. Browsers need more, because anybody can send their reports.
 */
const NETWORKS_MIN = { agents: 8, browsers: 20 } as const;
const REGIONS_MAX = 8192;
/** The networks whose samples are kept: in all, and the bounds of one region's part. */
const NETWORKS = { all: 131_072, regionMin: 48, regionMax: 2048 } as const;
/**
 * Samples per hour at which trials start and stop. With fewer, a trial would take more than two
 * days, and cost more than it can find.
 */
const BUSY_PER_HOUR = { start: 12, stop: 6 } as const;
/**
 * Agents report each minute. One that is silent this long, as on a replaced machine, no longer
 * counts.
 */
const AGENT_SILENCE_MAX_MS = HOUR_MS / 4;

/**
 * The networks that a trial needs in all. It needs more if its first networks leave the result
 * open.
 */
export function countNeededNetworks(compared: number): number {
  return compared < NETWORKS_MIN.agents ? NETWORKS_MIN.agents : Math.max(compared, PAIRS_MAX);
}

interface Entry {
  readonly place: MeasuredRegion;
  readonly regionFigures: RegionFigures;
  hasNewSamples: boolean;
  /** Whether the region has enough samples for trials (BUSY_PER_HOUR). */
  isBusy: boolean;
}

export class Comparisons {
  readonly #regions = new Map<string, Entry>();
  /** By POP: when one of its agents has last reported, with or without clients. */
  readonly #measuringPops = new Map<string, number>();
  /** By POP and agent: when it has last reported clients. */
  readonly #agents = new Map<string, Map<number, number>>();
  #settledAt: number;

  /** `kept`: what was known before a restart. */
  constructor(kept: readonly ComparedLatency[], now: number) {
    this.#settledAt = now;
    for (const { pop, ms, at, win, ...place } of kept)
      this.#touchRegion(place, at)?.regionFigures.figures.set(pop, createFigure(ms, at, win));
  }

  noteAgentReport(pop: string, at: number): void {
    this.#measuringPops.set(pop, at);
  }

  /** Adds the sample of one network. `network` is its checksum. */
  add(place: MeasuredRegion, network: number, sample: Sample): void {
    const { pop, agent, at } = sample;
    if (place.source === "agents") getOrCompute(this.#agents, pop, () => new Map()).set(agent, at);

    // The regions share the room for networks equally, within the bounds.
    const share = NETWORKS.all / (this.#regions.size + 1);
    const networksMax = Math.min(Math.max(share, NETWORKS.regionMin), NETWORKS.regionMax);
    this.#touchRegion(place, at)?.regionFigures.samples.add(network, sample, networksMax);
  }

  /**
   * Brings the figures up to date. A region without any report for a day is forgotten, so distance
   * decides for it again.
   */
  settle(levels: Levels, now: number): void {
    const minutes = (now - this.#settledAt) / 60_000;
    this.#settledAt = now;
    for (const [pop, at] of this.#measuringPops)
      if (at < now - AGENT_SILENCE_MAX_MS) this.#measuringPops.delete(pop);
    for (const [pop, agents] of this.#agents) {
      for (const [agent, at] of agents) if (at < now - AGENT_SILENCE_MAX_MS) agents.delete(agent);
      if (agents.size === 0) this.#agents.delete(pop);
    }

    for (const [key, entry] of this.#regions) {
      const { place, regionFigures } = entry;
      if (regionFigures.heardAt <= now - DAY_MS) this.#regions.delete(key);

      // Agents measure only the clients that they get, so other POPs need trials. Browsers measure
      // them anyway.
      const needsTrials = place.source === "agents";
      // With several agents at a POP, no single one may decide.
      const hasWitnesses = (pop: string) => needsTrials && (this.#agents.get(pop)?.size ?? 0) > 1;
      const evidence = { networksMin: NETWORKS_MIN[place.source], needsTrials, hasWitnesses };
      if (entry.hasNewSamples)
        regionFigures.compare((pop) => levels.find(place, pop), evidence, now);
      entry.hasNewSamples = false;
      regionFigures.follow(levels.findSmoothing(place.map) ** minutes);

      const perHour = regionFigures.samples.countPerHour(regionFigures.samples.usualPop, now);
      entry.isBusy = perHour >= (entry.isBusy ? BUSY_PER_HOUR.stop : BUSY_PER_HOUR.start);
    }
  }

  /** Lists the figures of all regions for steering. */
  list(): readonly ComparedLatency[] {
    return [...this.#regions.values()].flatMap(
      ({ place, regionFigures: { figures, successor } }) => {
        // The part of a figure that only follows from a change at the usual POP is a guess, and is
        // left out.
        const listed = Array.from(figures, ([pop, figure]) => {
          const { ms, comparedAt: at, win } = figure;
          return { ...place, pop, ms: ms - findGuessedMs(figure), at, ...(win && { win }) };
        });

        // The level lags behind a sudden change, so a figure may be too low. None may be below 0.1
        // ms, and that of a `successor` (a faster POP that is taking over) not below its own
        // median. Only differences matter, so all are raised equally.
        const findLeastMs = (pop: string): number => (pop === successor?.pop ? successor.ms : 0.1);
        const raiseMs = Math.max(0, ...listed.map(({ pop, ms }) => findLeastMs(pop) - ms));
        for (const row of listed) row.ms = Math.round(10 * (row.ms + raiseMs)) / 10;
        return listed;
      },
    );
  }

  /** Forgets the selected results, and the samples that they were made of. */
  forget(selection: Selection): void {
    for (const { place, regionFigures } of this.#regions.values()) {
      for (const pop of new Set([
        ...regionFigures.figures.keys(),
        ...regionFigures.samples.pops.keys(),
      ]))
        if (isSelected(selection, { ...place, pop })) regionFigures.forget(pop);
    }
  }

  listProgress(): TrialProgress {
    const progress: Record<string, number> = {};
    for (const { place, regionFigures, isBusy } of this.#regions.values()) {
      for (const [pop, networks] of isBusy ? regionFigures.progress : [])
        if (networks > 0) progress[`${place.map} ${place.region} ${pop}`] = networks;
    }
    return progress;
  }

  /**
   * Lists what trials need to know, for the busy regions that `isOpen` selects and whose usual POP
   * has agents.
   */
  listWantedTrials(isOpen: (place: MeasuredRegion) => boolean): WantedTrials {
    const pops = [...this.#measuringPops.keys()];

    const settled: Record<string, readonly string[]> = {};
    const urgent: Record<string, readonly string[]> = {};
    for (const { place, regionFigures, isBusy } of this.#regions.values()) {
      if (place.source !== "agents" || !isBusy || !isOpen(place)) continue;
      if (!pops.includes(regionFigures.samples.usualPop)) continue;

      const key = `${place.map} ${place.region}`;
      settled[key] = regionFigures.settledPops;
      if (regionFigures.urgentPops.length > 0) urgent[key] = regionFigures.urgentPops;
    }
    return { pops: pops.sort(), settled, urgent };
  }

  /**
   * Finds or creates the entry of a region, and notes that it has new samples. Null if there is no
   * room for one more.
   */
  #touchRegion({ map, region, source }: MeasuredRegion, at: number): Entry | null {
    const key = `${source} ${map} ${region}`;
    if (this.#regions.size >= REGIONS_MAX && !this.#regions.has(key)) return null;

    const entry = getOrCompute(this.#regions, key, () => ({
      place: { map, region, source },
      regionFigures: new RegionFigures(at, this.#settledAt),
      hasNewSamples: true,
      isBusy: false,
    }));
    entry.hasNewSamples = true;
    entry.regionFigures.heardAt = Math.max(entry.regionFigures.heardAt, at);
    return entry;
  }
}
