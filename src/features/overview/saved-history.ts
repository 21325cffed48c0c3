// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the history of the console over a restart. It is read at the start, and written every
 * minute and at the end (src/features/overview/file.ts). The stop and the new start of the server are
 * themselves entries in the history.
 */

import type { SavedBreakdowns } from "../../runtime/telemetry/history.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import type { Transition, TransitionInput } from "../../runtime/telemetry/transitions.ts";
import type {
  HistoryPoints,
  HistorySpan,
  TransitionDocument,
} from "../../state/documents/documents.ts";
import { logReadProblem, type StateLog } from "../../state/files/state-file.ts";
import { scheduleWrites } from "../../state/files/write-schedule.ts";
import { RECENT_FILE_NAME, readRecent, writeRecent } from "./file.ts";
import { readTraffic, TRAFFIC_FILE_NAME, writeTraffic } from "./traffic-file.ts";

const WRITE_MS = 60_000;
const BREAKDOWNS_WRITE_MS = 300_000;

interface HistoryOwner {
  readonly node: { readonly stateFolder: string; readonly name: string };
  readonly startedAtMs: number;
}

export interface EarlierHistory {
  /** The query rates. Null if no history was saved. */
  readonly points: HistoryPoints | null;
  /** The changes of state that the console lists, oldest first. */
  readonly transitions: readonly Transition[];
  /**
   * The entry for this start, to be recorded first. Null if no history was saved, or if only the
   * control thread restarted.
   */
  readonly start: TransitionInput | null;
}

/**
 * Reads the history of an earlier run, and adds an entry for its stop. `startedAtMs` is the start
 * of the process: if the file is newer, only the control thread was restarted.
 */
export function readHistory(
  { node: { stateFolder, name }, startedAtMs }: HistoryOwner,
  log: Pick<Log, "warn">,
): EarlierHistory {
  const { recent, ...status } = readRecent(stateFolder);
  logReadProblem(asWarnings(log), RECENT_FILE_NAME, status);
  if (recent === null) return { points: null, transitions: [], start: null };

  const { points, savedAtMs } = recent;
  // Kinds that a later version wrote are kept as they are.
  const transitions = recent.transitions as readonly Transition[];
  if (savedAtMs >= startedAtMs) return { points, transitions, start: null };

  const serverFields = { kind: "server", subject: name, reason: "" } as const;
  const sequence = (transitions.at(-1)?.sequence ?? 0) + 1;
  const stopTime = { sequence, at: new Date(savedAtMs).toISOString(), atMs: savedAtMs };
  const stopped: Transition = { ...serverFields, ...stopTime, from: "running", to: "stopped" };
  return {
    points,
    transitions: [...transitions, stopped],
    start: { ...serverFields, atMs: startedAtMs, from: "stopped", to: "running" },
  };
}

export const collectHistoryPoints = (
  history: (span: HistorySpan) => HistoryPoints["hour"],
): HistoryPoints => ({
  hour: history("hour"),
  day: history("day"),
  week: history("week"),
});

export interface SavedHistory {
  tick(): void;
  /** Writes the file a last time, at shutdown. */
  close(): Promise<void>;
}

export interface SavedHistoryOptions {
  readonly stateFolder: string;
  readonly points: () => HistoryPoints;
  readonly transitions: () => readonly TransitionDocument[];
  readonly log: Pick<Log, "warn">;
}

export function createSavedHistory(options: SavedHistoryOptions): SavedHistory {
  const { stateFolder, points, transitions, log } = options;
  return scheduleWrites({
    name: RECENT_FILE_NAME,
    log: asWarnings(log),
    now: () => performance.now(),
    intervalMs: () => WRITE_MS,
    delaysFirst: true,
    write: () =>
      writeRecent(stateFolder, {
        savedAtMs: Date.now(),
        points: points(),
        transitions: transitions(),
      }),
  });
}

export function readBreakdowns(
  stateFolder: string,
  log: Pick<Log, "warn">,
): SavedBreakdowns | null {
  const { value, ...status } = readTraffic(stateFolder);
  logReadProblem(asWarnings(log), TRAFFIC_FILE_NAME, status);
  return value;
}

export interface SavedBreakdownsOptions extends Pick<SavedHistoryOptions, "stateFolder" | "log"> {
  readonly breakdowns: () => SavedBreakdowns;
  /** Whether the breakdowns may have changed since a UNIX time in milliseconds. */
  readonly hasTrafficSince: (atMs: number) => boolean;
}

export function createSavedBreakdowns(options: SavedBreakdownsOptions): SavedHistory {
  const { stateFolder, breakdowns, hasTrafficSince, log } = options;
  let savedAtMs = Date.now();
  return scheduleWrites({
    name: TRAFFIC_FILE_NAME,
    log: asWarnings(log),
    now: () => performance.now(),
    intervalMs: () => BREAKDOWNS_WRITE_MS,
    delaysFirst: true,
    isNeeded: () => hasTrafficSince(savedAtMs),
    async write() {
      const atMs = Date.now();
      await writeTraffic(stateFolder, breakdowns());
      savedAtMs = atMs;
    },
  });
}

/** The history is for people only, so its loss is no error. */
function asWarnings(log: Pick<Log, "warn">): StateLog {
  return { error: (details, message) => log.warn(details, message) };
}
