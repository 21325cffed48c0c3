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
import { fullestOf } from "./resources.ts";
import type { EndpointLoad } from "./sites.ts";

/** A share must be off by so much of a step before it is changed: reports are never quite still. */
const STEP_SLACK = 0.75;
/** Below this part of its capacity, a resource may be used by other things than clients. */
const RESOURCE_RATIO_MIN = 0.25;

/**
 * By endpoint index: steps of its weight that it takes, 1..RAMP_STEPS. `before` is the last result. An
 * endpoint in several groups takes the least that one of them asks for. `silent`: the last reports of
 * endpoints that serve and report no more; they count as being as full as the others.
 */
export function relieve(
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
      const { id, endpoint: one } = index.endpoints[endpoint]!;
      const fact = loads.get(id) ?? silent.get(id);
      const room = roomOf(one.capacity || (fact?.capacity ?? 0), fact);
      return { endpoint, weight: one.weight, fact, room, isSilent: !loads.has(id) };
    });
    const reporting = members.filter(({ fact, weight }) => fact !== undefined && weight > 0);
    if (reporting.length < 2 || reporting.some(({ room }) => room === 0)) continue;
    const current = reporting.filter(({ isSilent }) => !isSilent);
    const counted = current.length > 0 ? current : reporting;
    const sumOf = (all: typeof members): number => all.reduce((sum, one) => sum + one.room, 0);
    const room = sumOf(reporting);
    const total = (counted.reduce((sum, { fact }) => sum + fact!.load, 0) * room) / sumOf(counted);
    const ratio = Math.max(index.pools.get(pool)!.targetRatio, total / room);
    const parts = fillMembers(
      reporting.map(({ weight }) => weight),
      reporting.map((one) => (one.room * ratio) / total),
    );
    reporting.forEach(({ endpoint }, i) => {
      const wanted = parts[i]! * RAMP_STEPS;
      const old = before?.length === steps.length ? before[endpoint]! : RAMP_STEPS;
      const near = Math.abs(wanted - old) < STEP_SLACK ? old : Math.round(wanted);
      steps[endpoint] = Math.min(steps[endpoint]!, Math.max(1, near));
    });
  }
  return steps;
}

/** A further resource that is fuller than the load lowers the capacity, unless it is far from its end. */
function roomOf(capacity: number, fact: EndpointLoad | undefined): number {
  const fullest = fact?.resources === undefined ? 0 : (fullestOf(fact) ?? 0);
  if (fullest < RESOURCE_RATIO_MIN || fact!.load === 0) return capacity;
  return Math.min(capacity || Number.POSITIVE_INFINITY, fact!.load / fullest);
}

/**
 * By member: the part of its weight that counts, such that nobody gets more than `most` of the whole.
 * The largest is 1.
 */
export function fillMembers(
  weights: readonly number[],
  most: readonly number[],
): readonly number[] {
  const full = new Set<number>();
  let shares: number[] = [];
  // Each round fills at least one member more.
  for (let round = 0; round <= weights.length; round += 1) {
    const left = [...full].reduce((rest, i) => rest - most[i]!, 1);
    const open = weights.reduce((sum, weight, i) => (full.has(i) ? sum : sum + weight), 0);
    shares = weights.map((weight, i) =>
      full.has(i) ? most[i]! : open === 0 ? 0 : (weight / open) * Math.max(0, left),
    );
    const over = shares.flatMap((share, i) => (!full.has(i) && share > most[i]! + 1e-9 ? [i] : []));
    if (over.length === 0) break;
    for (const i of over) full.add(i);
  }
  const ratios = shares.map((share, i) => share / weights[i]!);
  const largest = Math.max(...ratios);
  return ratios.map((ratio) => ratio / largest);
}
