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

/**
 * Returns a function that gives the history of an endpoint from its id and current status.
 * `transitions` are all that are kept, oldest first. Times are UNIX times in milliseconds.
 */
export function createHistory(
  transitions: readonly Transition[],
  startedAtMs: number,
  nowMs: number,
): HistoryOf {
  const [first] = transitions;
  // If transitions were dropped, nothing is known about the time before the oldest remaining one.
  const isComplete = first === undefined || first.sequence === 1;
  const sinceMs = (isComplete ? Math.min(startedAtMs, first?.atMs ?? startedAtMs) : first.atMs) - 1;
  const window = { sinceMs, fromMs: sinceMs, toMs: nowMs + 1 };

  const stops = transitions.filter(
    ({ kind, from, to }) => kind === "server" && (from === "stopped" || to === "stopped"),
  );
  const byId = Map.groupBy(transitions, ({ kind, subject }) =>
    kind === "endpoint" ? subject : "",
  );

  return (id, status) =>
    listStatusStretches(status, byId.get(id) ?? [], window, stops)
      .slice(-STATES_MAX)
      .map(({ status, from }) => {
        const atMs = Math.round(sinceMs + from * (window.toMs - sinceMs));
        return { status, since: new Date(atMs).toISOString() };
      });
}
