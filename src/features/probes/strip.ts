// SPDX-License-Identifier: Apache-2.0
/** Derives the past states of an endpoint from its present state and its transitions. */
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
  /** Parts of the window, 0 to 1. */
  readonly from: number;
  readonly to: number;
}

type Turn = Pick<TransitionDocument, "atMs" | "from" | "to">;

/**
 * The earliest first. `transitions` are those of the endpoint, and `stops` those of the server, both oldest
 * first: while it was stopped, nothing is known.
 */
export function stretchesOf(
  status: string,
  transitions: readonly Turn[],
  { fromMs, toMs, sinceMs }: Window,
  stops: readonly Turn[] = [],
): readonly Stretch[] {
  const partOf = (atMs: number): number =>
    Math.min(1, Math.max(0, (atMs - fromMs) / (toMs - fromMs)));
  // Null: what the neighbour says.
  const turns = [
    ...transitions.map(({ atMs, from, to }) => ({ atMs, before: from, after: to })),
    ...stops.map(({ atMs, to }) => {
      const isStop = to === "stopped";
      return { atMs, before: isStop ? null : UNKNOWN, after: isStop ? UNKNOWN : null };
    }),
  ]
    .filter(({ atMs }) => atMs > sinceMs)
    .sort((a, b) => a.atMs - b.atMs);
  let [begin, state]: [number, string | null] = [sinceMs, null];
  const stretches = turns.map(({ atMs, before, after }): Stretch => {
    const own = { status: state ?? before ?? status, from: partOf(begin), to: partOf(atMs) };
    [begin, state] = [atMs, after];
    return own;
  });
  return [...stretches, { status, from: partOf(begin), to: 1 }].filter(({ from, to }) => to > from);
}

const UNKNOWN = "unknown";
