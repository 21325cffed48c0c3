// SPDX-License-Identifier: Apache-2.0
/**
 * Saves forced states, such as an operator's drains, across restarts: `forced.json` in the state
 * folder.
 *
 * The file is read row by row, whatever its version, and unknown keys are ignored.
 *
 * Invariants
 *   P1  When `writeForced` returns, the complete file is on the disk.
 *   P2  The valid rows of a damaged file are in force (src/state/files/state-file.ts).
 */

import type { ForcedState } from "../../steering/health/verdict.ts";
import { SERVER, subjectText } from "../../steering/planning/forced.ts";
import { FORCED_MAX, REASON_MAX } from "../../steering/planning/forced-order.ts";
import { parseSubject } from "../../steering/planning/forced-subjects.ts";
import { defineStateFile, type Parsed, parseRows, type ReadStatus } from "./state-file.ts";

export const FORCED_FILE_NAME = "forced.json";
const VERSION = 1;
/** FORCED_MAX rows of the longest texts have 5 MB. */
const SIZE_MAX = 16 * 1024 * 1024;

const file = defineStateFile(FORCED_FILE_NAME, {
  sizeMax: SIZE_MAX,
  indent: 2,
  parse: parseForced,
});

/** Replaces the file with these states. Throws errors of the file system. */
export function writeForced(stateFolder: string, states: readonly ForcedState[]): void {
  const rows = states.map((forced) => ({
    subject: subjectText(forced),
    state: forced.state,
    author: forced.author,
    reason: forced.reason,
    since: timeText(forced.since),
    until: timeText(forced.until),
    ...(forced.leaving === undefined
      ? {}
      : { leavingSince: timeText(forced.leaving.from), leavingSecs: forced.leaving.ms / 1000 }),
    ...(forced.shared === true ? { shared: true } : {}),
  }));
  file.write(stateFolder, { version: VERSION, forced: rows });
}

export function readForced(
  stateFolder: string,
): ReadStatus & { readonly states: readonly ForcedState[] } {
  const { value, ...status } = file.read(stateFolder);
  return { states: value ?? [], ...status };
}

/**
 * Reads the states without logging damage or setting the file aside, for threads that do not own
 * it.
 */
export function peekForced(stateFolder: string): readonly ForcedState[] {
  return file.peek(stateFolder) ?? [];
}

function parseForced(document: unknown): Parsed<readonly ForcedState[]> {
  if (!Number.isInteger((document as { version?: unknown } | null)?.version)) {
    return { value: null, problem: "the file has no version" };
  }

  // If several rows have the same subject, the last one wins.
  const states = new Map<string, ForcedState>();
  const addRow = (row: unknown): ForcedState | null => {
    const state = states.size === FORCED_MAX ? null : readRow(row);
    if (state !== null) states.set(subjectText(state), state);
    return state;
  };
  return { ...parseRows(document, "forced", addRow, "states"), value: [...states.values()] };
}

/** Parses a row, or returns null. Only `subject` and `state` are required. */
function readRow(row: unknown): ForcedState | null {
  const { subject, state, author, reason, since, until } = (row ?? {}) as Record<string, unknown>;
  const target = subject === SERVER.id ? SERVER : parseSubject(String(subject ?? ""));
  if (target === null || target.scope === null) return null;
  if (state !== "draining" && state !== "down" && state !== "up") return null;

  const times = [since ?? null, until ?? null].map(readTime);
  if (times.includes(Number.NaN)) return null;

  return {
    scope: target.scope,
    id: target.id,
    state,
    source: "verb",
    author: readText(author),
    reason: readText(reason),
    since: times[0]!,
    until: times[1]!,
    ...readLeaving(row as Record<string, unknown>),
    ...((row as Record<string, unknown>)["shared"] === true ? { shared: true } : {}),
  };
}

/**
 * Reads the progress of a gradual drain. If that is absent or invalid, the drain counts as
 * complete.
 */
function readLeaving({ leavingSince, leavingSecs }: Record<string, unknown>) {
  const from = readTime(leavingSince ?? null);
  if (from === null || Number.isNaN(from) || typeof leavingSecs !== "number") return {};
  return leavingSecs > 0 ? { leaving: { from, ms: leavingSecs * 1000 } } : {};
}

function timeText(time: number | null): string | null {
  return time === null ? null : new Date(time).toISOString();
}

function readText(text: unknown): string {
  return typeof text === "string" ? text.slice(0, REASON_MAX) : "";
}

/** Returns UNIX time in milliseconds, or NaN for an invalid time. */
function readTime(time: unknown): number | null {
  if (time === null) return null;
  return typeof time === "string" && /^\d{4}-/.test(time) ? Date.parse(time) : Number.NaN;
}
