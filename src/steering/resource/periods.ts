// SPDX-License-Identifier: Apache-2.0
/**
 * Resources that are in service only at certain times: `active: { until: 2027-01-15 }` ends a
 * canary by itself, and `active: { weekly: weekdays 18:00-23:00, timeZone: Europe/Berlin }` adds
 * machines every evening. Outside of its time a POP, pool or endpoint counts as drained: clients
 * use it only if nothing else is left.
 */
import { remembered } from "../../base/common/remembered.ts";
import type { DesiredState, Period } from "./types.ts";
import { weeklyAt } from "./weekly.ts";

interface Row {
  readonly active?: Period;
  readonly drain?: boolean;
}

/** The state at this moment, and when it is next another one; infinity: never. */
export function applyPeriods(
  state: DesiredState,
  unixMs: number,
): { readonly state: DesiredState; readonly nextAt: number } {
  let nextAt = Number.POSITIVE_INFINITY;
  let isOther = false;
  const periodOf = periodsAt(unixMs);
  const applyPeriod = <T extends Row>(row: T): T => {
    if (row.active === undefined) return row;
    if (row.drain === true) {
      // Its times mean nothing until somebody puts it into service.
      isOther = true;
      const { active: _active, ...drained } = row;
      return drained as T;
    }
    const now = periodOf(row.active);
    nextAt = Math.min(nextAt, now.nextAt);
    if (now.isActive) return row;
    isOther = true;
    return { ...row, drain: true };
  };
  const pops = state.pops.map(applyPeriod);
  const pools = state.pools.map((pool) => {
    if (!hasPeriods(pool.endpoints)) return applyPeriod(pool);

    const endpoints = pool.endpoints.map(applyPeriod);
    const isSame = endpoints.every((one, i) => one === pool.endpoints[i]);
    return applyPeriod(isSame ? pool : { ...pool, endpoints });
  });
  return { state: isOther ? { ...state, pops, pools } : state, nextAt };
}

const hasPeriods = remembered((rows: readonly Row[]) =>
  rows.some(({ active }) => active !== undefined),
);

/**
 * When endpoints in service are out of it again, by `pool/endpoint`: by their own schedule, or that of
 * their pool or POP. `now` is the present time on the clock of the result.
 */
export function plannedEnds(
  { pops, pools }: DesiredState,
  unixMs: number,
  now: number,
): ReadonlyMap<string, number> {
  const periodOf = periodsAt(unixMs);
  const endOf = ({ active }: Row): number => {
    const found = active === undefined ? null : periodOf(active);
    return found?.isActive === true ? found.nextAt : Number.POSITIVE_INFINITY;
  };
  const popEnds = new Map(pops.map((pop) => [pop.id, endOf(pop)]));
  const ends = new Map<string, number>();
  for (const pool of pools) {
    const poolEnd = endOf(pool);
    for (const one of pool.endpoints) {
      const end = Math.min(poolEnd, endOf(one), popEnds.get(one.pop) ?? poolEnd);
      if (Number.isFinite(end)) ends.set(`${pool.id}/${one.id}`, end - unixMs + now);
    }
  }
  return ends;
}

/** The same for many rows: those of one POP often have one schedule, and it takes a while to look at. */
export function periodsAt(unixMs: number): (period: Period) => ReturnType<typeof periodAt> {
  const known = new Map<string, ReturnType<typeof periodAt>>();
  return (period) => {
    const key = JSON.stringify(period);
    const now = known.get(key) ?? periodAt(period, unixMs);
    known.set(key, now);
    return now;
  };
}

/** Whether it is in service, and when to look again; infinity: that is for ever. */
export function periodAt(
  { fromMs, untilMs, weekly }: Period,
  unixMs: number,
): { readonly isActive: boolean; readonly nextAt: number } {
  const never = { isActive: false, nextAt: Number.POSITIVE_INFINITY };
  if (untilMs !== null && unixMs >= untilMs) return never;
  const from = Math.max(unixMs, fromMs ?? unixMs);
  const endsAt = untilMs ?? Number.POSITIVE_INFINITY;
  const first = weekly === undefined ? { isActive: true, nextAt: endsAt } : weeklyAt(weekly, from);
  if (from === unixMs && first.isActive) {
    return { isActive: true, nextAt: Math.min(first.nextAt, endsAt) };
  }
  const startsAt = first.isActive ? from : first.nextAt;
  return startsAt < endsAt ? { isActive: false, nextAt: startsAt } : never;
}
