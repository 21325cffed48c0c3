// SPDX-License-Identifier: Apache-2.0
/**
 * Applies the schedules of resources that are in service only at certain times. `active: { until:
 * 2027-01-15 }` ends a canary by itself, and `active: { weekly: weekdays 18:00-23:00, timeZone:
 * Europe/Berlin }` adds machines every evening. Outside its period a POP, pool or endpoint counts
 * as drained: clients use it only if nothing else is left.
 */
import { remembered } from "../../base/common/remembered.ts";
import type { DesiredState, Period } from "./types.ts";
import { evaluateWeeklyAt } from "./weekly.ts";

interface Row {
  readonly active?: Period;
  readonly drain?: boolean;
}

/**
 * Returns the state with inactive resources drained, and the time of its next change (infinity if
 * there is none).
 */
export function applyPeriods(
  state: DesiredState,
  unixMs: number,
): { readonly state: DesiredState; readonly nextAt: number } {
  let nextAt = Number.POSITIVE_INFINITY;
  let hasChanged = false;
  const evaluatePeriod = createPeriodEvaluator(unixMs);

  const applyPeriod = <T extends Row>(row: T): T => {
    if (row.active === undefined) return row;
    if (row.drain === true) {
      // A resource that the operator has drained ignores its schedule.
      hasChanged = true;
      const { active: _active, ...drained } = row;
      return drained as T;
    }

    const status = evaluatePeriod(row.active);
    nextAt = Math.min(nextAt, status.nextAt);
    if (status.isActive) return row;
    hasChanged = true;
    return { ...row, drain: true };
  };

  const pops = state.pops.map(applyPeriod);
  const pools = state.pools.map((pool) => {
    if (!hasPeriods(pool.endpoints)) return applyPeriod(pool);

    const endpoints = pool.endpoints.map(applyPeriod);
    const isSame = endpoints.every((endpoint, i) => endpoint === pool.endpoints[i]);
    return applyPeriod(isSame ? pool : { ...pool, endpoints });
  });
  return { state: hasChanged ? { ...state, pops, pools } : state, nextAt };
}

const hasPeriods = remembered((rows: readonly Row[]) =>
  rows.some(({ active }) => active !== undefined),
);

/**
 * Returns when each endpoint in service will leave it, by `pool/endpoint`: by its own schedule, or
 * that of its pool or POP. The times are on the clock of `now`, which is the same moment as
 * `unixMs`.
 */
export function listPlannedEnds(
  { pops, pools }: DesiredState,
  unixMs: number,
  now: number,
): ReadonlyMap<string, number> {
  const evaluatePeriod = createPeriodEvaluator(unixMs);
  const findEnd = ({ active }: Row): number => {
    const status = active === undefined ? null : evaluatePeriod(active);
    return status?.isActive === true ? status.nextAt : Number.POSITIVE_INFINITY;
  };

  const popEnds = new Map(pops.map((pop) => [pop.id, findEnd(pop)]));
  const ends = new Map<string, number>();
  for (const pool of pools) {
    const poolEnd = findEnd(pool);
    for (const endpoint of pool.endpoints) {
      const end = Math.min(poolEnd, findEnd(endpoint), popEnds.get(endpoint.pop) ?? poolEnd);
      if (Number.isFinite(end)) ends.set(`${pool.id}/${endpoint.id}`, end - unixMs + now);
    }
  }
  return ends;
}

/**
 * Returns `evaluatePeriodAt` for one moment, with a cache: the resources of a POP often share a schedule,
 * and evaluating it is slow.
 */
export function createPeriodEvaluator(
  unixMs: number,
): (period: Period) => ReturnType<typeof evaluatePeriodAt> {
  const cache = new Map<string, ReturnType<typeof evaluatePeriodAt>>();
  return (period) => {
    const key = JSON.stringify(period);
    const status = cache.get(key) ?? evaluatePeriodAt(period, unixMs);
    cache.set(key, status);
    return status;
  };
}

/**
 * Returns whether the period is active, and when to evaluate it again (infinity if it never
 * changes).
 */
export function evaluatePeriodAt(
  { fromMs, untilMs, weekly }: Period,
  unixMs: number,
): { readonly isActive: boolean; readonly nextAt: number } {
  const never = { isActive: false, nextAt: Number.POSITIVE_INFINITY };
  if (untilMs !== null && unixMs >= untilMs) return never;

  const from = Math.max(unixMs, fromMs ?? unixMs);
  const endsAt = untilMs ?? Number.POSITIVE_INFINITY;
  const earliest =
    weekly === undefined ? { isActive: true, nextAt: endsAt } : evaluateWeeklyAt(weekly, from);
  if (from === unixMs && earliest.isActive) {
    return { isActive: true, nextAt: Math.min(earliest.nextAt, endsAt) };
  }

  const startsAt = earliest.isActive ? from : earliest.nextAt;
  return startsAt < endsAt ? { isActive: false, nextAt: startsAt } : never;
}
