// SPDX-License-Identifier: Apache-2.0
/**
 * Distributes clients among the machines of one group when some of them cannot take the share of
 * their weight.
 *
 * Weights express the operator's intent, such as five percent for a canary, and apply while there
 * is enough capacity. A machine that would exceed the target passes the excess to the others. The
 * steps are those of the slow start, so kernels need no extra code.
 */
import { RAMP_STEPS } from "../../base/layout/limits.ts";
import type { EndpointIndex } from "./endpoints.ts";
import type { Group } from "./groups.ts";
import { findHighestUtilisation } from "./resources.ts";
import type { EndpointLoad } from "./sites.ts";

/**
 * A share changes only if it is off by this part of a step, because reports always fluctuate a
 * little.
 */
const STEP_SLACK = 0.75;
/** Below this part of its capacity, a resource may be used by other things than clients. */
const RESOURCE_RATIO_MIN = 0.25;

/**
 * Computes, by endpoint index, how many steps of its weight each takes, 1..RAMP_STEPS. `before` is
 * the last result. An endpoint in several groups gets the lowest of its values. `silent` holds the
 * last reports of serving endpoints that have stopped reporting; they count as being as full as the
 * others.
 */
export function computeReliefSteps(
  groups: readonly Group[],
  index: EndpointIndex,
  loads: ReadonlyMap<string, EndpointLoad>,
  before: Uint8Array | null,
  silent: ReadonlyMap<string, EndpointLoad> = new Map(),
): Uint8Array {
  const steps = new Uint8Array(index.endpoints.length).fill(RAMP_STEPS);
  for (const { pool, endpoints } of groups) {
    if (endpoints.length < 2) continue;

    const members = endpoints.map((endpoint) => {
      const { id, endpoint: configured } = index.endpoints[endpoint]!;
      const fact = loads.get(id) ?? silent.get(id);
      const room = findUsableCapacity(configured.capacity || (fact?.capacity ?? 0), fact);
      return { endpoint, weight: configured.weight, fact, room, isSilent: !loads.has(id) };
    });
    const reporting = members.filter(({ fact, weight }) => fact !== undefined && weight > 0);
    if (reporting.length < 2 || reporting.some(({ room }) => room === 0)) continue;

    const current = reporting.filter(({ isSilent }) => !isSilent);
    const counted = current.length > 0 ? current : reporting;
    const sumRoom = (list: typeof members): number =>
      list.reduce((sum, member) => sum + member.room, 0);
    const totalRoom = sumRoom(reporting);
    const totalLoad =
      (counted.reduce((sum, { fact }) => sum + fact!.load, 0) * totalRoom) / sumRoom(counted);
    const fillRatio = Math.max(index.pools.get(pool)!.targetRatio, totalLoad / totalRoom);

    const parts = fillMembers(
      reporting.map(({ weight }) => weight),
      reporting.map((member) => (member.room * fillRatio) / totalLoad),
    );

    reporting.forEach(({ endpoint }, i) => {
      const wanted = parts[i]! * RAMP_STEPS;
      const old = before?.length === steps.length ? before[endpoint]! : RAMP_STEPS;
      const step = Math.abs(wanted - old) < STEP_SLACK ? old : Math.round(wanted);
      steps[endpoint] = Math.min(steps[endpoint]!, Math.max(1, step));
    });
  }
  return steps;
}

/**
 * The usable capacity of an endpoint. A further resource that is fuller than the load lowers it,
 * unless that resource is still nearly unused.
 */
function findUsableCapacity(capacity: number, fact: EndpointLoad | undefined): number {
  const fullest = fact?.resources === undefined ? 0 : (findHighestUtilisation(fact) ?? 0);
  if (fullest < RESOURCE_RATIO_MIN || fact!.load === 0) return capacity;
  return Math.min(capacity || Number.POSITIVE_INFINITY, fact!.load / fullest);
}

/**
 * Computes the fraction of its weight that each member keeps, so that none gets more than its
 * `maxShares` of the whole. The largest fraction is 1. For example, equal weights with limits of
 * 0.2 and 0.9 give shares of 0.2 and 0.8, and so the fractions 0.25 and 1.
 */
export function fillMembers(
  weights: readonly number[],
  maxShares: readonly number[],
): readonly number[] {
  const full = new Set<number>();
  let shares: number[] = [];

  // Each round fills at least one member more.
  for (let round = 0; round <= weights.length; round += 1) {
    const remainder = [...full].reduce((rest, i) => rest - maxShares[i]!, 1);
    const openWeight = weights.reduce((sum, weight, i) => (full.has(i) ? sum : sum + weight), 0);
    shares = weights.map((weight, i) =>
      full.has(i)
        ? maxShares[i]!
        : openWeight === 0
          ? 0
          : (weight / openWeight) * Math.max(0, remainder),
    );
    const over = shares.flatMap((share, i) =>
      !full.has(i) && share > maxShares[i]! + 1e-9 ? [i] : [],
    );
    if (over.length === 0) break;
    for (const i of over) full.add(i);
  }

  const ratios = shares.map((share, i) => share / weights[i]!);
  const largest = Math.max(...ratios);
  return ratios.map((ratio) => ratio / largest);
}
