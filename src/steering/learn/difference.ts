// SPDX-License-Identifier: Apache-2.0
/**
 * Computes how much slower one POP is than another, from networks that were measured at both (a
 * `Pair` of samples). Their last mile is the same at both POPs, so a few such networks are better
 * evidence than the means of thousands. The "usual POP" is the one that serves the region and that
 * all others are compared with.
 */
import { DAY_MS, type Sample, type Samples } from "./samples.ts";

export interface Difference {
  /** The median; 0 if it is not clear which POP is faster. */
  readonly ms: number;
  /** The median of all networks of the region is between these, with about 99 % confidence. */
  readonly lowMs: number;
  readonly highMs: number;
  /** At least `networksMin` of the networks were measured at both POPs since this time. */
  readonly at: number;
  /** Half of the networks were measured at the usual POP since this time. */
  readonly usualAt: number;
}

/** What a source of measurements requires before a difference counts. */
export interface Evidence {
  readonly networksMin: number;
  /** False for browsers, which measure other POPs without being sent there. */
  readonly needsTrials: boolean;
  /** Whether a POP has several agents, so that none of them may decide alone. */
  readonly hasWitnesses: (pop: string) => boolean;
}

export interface Pair {
  /** The samples of one network at the usual POP and at the other. */
  readonly samples: readonly [Sample, Sample];
  /** The round trip at the other POP minus that at the usual one. */
  readonly ms: number;
  /** The time of the older sample. */
  readonly at: number;
}

/** The most networks that one comparison uses. */
export const PAIRS_MAX = 48;
/** A network that is so much slower than its region is probably somewhere else. */
const MISPLACED = { ratio: 1.5, ms: 15 } as const;
/**
 * A trial is given up if this many networks are slower by `ms`, and none is faster. That moves no
 * clients, so it needs fewer networks than a move.
 */
const HOPELESS = { networks: 3, ms: 5 } as const;
/** The pairs that must remain when the samples of any one agent are ignored. */
const WITNESSED_PAIRS_MIN = 3;

/** By POP: the networks that were also measured at the usual one, the newest first. */
export function listPairs(
  byPop: ReadonlyMap<string, Samples>,
  usualPop: string,
): ReadonlyMap<string, readonly Pair[]> {
  const pairsByPop = new Map<string, Pair[]>();
  if (byPop.size < 2) return pairsByPop;

  const usual = byPop.get(usualPop)!;
  // Networks that are slower than this at the usual POP are left out (MISPLACED).
  const slowestMs = MISPLACED.ratio * findMedian([...usual.values()]) + MISPLACED.ms;
  for (const [pop, other] of byPop) {
    if (pop === usualPop) continue;

    const pairs: Pair[] = [];
    for (const [network, atOther] of other) {
      const atUsual = usual.get(network);
      if (atUsual === undefined || atUsual.ms > slowestMs) continue;
      pairs.push({
        samples: [atUsual, atOther],
        ms: atOther.ms - atUsual.ms,
        at: Math.min(atUsual.at, atOther.at),
      });
    }
    pairsByPop.set(
      pop,
      pairs.reverse().sort((a, b) => b.at - a.at),
    );
  }
  return pairsByPop;
}

/** The other POP minus the usual one. Null without enough networks. */
export function measureDifference(
  allPairs: readonly Pair[],
  evidence: Evidence,
  now: number,
): Difference | null {
  const { networksMin } = evidence;
  // The newest `networksMin` pairs always count. Further ones count if they are of the last day.
  const pairs = allPairs.filter(
    ({ at }, i) => i < networksMin || (i < PAIRS_MAX && at > now - DAY_MS),
  );
  if (pairs.length < networksMin) return null;

  // A sign test: the bounds hold however the networks are distributed, and whatever a few of them
  // report. For example, of 20 sorted differences the 3 lowest and the 3 highest are dropped, and
  // the next ones are the bounds.
  const sorted = sortTimes(pairs);
  const droppedPerSide = Math.max(
    0,
    Math.floor((sorted.length - 1 - 2.5 * Math.sqrt(sorted.length)) / 2),
  );
  const partialMedians = listWithoutEachAgent(pairs, evidence);
  if (partialMedians === null) return null;

  // The bounds are widened so that they hold without any one agent.
  const lowMs = Math.min(sorted[droppedPerSide]!, ...partialMedians);
  const highMs = Math.max(sorted.at(-1 - droppedPerSide)!, ...partialMedians);
  // The difference is clear only if both bounds have the same sign.
  const ms = lowMs > 0 || highMs < 0 ? sorted[sorted.length >> 1]! : 0;

  const usualTimes = new Float64Array(pairs.map(({ samples: [atUsual] }) => atUsual.at)).sort();
  const usualAt = usualTimes[(pairs.length - 1) >> 1]!;
  return { ms, lowMs, highMs, at: pairs[networksMin - 1]!.at, usualAt };
}

/** Whether the first few networks already show that a trial is not worth finishing. */
export function isHopeless(pairs: readonly Pair[], usualMs: number): boolean {
  // The usual POP may have become slower since these networks were last seen there.
  if (pairs.every(({ samples: [, atOther] }) => atOther.ms < usualMs)) return false;

  const slower = pairs.filter(({ ms }) => ms > HOPELESS.ms).length;
  return slower >= HOPELESS.networks && pairs.every(({ ms }) => ms > 0);
}

/** The medians that remain if any one agent is ignored. Null if one has measured nearly all pairs. */
function listWithoutEachAgent(pairs: readonly Pair[], { hasWitnesses }: Evidence): number[] | null {
  // The samples of each side (usual or other) whose POP has several agents.
  const doubted = pairs[0]!.samples.flatMap(({ pop }, side) =>
    hasWitnesses(pop) ? pairs.map(({ samples }) => samples[side]!) : [],
  );
  const medians: number[] = [];
  for (const ignored of new Set(doubted.map(({ agent }) => agent))) {
    const rest = pairs.filter(({ samples }) => samples.every(({ agent }) => agent !== ignored));
    if (rest.length < WITNESSED_PAIRS_MIN) return null;
    medians.push(findMedian(rest));
  }
  return medians;
}

export function sortTimes(list: readonly { readonly ms: number }[]): Float64Array {
  const times = new Float64Array(list.length);
  for (let i = 0; i < list.length; i += 1) times[i] = list[i]!.ms;
  return times.sort();
}

function findMedian(list: readonly { readonly ms: number }[]): number {
  return sortTimes(list)[list.length >> 1]!;
}
