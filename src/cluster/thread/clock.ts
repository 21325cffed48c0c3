// SPDX-License-Identifier: Apache-2.0
/**
 * Determines the clock of the cluster, by which shared forced states (such as drains) expire. A
 * server with a wrong clock converts their times, so that ten minutes are ten minutes on every
 * server.
 *
 * With Raft, it is the clock that most servers have. With etcd, it is the clock of etcd. A follower
 * takes it from the health tables that it receives.
 *
 * Invariants
 *   C1  Differences below CLOCK_TOLERANCE_MS are ignored.
 *   C2  The times of others are stored as offsets from the monotonic clock. They stay right when
 *       the local clock is set, and while the others cannot be reached.
 */

import type { Log } from "../../runtime/telemetry/log.ts";
import type { RaftReport } from "../../runtime/threads/cluster-messages.ts";
import type { Peers } from "../raft/peers.ts";
import type { ClusterView } from "./status.ts";

/** Larger than the errors of measurement; etcd reports only whole seconds. */
export const CLOCK_TOLERANCE_MS = 5000;
/** A slower message is too imprecise as a source of time. */
const PROMPT_MS = 1000;
/** How often each other server is asked. */
const ASK_MS = 10_000;

/** UNIX time in milliseconds; null if it is not known. */
export type TimeSource = () => number | null;

export interface ClusterClock {
  /** UNIX time in milliseconds. */
  now(): number;
  /** Reports the offset from the local clock to the main thread if it has changed. */
  poll(): void;
}

export function createClusterClock(
  source: TimeSource,
  post: (report: RaftReport) => void,
  log: Log,
): ClusterClock {
  // How far the cluster's clock is ahead of this one; null before the first measurement.
  let offsetMs: number | null = null;
  return {
    now: () => Date.now() + (offsetMs ?? 0),
    poll() {
      const time = source();
      if (time === null) return;

      const measured = Math.round(time - Date.now());
      if (offsetMs !== null && Math.abs(measured - offsetMs) < CLOCK_TOLERANCE_MS) return;

      // A small difference counts as none. After the first time the limit is lower, because a
      // measurement may waver around the tolerance.
      const limit = offsetMs === null ? CLOCK_TOLERANCE_MS : CLOCK_TOLERANCE_MS / 2;
      offsetMs = Math.abs(measured) < limit ? 0 : measured;
      post({ kind: "cluster-clock", offsetMs });

      if (offsetMs === 0) return;
      const behindSecs = Math.round(offsetMs / 1000);
      log.warn({ behindSecs }, "the clock of this machine differs from that of the cluster");
    },
  };
}

/**
 * Returns a source for the time that most servers have. Each call also asks the servers whose
 * measurement is due.
 */
export function createPeerTime(
  name: string,
  view: () => Pick<ClusterView, "servers">,
  peers: () => Pick<Peers, "ask" | "statuses"> | null,
): TimeSource {
  /** By server: the offset of its clock from the monotonic clock (C2). */
  const offsets = new Map<string, number>();
  const askedAt = new Map<string, number>();

  const measure = async (other: string): Promise<void> => {
    const sentAt = performance.now();
    askedAt.set(other, sentAt);
    const time = await peers()!.ask(other, { kind: "time" });
    // A slow reply is discarded, and that server is asked again at the next call.
    if (performance.now() - sentAt > PROMPT_MS) askedAt.delete(other);
    else offsets.set(other, (time as number) - sentAt);
  };

  return () => {
    const now = performance.now();
    for (const other of peers()?.statuses.keys() ?? []) {
      if (now < (askedAt.get(other) ?? -Infinity) + ASK_MS) continue;
      measure(other).catch(() => askedAt.delete(other));
    }

    offsets.set(name, Date.now() - now);
    const names = view().servers.map((server) => server.name);
    const majorityOffset = findMajorityClock(
      names.sort().map((server) => offsets.get(server) ?? null),
    );
    return majorityOffset === null ? null : now + majorityOffset;
  };
}

/**
 * Returns the clock that most servers have; in a tie, the first. Returns null while the unknown
 * ones (null) could change the result.
 */
export function findMajorityClock(clocks: readonly (number | null)[]): number | null {
  const known = clocks.filter((clock) => clock !== null);
  const counts = known.map(
    (clock) => known.filter((other) => Math.abs(clock - other) < CLOCK_TOLERANCE_MS).length,
  );

  const most = Math.max(...counts);
  const isSure = known.length === clocks.length || 2 * most > clocks.length;
  return isSure ? (known[counts.indexOf(most)] ?? null) : null;
}

/**
 * The cluster clock on a follower. Returns the function that takes the time of each health table.
 */
export function followClock(post: (report: RaftReport) => void, log: Log): (time: number) => void {
  const { take, now } = createTableTime();
  const clock = createClusterClock(now, post, log);
  return (time) => {
    take(time);
    clock.poll();
  };
}

/**
 * Derives the cluster's time from health tables. A table may have been delayed, so one is trusted
 * only if it arrives as long after the previous one as it was sent.
 */
export function createTableTime(): { take(time: number): void; readonly now: TimeSource } {
  let last: { readonly time: number; readonly at: number } | null = null;
  let offsetMs: number | null = null;
  return {
    take(time) {
      const receivedAt = performance.now();
      // Tables that arrive in a burst prove nothing.
      if (last !== null && receivedAt - last.at < PROMPT_MS / 2) return;

      // How much longer this table was on its way than the previous one.
      const delayMs = last === null ? Infinity : receivedAt - last.at - (time - last.time);
      if (Math.abs(delayMs) < PROMPT_MS / 4) offsetMs = time - receivedAt;
      last = { time, at: receivedAt };
    },
    now: () => (offsetMs === null ? null : performance.now() + offsetMs),
  };
}
