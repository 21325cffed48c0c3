// SPDX-License-Identifier: Apache-2.0
/**
 * Divides a window of time into stretches during which an endpoint had one status, from its current
 * status and its transitions.
 */
import type { TransitionDocument } from "../../state/documents/documents.ts";

/** UNIX times in milliseconds. */
export interface Window {
  readonly fromMs: number;
  readonly toMs: number;
  /** Nothing is known of earlier times. */
  readonly sinceMs: number;
}

export interface Stretch {
  readonly status: string;
  /** Begin and end as fractions of the window, 0 to 1. */
  readonly from: number;
  readonly to: number;
}

type StatusChange = Pick<TransitionDocument, "atMs" | "from" | "to">;

/**
 * Returns the stretches, the earliest first. `transitions` are those of the endpoint, and `stops`
 * those of the server, both oldest first. While the server was stopped, the status is unknown.
 */
export function listStatusStretches(
  status: string,
  transitions: readonly StatusChange[],
  { fromMs, toMs, sinceMs }: Window,
  stops: readonly StatusChange[] = [],
): readonly Stretch[] {
  const toFraction = (atMs: number): number =>
    Math.min(1, Math.max(0, (atMs - fromMs) / (toMs - fromMs)));

  // A stop or a start does not show the status while the server ran. That side is null, and is
  // taken from the adjacent change.
  const changes = [
    ...transitions.map(({ atMs, from, to }) => ({ atMs, before: from, after: to })),
    ...stops.map(({ atMs, to }) => {
      const isStop = to === "stopped";
      return { atMs, before: isStop ? null : UNKNOWN, after: isStop ? UNKNOWN : null };
    }),
  ]
    .filter(({ atMs }) => atMs > sinceMs)
    .sort((a, b) => a.atMs - b.atMs);

  let [begin, state]: [number, string | null] = [sinceMs, null];
  const stretches = changes.map(({ atMs, before, after }): Stretch => {
    const stretch = {
      status: state ?? before ?? status,
      from: toFraction(begin),
      to: toFraction(atMs),
    };
    [begin, state] = [atMs, after];
    return stretch;
  });
  return [...stretches, { status, from: toFraction(begin), to: 1 }].filter(
    ({ from, to }) => to > from,
  );
}

const UNKNOWN = "unknown";
