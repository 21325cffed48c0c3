// SPDX-License-Identifier: Apache-2.0
/**
 * Learns which networks are regular resolvers, from samples of queries.
 *
 * Time is divided into periods of a quarter of `learnSecs`. A network that is seen in four periods in a
 * row becomes regular. Its number of queries does not matter, so a flood gains nothing by its size.
 *
 * Invariants
 *   R1  Only calm time (without an overload) that has traffic counts. The caller passes neither the
 *       samples nor the time of an overload, and a period without a sample changes nothing.
 *   R2  Only queries that got NOERROR count, so a flood of random names has no effect, whatever its
 *       rate.
 *   R3  Candidates have a table of their own. A new network replaces a regular one only if the list is
 *       full, and that one has been silent for longer than it was ever active.
 */
import type { Network, QuerySample } from "../../runtime/dataplane/overload.ts";

const PERIODS = 4;
/**
 * A full table takes no more candidates until the period ends. Busy resolvers are among the first
 * to enter it.
 */
export const CANDIDATES_MAX = 65_536;

export interface Regular {
  /** Total length of the periods in which the network was seen. */
  activeSecs: number;
  /** Time since the last period in which it was seen. */
  idleSecs: number;
}

export interface LearnLimits {
  readonly learnSecs: number;
  readonly forgetSecs: number;
  readonly networksMax: number;
}

export interface Regulars {
  readonly members: Map<Network, Regular>;
  /**
   * Networks that are not yet regular, with the number of consecutive finished periods in which
   * each was seen.
   */
  candidates: Map<Network, number>;
  /** Members and candidates that were seen in this period. */
  readonly seen: Set<Network>;
  /** Time that has passed in the current period. */
  periodSecs: number;
}

export function createRegulars(saved: Iterable<readonly [Network, Regular]> = []): Regulars {
  return { members: new Map(saved), candidates: new Map(), seen: new Set(), periodSecs: 0 };
}

/**
 * Records the samples of `secs` seconds without an overload. Returns true if a period has ended, so
 * that the members may have changed.
 */
export function learnRegulars(
  regulars: Regulars,
  samples: readonly Pick<QuerySample, "network" | "isNoerror">[],
  secs: number,
  limits: LearnLimits,
): boolean {
  const { members, candidates, seen } = regulars;
  for (const { network, isNoerror } of samples) {
    if (!isNoerror) continue;
    if (!members.has(network) && !candidates.has(network)) {
      if (candidates.size >= CANDIDATES_MAX || limits.networksMax === 0) continue;
      candidates.set(network, 0);
    }
    seen.add(network);
  }

  regulars.periodSecs += secs;
  if (regulars.periodSecs < limits.learnSecs / PERIODS) return false;
  regulars.periodSecs = 0;
  if (seen.size === 0) return false;

  ageMembers(regulars, limits);
  promoteCandidates(regulars, limits);
  seen.clear();
  return true;
}

/** Removes the members that are beyond `networksMax`, the least active first. */
export function trimRegulars({ members }: Regulars, networksMax: number): void {
  if (members.size <= networksMax) return;
  for (const [network] of sortLeastActiveFirst([...members]).slice(0, members.size - networksMax)) {
    members.delete(network);
  }
}

function sortLeastActiveFirst(
  members: (readonly [Network, Regular])[],
): (readonly [Network, Regular])[] {
  const activeMinusIdleSecs = ({ activeSecs, idleSecs }: Regular): number => activeSecs - idleSecs;
  return members.sort(([, a], [, b]) => activeMinusIdleSecs(a) - activeMinusIdleSecs(b));
}

function ageMembers({ members, seen }: Regulars, { learnSecs, forgetSecs }: LearnLimits): void {
  const secs = learnSecs / PERIODS;
  members.forEach((member, network) => {
    if (seen.has(network)) {
      member.activeSecs += secs;
      member.idleSecs = 0;
    } else {
      member.idleSecs += secs;
      if (member.idleSecs >= forgetSecs) members.delete(network);
    }
  });
}

/**
 * Makes members of the candidates that were seen in PERIODS consecutive periods, and drops the
 * candidates that were not seen in this one.
 */
function promoteCandidates(regulars: Regulars, { learnSecs, networksMax }: LearnLimits): void {
  const { members, candidates, seen } = regulars;
  const qualified: Network[] = [];
  regulars.candidates = new Map();
  candidates.forEach((periods, network) => {
    if (!seen.has(network)) return;
    if (periods + 1 === PERIODS) qualified.push(network);
    else regulars.candidates.set(network, periods + 1);
  });

  // Room is made only by removing members that were silent for longer than they were active (R3).
  const excess = members.size + qualified.length - networksMax;
  if (excess > 0) {
    const silent = [...members].filter(([, member]) => member.idleSecs > member.activeSecs);
    for (const [network] of sortLeastActiveFirst(silent).slice(0, excess)) members.delete(network);
  }

  // A qualified network that finds no room is dropped, and starts again as a candidate.
  for (const network of qualified.slice(0, Math.max(0, networksMax - members.size))) {
    members.set(network, { activeSecs: learnSecs, idleSecs: 0 });
  }
}
