// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps forced states over a restart: `forced.json` in the state folder.
 *
 * The file is read row by row, whatever its version, and unknown keys are ignored. Later releases
 * may add keys, but never change the meaning of one.
 *
 * Invariants
 *   P1  When `writeForced` returns, the complete file is on the disk.
 *   P2  The valid rows of a damaged file are in force (src/state/files/state-file.ts).
 */

import type { ForcedState } from "../../steering/health/verdict.ts";
import { SERVER, subjectText } from "../../steering/planning/forced.ts";
import { FORCED_MAX, parseSubject, REASON_MAX } from "../../steering/planning/forced-order.ts";
import { type Parsed, parseRows, type ReadStatus, stateFile } from "./state-file.ts";

export const FORCED_FILE_NAME = "forced.json";
const VERSION = 1;
/** FORCED_MAX rows of the longest texts have 5 MB. */
const SIZE_MAX = 16 * 1024 * 1024;

const file = stateFile(FORCED_FILE_NAME, { sizeMax: SIZE_MAX, indent: 2, parse: parseForced });

/** Throws errors of the file system. */
export function writeForced(stateFolder: string, states: readonly ForcedState[]): void {
  const rows = states.map((one) => ({
    subject: subjectText(one),
    state: one.state,
    author: one.author,
    reason: one.reason,
    since: timeText(one.since),
    until: timeText(one.until),
    ...(one.leaving === undefined
      ? {}
      : { leavingSince: timeText(one.leaving.from), leavingSecs: one.leaving.ms / 1000 }),
    ...(one.shared === true ? { shared: true } : {}),
  }));
  file.write(stateFolder, { version: VERSION, forced: rows });
}

export function readForced(
  stateFolder: string,
): ReadStatus & { readonly states: readonly ForcedState[] } {
  const { value, ...status } = file.read(stateFolder);
  return { states: value ?? [], ...status };
}

/** For threads that do not own the file. */
export function peekForced(stateFolder: string): readonly ForcedState[] {
  return file.peek(stateFolder) ?? [];
}

function parseForced(document: unknown): Parsed<readonly ForcedState[]> {
  if (!Number.isInteger((document as { version?: unknown } | null)?.version)) {
    return { value: null, problem: "the file has no version" };
  }
  // Of several rows with one subject the last one counts.
  const states = new Map<string, ForcedState>();
  const addRow = (row: unknown): ForcedState | null => {
    const state = states.size === FORCED_MAX ? null : readRow(row);
    if (state !== null) states.set(subjectText(state), state);
    return state;
  };
  return { ...parseRows(document, "forced", addRow, "states"), value: [...states.values()] };
}

/** A row as any version may have written it: only subject and state are needed. */
function readRow(row: unknown): ForcedState | null {
  const { subject, state, author, reason, since, until } = (row ?? {}) as Record<string, unknown>;
  const found = subject === SERVER.id ? SERVER : parseSubject(String(subject ?? ""));
  if (found === null || found.scope === null) return null;
  if (state !== "draining" && state !== "down" && state !== "up") return null;
  const times = [since ?? null, until ?? null].map(readTime);
  if (times.includes(Number.NaN)) return null;
  return {
    scope: found.scope,
    id: found.id,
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

/** A file without it, or with nonsense, has a drain that is over. */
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

/** UNIX time in milliseconds; NaN if it is no time. */
function readTime(time: unknown): number | null {
  if (time === null) return null;
  return typeof time === "string" && /^\d{4}-/.test(time) ? Date.parse(time) : Number.NaN;
}
