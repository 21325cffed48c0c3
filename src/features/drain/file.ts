// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps forced states over a restart: `forced.json` in the state folder.
 *
 * The file is read row by row, whatever its version, and unknown keys are ignored. Later releases
 * may add keys, but never change the meaning of one.
 *
 * Invariants
 *   P1  When `writeForced` returns, the complete file is on the disk.
 *   P2  No file prevents a server from starting. Unreadable content is reported, and the file is
 *       renamed to `forced.json.damaged`. Its readable rows are in force.
 */
import { existsSync, renameSync } from "node:fs";
import { join } from "node:path";
import { reasonOf } from "../../base/reason.ts";
import { SERVER, subjectText } from "../../control/forced.ts";
import { FORCED_MAX, parseSubject, REASON_MAX } from "../../control/forced-order.ts";
import type { ForcedState } from "../../health/verdict.ts";
import { writePieces } from "../../state/write-file.ts";
import { readRegular } from "../../system/file.ts";

export const FORCED_FILE_NAME = "forced.json";
const VERSION = 1;
/** FORCED_MAX rows of the longest texts have 5 MB. */
const SIZE_MAX = 16 * 1024 * 1024;

/** Throws what the file system says. */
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
  const text = JSON.stringify({ version: VERSION, forced: rows }, null, 2);
  writePieces(join(stateFolder, FORCED_FILE_NAME), [new TextEncoder().encode(`${text}\n`)]);
}

/** The states that were kept, and what is wrong with the file; null if nothing is. */
export function readForced(stateFolder: string): {
  readonly states: readonly ForcedState[];
  readonly problem: string | null;
} {
  const file = join(stateFolder, FORCED_FILE_NAME);
  if (!existsSync(file)) return { states: [], problem: null };
  const octets = readRegular(file, SIZE_MAX);
  const { states, problem } =
    typeof octets === "string" ? { states: [], problem: octets } : parseForced(octets);
  if (problem === null) return { states, problem };
  try {
    renameSync(file, `${file}.damaged`);
    return { states, problem: `${problem}; the file was renamed to ${FORCED_FILE_NAME}.damaged` };
  } catch (error) {
    return { states, problem: `${problem}; the file could not be renamed: ${reasonOf(error)}` };
  }
}

/** For other threads than the one that keeps the file: a damaged one is left to that. */
export function peekForced(stateFolder: string): readonly ForcedState[] {
  const octets = readRegular(join(stateFolder, FORCED_FILE_NAME), SIZE_MAX);
  return typeof octets === "string" ? [] : parseForced(octets).states;
}

function parseForced(octets: Uint8Array): ReturnType<typeof readForced> {
  let rows: unknown;
  try {
    const document = JSON.parse(new TextDecoder("utf-8", { fatal: true }).decode(octets));
    if (!Number.isInteger(document?.version))
      return { states: [], problem: "the file has no version" };
    rows = document.forced;
  } catch {
    return { states: [], problem: "the file is not complete JSON" };
  }
  if (!Array.isArray(rows)) return { states: [], problem: "the file has no list of states" };
  const states = new Map<string, ForcedState>();
  let bad = 0;
  for (const row of rows) {
    const state = readRow(row);
    if (state === null || states.size === FORCED_MAX) bad += 1;
    else states.set(subjectText(state), state);
  }
  const problem = bad === 0 ? null : `${bad} of ${rows.length} states are not valid`;
  return { states: [...states.values()], problem };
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
