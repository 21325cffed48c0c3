// SPDX-License-Identifier: Apache-2.0
/**
 * Computes from the timers of the SOA when the next round of a secondary zone begins, and when the
 * zone expires. secondary.ts has the invariants (B1, B2).
 */
import { computeBackoff } from "../../base/common/backoff.ts";
import type { Moment, Secondary, SecsLeft, SoaTimes } from "./secondary-state.ts";

/**
 * Bounds for the timers of a SOA. RFC 1912 §2.2 would not go lower; BIND and Knot bound them in the
 * same way.
 */
const REFRESH_SECS_MIN = 2;
const REFRESH_SECS_MAX = 2_419_200;
const RETRY_SECS_MIN = 1;
const RETRY_SECS_MAX = 1_209_600;

/** Without data, the first retries come quickly: a new server's primary may not know it yet. */
const EMPTY_RETRY_MS = { min: 2000, max: 600_000 } as const;

/**
 * Moves the next round to a random earlier time, so that zones that started together are not
 * refreshed together.
 */
export function spreadRefresh(state: Secondary, { now, chance }: Moment): Secondary {
  const earliest = Math.min(state.nextAt, now + REFRESH_SECS_MIN * 1000);
  return { ...state, nextAt: earliest + Math.round((state.nextAt - earliest) * chance) };
}

/**
 * When a zone expires that a server confirmed at `now`. As in BIND, the expire time is at least
 * refresh plus retry: a shorter one would take the zone down between two checks.
 *
 * `left` is the time until the server's own copy expires. If that is shorter than the SOA's expire
 * time, it counts instead (RFC 7314 §4). But it does not shorten `currentExpiry`, which an
 * unchanged zone already has, since another server may have reported more.
 */
export function computeZoneExpiry(
  now: number,
  times: SoaTimes,
  left: SecsLeft,
  currentExpiry: number | null,
): number {
  const fullExpiry = now + Math.max(times.expireSecs * 1000, refreshMs(times) + retryMs(times));
  if (left === null || left >= times.expireSecs) return fullExpiry;
  return Math.min(fullExpiry, Math.max(now + left * 1000, currentExpiry ?? 0));
}

/**
 * The next round after a confirmation: after `refresh`, or earlier if the zone would expire before
 * that (B1, B2).
 */
export function refreshAt({ times, expiresAt }: Secondary, moment: Moment): number {
  if (times === null || expiresAt === null)
    return timeAfterJittered(REFRESH_SECS_MIN * 1000, moment);
  const leftMs = expiresAt - moment.now;
  if (leftMs >= refreshMs(times) + RETRY_SECS_MIN * 1000)
    return timeAfterJittered(refreshMs(times), moment);
  // The zone would expire first, so the round comes after half of the time that is left.
  return timeAfterJittered(Math.max(leftMs / 2, RETRY_SECS_MIN * 1000), moment);
}

/**
 * The next round after a failure: after `retry`. Without data there is no SOA, so the wait doubles
 * with each round.
 */
export function retryAt({ times, rounds }: Secondary, moment: Moment): number {
  if (times !== null) return timeAfterJittered(retryMs(times), moment);
  return timeAfterJittered(computeBackoff(rounds, EMPTY_RETRY_MS), moment);
}

/** Up to a tenth earlier, so that zones with equal times drift apart. */
function timeAfterJittered(ms: number, { now, chance }: Moment): number {
  return now + Math.round(ms * (1 - chance / 10));
}

function refreshMs({ refreshSecs }: SoaTimes): number {
  return Math.min(Math.max(refreshSecs, REFRESH_SECS_MIN), REFRESH_SECS_MAX) * 1000;
}

function retryMs({ retrySecs }: SoaTimes): number {
  return Math.min(Math.max(retrySecs, RETRY_SECS_MIN), RETRY_SECS_MAX) * 1000;
}
