// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the end of each challenge on the monotonic clock, so that setting the system clock changes
 * nothing. The row has the end by the clock of the cluster, which counts while the server is stopped.
 * It is converted once, when the row is first read, and is at most one duration away. So a challenge
 * of 30 minutes from a clock that was a year ahead ends 30 minutes after a start.
 */
import { type Challenge, challengeRowKey } from "../../state/store/challenge-rows.ts";

export interface Expiries {
  /** Call it with all challenges, by key, when some have changed. */
  follow(challenges: ReadonlyMap<string, Challenge>): void;
  isExpired(challenge: Challenge): boolean;
  /** The end of a challenge by the present clock of the cluster, in ISO 8601. */
  endOf(challenge: Challenge): string;
  /** The time of the cluster after this duration, in ISO 8601. */
  timeAfter(ms: number): string;
  /** Sets how far the clock of the cluster is ahead of this server's. */
  setClusterOffset(offsetMs: number): void;
}

/** Times are those of the monotonic clock. */
interface Expiry {
  readonly until: string;
  /** One duration after the row was read. */
  readonly latestAt: number;
  endsAt: number;
}

/** A smaller difference between the stored end and the real one is an error of measurement. */
const SHOWN_DIFFERENCE_MS_MIN = 2000;

export function createExpiries(now: () => number, unixNow: () => number): Expiries {
  let expiries = new Map<string, Expiry>();
  // Null until the cluster has reported its clock.
  let offsetMs: number | null = null;

  const readClusterTimeMs = (): number => unixNow() + (offsetMs ?? 0);
  const computeEnd = (until: string, latestAt: number): number =>
    Math.min(latestAt, now() + Date.parse(until) - readClusterTimeMs());

  // A row that is read again, or rewritten with the same `until`, keeps its end.
  const findExpiry = (challenge: Challenge): Expiry => {
    const { until, forMs = Number.POSITIVE_INFINITY } = challenge;
    const known = expiries.get(challengeRowKey(challenge));
    if (known?.until === until) return known;

    const latestAt = now() + forMs;
    return { until, latestAt, endsAt: computeEnd(until, latestAt) };
  };

  return {
    follow(challenges) {
      expiries = new Map(challenges.entries().map(([key, row]) => [key, findExpiry(row)]));
    },
    isExpired: (challenge) => findExpiry(challenge).endsAt <= now(),
    endOf(challenge) {
      const endMs = readClusterTimeMs() + findExpiry(challenge).endsAt - now();
      const hasMoved = Math.abs(endMs - Date.parse(challenge.until)) >= SHOWN_DIFFERENCE_MS_MIN;
      return hasMoved ? new Date(endMs).toISOString() : challenge.until;
    },
    timeAfter: (ms) => new Date(readClusterTimeMs() + ms).toISOString(),
    setClusterOffset(next) {
      // The first report corrects the rows that were read by this server's clock. A later one means that a
      // clock was set.
      const isFirst = offsetMs === null;
      offsetMs = next;
      if (!isFirst) return;
      for (const expiry of expiries.values())
        expiry.endsAt = computeEnd(expiry.until, expiry.latestAt);
    },
  };
}
