// SPDX-License-Identifier: Apache-2.0
/**
 * Computes the TTL of answers. A "lease" is the TTL of a plan together with the time at which it
 * next changes.
 *
 * A region is in trouble if an endpoint is not up or has begun to fail, in a group that serves the
 * region or would serve it if it could. During trouble, and for `ttlHoldSecs` after it, the plan
 * has the degraded TTL. Then the TTL doubles in each quarter of the hold until it is normal again.
 * It depends only on these facts and the time, so all nodes with the same facts use the same TTL.
 *
 * With `ttlMaxSecs` the TTL grows beyond `ttlSecs` while nothing changes. It grows quickly while
 * the server gets more queries than it can answer, to reduce their number. Before a scheduled end
 * of service of an endpoint the TTL falls, down to `ttlMinSecs`, so that clients have left by then.
 * It falls likewise to the TTL of a host name in the answers, whose owner may withdraw an address after it.
 */
import { planStates } from "../../base/layout/plan.ts";
import type { Policy } from "../resource/types.ts";
import type { Strength } from "./strength.ts";

/** The TTL doubles this many times during a hold. */
export const TTL_STEPS_PER_HOLD = 4;
/** Without trouble it doubles after this time, if the policy allows more than `ttlSecs`. */
const STEADY_STEP_MS = 3_600_000;
/** While the server is overloaded it doubles at once, and again after each of these. */
const OVERLOAD_STEP_MS = 60_000;

export interface Lease {
  readonly ttlSecs: number;
  /** The highest TTL that the host names in the answers allow. Absent if there are none. */
  readonly ttlLimitSecs?: number;
  /** One of planStates. */
  readonly state: number;
  /** Infinity if it never changes by itself. */
  readonly nextChangeAt: number;
}

const NEVER = Number.POSITIVE_INFINITY;

/**
 * The facts other than health that affect the TTL. Times are in milliseconds, on the clock of
 * `now`.
 */
export interface Prospect {
  /** Since when all serving endpoints are up. Minus infinity if they are not probed. */
  readonly steadySince: number;
  /** When the first of them leaves service by its schedule. Infinity if none does. */
  readonly endsAt: number;
  /** Since when the server gets too many queries. Null if it does not. */
  readonly overloadedSince?: number | null;
}

const NO_PROSPECT: Prospect = { steadySince: Number.NEGATIVE_INFINITY, endsAt: NEVER };

/** The groups that a plan depends on. */
interface PlanGroups {
  /**
   * The groups that serve, or would if they were healthy. Trouble in any of them lowers the TTL.
   */
  readonly considered: readonly number[];
  /** The groups that serve. Their scheduled end of service lowers the TTL. */
  readonly entries: readonly { readonly group: number }[];
  /** Groups that a few clients get on trial. They count as serving. */
  readonly trials?: PlanGroups["entries"];
}

/**
 * Computes the lease of a plan. With several policies the shortest TTL applies, so that clients
 * notice when the preferred one is back. `nextChangeAt` also covers the next step of a slow start
 * or drain in its groups.
 */
export function computePlanLease(
  policies: readonly Policy[],
  { considered, entries, trials }: PlanGroups,
  strengths: readonly Strength[],
  now: number,
  overloadedSince: number | null,
): Lease {
  let troubled = false;
  let recoveredBy = Number.NEGATIVE_INFINITY;
  let nextStepAt = NEVER;
  for (const group of considered) {
    const strength = strengths[group]!;
    troubled ||= strength.troubled;
    recoveredBy = Math.max(recoveredBy, strength.recoveredBy);
    nextStepAt = Math.min(nextStepAt, strength.nextStepAt);
  }

  let steadySince = Number.NEGATIVE_INFINITY;
  let endsAt = NEVER;
  let hostTtlSecs = Number.POSITIVE_INFINITY;
  for (const { group } of trials ? [...entries, ...trials] : entries) {
    hostTtlSecs = Math.min(hostTtlSecs, strengths[group]!.ttlSecs ?? hostTtlSecs);
    steadySince = Math.max(steadySince, strengths[group]!.steadySince);
    endsAt = Math.min(endsAt, strengths[group]!.endsAt);
  }

  const prospect = { steadySince, endsAt, overloadedSince };
  const leases = policies.map((policy) =>
    computeLease(policy, troubled, recoveredBy, Math.floor(now), prospect),
  );
  // The TTL of a host name limits that of the answer, but not to less than the lowest TTL that a
  // policy allows.
  const ttlLimitSecs = Math.max(hostTtlSecs, Math.min(...policies.map(leastTtl)));
  return {
    ttlSecs: Math.min(...leases.map(({ ttlSecs }) => ttlSecs), ttlLimitSecs),
    ...(Number.isFinite(ttlLimitSecs) && { ttlLimitSecs }),
    // The states differ only while one policy holds its degraded TTL for longer, and RECOVERING is
    // greater than NORMAL.
    state: Math.max(...leases.map(({ state }) => state)),
    nextChangeAt: Math.min(nextStepAt, ...leases.map(({ nextChangeAt }) => nextChangeAt)),
  };
}

