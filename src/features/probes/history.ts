// SPDX-License-Identifier: Apache-2.0
/**
 * Reconstructs the recent status history of endpoints from the transitions that the server still
 * keeps.
 */

import type { Transition } from "../../runtime/telemetry/transitions.ts";
import type { EndpointStatus } from "../../state/documents/documents.ts";
import { listStatusStretches } from "./strip.ts";

/** The most states in one history. An endpoint that flaps has thousands. */
const STATES_MAX = 40;

export type HistoryOf = (id: string, status: string) => NonNullable<EndpointStatus["history"]>;

/** Notes since when this run of the server has each endpoint. */
export function createFirstSeen() {
  const times = new Map<string, number>();
  let noted: ReadonlyMap<string, unknown> | undefined;
  return {
    times,
    /** `endpoints` has the present ones, by id. */
    note(endpoints: ReadonlyMap<string, unknown>, nowMs: number): void {
      if (endpoints === noted) return;
      noted = endpoints;
      for (const id of times.keys()) if (!endpoints.has(id)) times.delete(id);
      for (const id of endpoints.keys()) if (!times.has(id)) times.set(id, nowMs);
    },
  };
}

/**
 * Returns a function that gives the history of an endpoint from its id and current status. It begins
 * with the first sign that the endpoint existed: a transition of its own, or its time in `firstSeen`.
 * `transitions` are all that are kept, oldest first. Times are UNIX times in milliseconds.
 */
export function createHistory(
  transitions: readonly Transition[],
  firstSeen: ReadonlyMap<string, number>,
  nowMs: number,
): HistoryOf {
  const [first] = transitions;
  // If transitions were dropped, nothing is known about the time before the oldest remaining one.
  const knownFromMs = first === undefined || first.sequence === 1 ? 0 : first.atMs;

  const stops = transitions.filter(
    ({ kind, from, to }) => kind === "server" && (from === "stopped" || to === "stopped"),
  );
  const byId = Map.groupBy(transitions, ({ kind, subject }) =>
    kind === "endpoint" ? subject : "",
  );

  return (id, status) => {
    const own = byId.get(id) ?? [];
    const existsFromMs = Math.min(firstSeen.get(id) ?? nowMs, own[0]?.atMs ?? nowMs);
    const sinceMs = Math.max(existsFromMs, knownFromMs) - 1;
    const window = { sinceMs, fromMs: sinceMs, toMs: nowMs + 1 };

    return listStatusStretches(status, own, window, stops)
      .slice(-STATES_MAX)
      .map(({ status, from }) => {
        const atMs = Math.round(sinceMs + from * (window.toMs - sinceMs));
        return { status, since: new Date(atMs).toISOString() };
      });
  };
}
