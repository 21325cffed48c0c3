// SPDX-License-Identifier: Apache-2.0
/** The last states of endpoints, as far as the transitions that are kept tell them. */

import type { Transition } from "../../runtime/telemetry/transitions.ts";
import type { EndpointStatus } from "../../state/documents/documents.ts";
import { stretchesOf } from "./strip.ts";

/** An endpoint that flaps has thousands. */
const STATES_MAX = 40;

export type HistoryOf = (id: string, status: string) => NonNullable<EndpointStatus["history"]>;

/** `transitions`: all, oldest first. Times are UNIX times in milliseconds. */
export function createHistory(
  transitions: readonly Transition[],
  startedAtMs: number,
  nowMs: number,
): HistoryOf {
  const [first] = transitions;
  // Of the time before the oldest one that is kept nothing is known.
  const isAll = first === undefined || first.sequence === 1;
  const sinceMs = (isAll ? Math.min(startedAtMs, first?.atMs ?? startedAtMs) : first.atMs) - 1;
  const window = { sinceMs, fromMs: sinceMs, toMs: nowMs + 1 };
  const stops = transitions.filter(
    ({ kind, from, to }) => kind === "server" && (from === "stopped" || to === "stopped"),
  );
  const byId = Map.groupBy(transitions, ({ kind, subject }) =>
    kind === "endpoint" ? subject : "",
  );
  return (id, status) =>
    stretchesOf(status, byId.get(id) ?? [], window, stops)
      .slice(-STATES_MAX)
      .map(({ status, from }) => {
        const atMs = Math.round(sinceMs + from * (window.toMs - sinceMs));
        return { status, since: new Date(atMs).toISOString() };
      });
}