/**
 * Computes the lease under one policy. `recoveredBy` is when the last slow start ends or ended;
 * minus infinity if there never was one.
 */
export function computeLease(
  policy: Policy,
  troubled: boolean,
  recoveredBy: number,
  now: number,
  { steadySince, endsAt, overloadedSince = null }: Prospect = NO_PROSPECT,
): Lease {
  const lease = computeHealthLease(policy, troubled, recoveredBy, now);
  if (lease.state !== planStates.NORMAL) return shortenLease(policy, lease, endsAt, now);

  const steady = countDoublings(Math.max(steadySince, recoveredBy), STEADY_STEP_MS, now);
  // The count starts one step early, so that the first doubling comes at once.
  const overload =
    overloadedSince === null
      ? NO_GROWTH
      : countDoublings(overloadedSince - OVERLOAD_STEP_MS, OVERLOAD_STEP_MS, now);
  return shortenLease(policy, growLease(policy, lease, steady, overload), endsAt, now);
}

/** The degraded TTL during trouble and the hold, then its growth back to `ttlSecs`. */
function computeHealthLease(
  policy: Policy,
  troubled: boolean,
  recoveredBy: number,
  now: number,
): Lease {
  const degradedSecs = degradedTtl(policy);
  if (troubled) return { ttlSecs: degradedSecs, state: planStates.DEGRADED, nextChangeAt: NEVER };

  const holdMs = Math.round(policy.ttlHoldSecs * 1000);
  const holdEndsAt = recoveredBy + holdMs;
  if (now < holdEndsAt) {
    return { ttlSecs: degradedSecs, state: planStates.RECOVERING, nextChangeAt: holdEndsAt };
  }

  const normal = { ttlSecs: policy.ttlSecs, state: planStates.NORMAL, nextChangeAt: NEVER };
  const stepMs = Math.ceil(holdMs / TTL_STEPS_PER_HOLD);
  if (stepMs === 0 || recoveredBy === Number.NEGATIVE_INFINITY) return normal;

  // The first doubling comes when the hold ends. With a hold of 60 s and a degraded TTL of 5: 10
  // then, 20 after 15 s, 40 after 30 s.
  const step = 1 + Math.floor((now - holdEndsAt) / stepMs);
  const ttlSecs = Math.max(1, degradedSecs) * 2 ** step;
  if (ttlSecs >= policy.ttlSecs) return normal;
  return { ttlSecs, state: planStates.RECOVERING, nextChangeAt: holdEndsAt + step * stepMs };
}

/** How often the TTL has doubled for one reason, and when it does so again. */
interface Growth {
  readonly steps: number;
  readonly nextAt: number;
}

const NO_GROWTH: Growth = { steps: 0, nextAt: NEVER };

/**
 * Counts the doublings since `since`. There are none without probes, since it is unknown how long
 * the endpoints have been up.
 */
function countDoublings(since: number, stepMs: number, now: number): Growth {
  if (since === Number.NEGATIVE_INFINITY) return NO_GROWTH;
  const steps = Math.max(0, Math.floor((now - since) / stepMs));
  return { steps, nextAt: since + (steps + 1) * stepMs };
}

/** Doubles the TTL by the larger of the two counts, up to `ttlMaxSecs`. */
function growLease(policy: Policy, lease: Lease, a: Growth, b: Growth): Lease {
  const { ttlSecs, ttlMaxSecs: maxSecs = ttlSecs } = policy;
  if (maxSecs <= ttlSecs || ttlSecs === 0) return lease;

  const grown = Math.min(maxSecs, ttlSecs * 2 ** Math.max(a.steps, b.steps));
  return {
    ...lease,
    ttlSecs: grown,
    nextChangeAt: grown === maxSecs ? NEVER : Math.min(a.nextAt, b.nextAt),
  };
}

/**
 * An answer should not outlive its endpoints, so the TTL is halved until it ends before `endsAt`.
 */
function shortenLease(policy: Policy, lease: Lease, endsAt: number, now: number): Lease {
  if (endsAt === NEVER) return lease;

  const minSecs = Math.min(lease.ttlSecs, leastTtl(policy));
  let { ttlSecs } = lease;
  while (ttlSecs > minSecs && now + ttlSecs * 1000 > endsAt) {
    ttlSecs = Math.max(minSecs, Math.floor(ttlSecs / 2));
  }

  // The first moment at which an answer with this TTL would outlive `endsAt`.
  const shorterAt = ttlSecs > minSecs ? Math.floor(endsAt - ttlSecs * 1000) + 1 : NEVER;
  return { ...lease, ttlSecs, nextChangeAt: Math.min(lease.nextChangeAt, shorterAt) };
}

const leastTtl = (policy: Policy): number => policy.ttlMinSecs ?? degradedTtl(policy);

export function degradedTtl(policy: Policy): number {
  return Math.min(policy.ttlDegradedSecs, policy.ttlSecs);
}
