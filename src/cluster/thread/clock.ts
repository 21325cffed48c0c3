// SPDX-License-Identifier: Apache-2.0
/**
 * The clock of the cluster, by which common forced states end. A server with a wrong clock converts
 * their times, so that ten minutes are ten minutes on every server.
 *
 * It is the clock of most servers; with an etcd that of etcd; and for a server that follows the cluster
 * the one in the tables that it gets.
 *
 * Invariants
 *   C1  Differences below CLOCK_TOLERANCE_MS count as none.
 *   C2  Times of others are kept relative to the monotonic clock. They stay right when the own clock is
 *       set, and while the others cannot be reached.
 */

import type { Log } from "../../runtime/telemetry/log.ts";
import type { RaftReport } from "../../runtime/threads/messages.ts";
import type { Peers } from "../raft/peers.ts";
import type { ClusterView } from "./status.ts";

/** Above the errors of measuring: etcd gives whole seconds. Milliseconds. */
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
  /** Reports the difference from the own clock if that has changed. */
  poll(): void;
}

export function createClusterClock(
  source: TimeSource,
  post: (report: RaftReport) => void,
  log: Log,
): ClusterClock {
  let offsetMs: number | null = null;
  return {
    now: () => Date.now() + (offsetMs ?? 0),
    poll() {
      const time = source();
      if (time === null) return;
      const measured = Math.round(time - Date.now());
      // C1. The measure may waver around the tolerance.
      if (offsetMs !== null && Math.abs(measured - offsetMs) < CLOCK_TOLERANCE_MS) return;
      const limit = offsetMs === null ? CLOCK_TOLERANCE_MS : CLOCK_TOLERANCE_MS / 2;
      offsetMs = Math.abs(measured) < limit ? 0 : measured;
      post({ kind: "cluster-clock", offsetMs });
      if (offsetMs === 0) return;
      const behindSecs = Math.round(offsetMs / 1000);
      log.warn({ behindSecs }, "the clock of this machine differs from that of the cluster");
    },
  };
}

/** Asks the other servers for their time, whenever the result is wanted and a question is due. */
export function createPeerTime(
  name: string,
  view: () => Pick<ClusterView, "servers">,
  peers: () => Pick<Peers, "ask" | "statuses"> | null,
): TimeSource {
  /** C2. */
  const offsets = new Map<string, number>();
  const askedAt = new Map<string, number>();
  const measure = async (other: string): Promise<void> => {
    const sentAt = performance.now();
    askedAt.set(other, sentAt);
    const time = await peers()!.ask(other, { kind: "time" });
    if (performance.now() - sentAt > PROMPT_MS) askedAt.delete(other);
    // Earlier versions do not know the question.
    else if (typeof time === "number") offsets.set(other, time - sentAt);
  };
  return () => {
    const now = performance.now();
    for (const other of peers()?.statuses.keys() ?? []) {
      if (now < (askedAt.get(other) ?? -Infinity) + ASK_MS) continue;
      measure(other).catch(() => askedAt.delete(other));
    }
    offsets.set(name, Date.now() - now);
    const names = view().servers.map((one) => one.name);
    const usual = usualClock(names.sort().map((one) => offsets.get(one) ?? null));
    return usual === null ? null : now + usual;
  };
}

/**
 * The clock that most servers have; of equally frequent ones the first. Null as long as the unknown ones
 * could make another one the usual one.
 */
export function usualClock(clocks: readonly (number | null)[]): number | null {
  const view = clocks.filter((one) => one !== null);
  const counts = view.map(
    (one) => view.filter((other) => Math.abs(one - other) < CLOCK_TOLERANCE_MS).length,
  );
  const most = Math.max(...counts);
  const isSure = view.length === clocks.length || 2 * most > clocks.length;
  return isSure ? (view[counts.indexOf(most)] ?? null) : null;
}

/** The clock of a server that follows a cluster. Gives the function that takes the time of each table. */
export function followClock(post: (report: RaftReport) => void, log: Log): (time: number) => void {
  const { take, now } = createTableTime();
  const clock = createClusterClock(now, post, log);
  return (time) => {
    take(time);
    clock.poll();
  };
}

/** Takes the times in tables. A table may have waited on its way, unless two arrive as they were sent. */
export function createTableTime(): { take(time: number): void; readonly now: TimeSource } {
  let last: { readonly time: number; readonly at: number } | null = null;
  let offsetMs: number | null = null;
  return {
    take(time) {
      const at = performance.now();
      if (last !== null && at - last.at < PROMPT_MS / 2) return;
      const delayMs = last === null ? Infinity : at - last.at - (time - last.time);
      if (Math.abs(delayMs) < PROMPT_MS / 4) offsetMs = time - at;
      last = { time, at };
    },
    now: () => (offsetMs === null ? null : performance.now() + offsetMs),
  };
}
