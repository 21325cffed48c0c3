// SPDX-License-Identifier: Apache-2.0
/**
 * Computes the TTL of answers.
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
  /** What the host names in the answers allow; not given: there are none. */
  readonly ttlLimitSecs?: number;
  /** One of planStates. */
  readonly state: number;
  /** Infinity: forever. */
  readonly nextChangeAt: number;
}

const NEVER = Number.POSITIVE_INFINITY;

/** What else the TTL follows from. Times as in strength.ts. */
export interface Prospect {
  /** Since when everything that serves is up; minus infinity: it is not probed. */
  readonly steadySince: number;
  /** When the first of it will be out of service by its schedule; infinity: never. */
  readonly endsAt: number;
  /** Since when the server gets too many queries; null: it does not. */
  readonly overloadedSince?: number | null;
}

const NO_PROSPECT: Prospect = { steadySince: Number.NEGATIVE_INFINITY, endsAt: NEVER };

/** The groups that a plan depends on. */
interface Concerned {
  /** They serve, or would if they could: any trouble of them counts. */
  readonly considered: readonly number[];
  /** They serve: their planned end counts. */
  readonly entries: readonly { readonly group: number }[];
  readonly trials?: Concerned["entries"];
}

/**
 * The lease of a plan: of several policies the shortest, so that clients notice when the better one is back.
 * `nextChangeAt` is also when a group of it changes by itself.
 */
export function leaseOfPlan(
  policies: readonly Policy[],
  { considered, entries, trials }: Concerned,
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
    leaseOf(policy, troubled, recoveredBy, Math.floor(now), prospect),
  );
  const ttlLimitSecs = Math.max(hostTtlSecs, Math.min(...policies.map(leastTtl)));
  return {
    ttlSecs: Math.min(...leases.map(({ ttlSecs }) => ttlSecs), ttlLimitSecs),
    ...(Number.isFinite(ttlLimitSecs) && { ttlLimitSecs }),
    // They differ only while one policy holds its degraded TTL for longer, and RECOVERING is the greater.
    state: Math.max(...leases.map(({ state }) => state)),
    nextChangeAt: Math.min(nextStepAt, ...leases.map(({ nextChangeAt }) => nextChangeAt)),
  };
}

/** `recoveredBy`: when the last slow start ends or ended; minus infinity if there never was one. */
export function leaseOf(
  policy: Policy,
  troubled: boolean,
  recoveredBy: number,
  now: number,
  { steadySince, endsAt, overloadedSince = null }: Prospect = NO_PROSPECT,
): Lease {
  const lease = leaseByHealth(policy, troubled, recoveredBy, now);
  if (lease.state !== planStates.NORMAL) return shortenLease(policy, lease, endsAt, now);
  const steady = growth(Math.max(steadySince, recoveredBy), STEADY_STEP_MS, now);
  const overload =
    overloadedSince === null
      ? NO_GROWTH
      : growth(overloadedSince - OVERLOAD_STEP_MS, OVERLOAD_STEP_MS, now);
  return shortenLease(policy, growLease(policy, lease, steady, overload), endsAt, now);
}

function leaseByHealth(policy: Policy, troubled: boolean, recoveredBy: number, now: number): Lease {
  const low = degradedTtl(policy);
  if (troubled) return { ttlSecs: low, state: planStates.DEGRADED, nextChangeAt: NEVER };
  const holdMs = Math.round(policy.ttlHoldSecs * 1000);
  const holdEndsAt = recoveredBy + holdMs;
  if (now < holdEndsAt) {
    return { ttlSecs: low, state: planStates.RECOVERING, nextChangeAt: holdEndsAt };
  }
  const normal = { ttlSecs: policy.ttlSecs, state: planStates.NORMAL, nextChangeAt: NEVER };
  const stepMs = Math.ceil(holdMs / TTL_STEPS_PER_HOLD);
  if (stepMs === 0 || recoveredBy === Number.NEGATIVE_INFINITY) return normal;
  const step = 1 + Math.floor((now - holdEndsAt) / stepMs);
  const ttlSecs = Math.max(1, low) * 2 ** step;
  if (ttlSecs >= policy.ttlSecs) return normal;
  return { ttlSecs, state: planStates.RECOVERING, nextChangeAt: holdEndsAt + step * stepMs };
}

/** How often the TTL has doubled for one reason, and when it does so again. */
interface Growth {
  readonly steps: number;
  readonly nextAt: number;
}

const NO_GROWTH: Growth = { steps: 0, nextAt: NEVER };

/** Where nobody probes, nobody knows since when all is well. */
function growth(since: number, stepMs: number, now: number): Growth {
  if (since === Number.NEGATIVE_INFINITY) return NO_GROWTH;
  const steps = Math.max(0, Math.floor((now - since) / stepMs));
  return { steps, nextAt: since + (steps + 1) * stepMs };
}

/** Up to `ttlMaxSecs`, by the stronger reason. */
function growLease(policy: Policy, lease: Lease, a: Growth, b: Growth): Lease {
  const { ttlSecs, ttlMaxSecs: most = ttlSecs } = policy;
  if (most <= ttlSecs || ttlSecs === 0) return lease;
  const grown = Math.min(most, ttlSecs * 2 ** Math.max(a.steps, b.steps));
  return {
    ...lease,
    ttlSecs: grown,
    nextChangeAt: grown === most ? NEVER : Math.min(a.nextAt, b.nextAt),
  };
}

/** No answer should outlast what is in it: the TTL is halved until it ends before `endsAt`. */
function shortenLease(policy: Policy, lease: Lease, endsAt: number, now: number): Lease {
  if (endsAt === NEVER) return lease;
  const least = Math.min(lease.ttlSecs, leastTtl(policy));
  let { ttlSecs } = lease;
  while (ttlSecs > least && now + ttlSecs * 1000 > endsAt) {
    ttlSecs = Math.max(least, Math.floor(ttlSecs / 2));
  }
  const shorterAt = ttlSecs > least ? Math.floor(endsAt - ttlSecs * 1000) + 1 : NEVER;
  return { ...lease, ttlSecs, nextChangeAt: Math.min(lease.nextChangeAt, shorterAt) };
}

const leastTtl = (policy: Policy): number => policy.ttlMinSecs ?? degradedTtl(policy);

export function degradedTtl(policy: Policy): number {
  return Math.min(policy.ttlDegradedSecs, policy.ttlSecs);
}
