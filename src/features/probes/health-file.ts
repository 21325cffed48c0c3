// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps what is remembered of targets over a restart: `health.json` in the state folder
 * (src/control/earlier.ts).
 *
 * A file that cannot be read does not prevent a start: then clients return to endpoints at once.
 */
import { join } from "node:path";
import type { EarlierTarget } from "../../control/earlier.ts";
import type { PlaceStatuses } from "../../health/speakers.ts";
import { readRows } from "../../state/rows-file.ts";
import { writePieces } from "../../state/write-file.ts";

export const HEALTH_FILE_NAME = "health.json";
const VERSION = 1;
/** All targets of the largest configuration. */
const SIZE_MAX = 64 * 1024 * 1024;

/** `offsetMs` leads from the clock of the rows to UNIX time. Throws what the file system says. */
export function writeHealth(
  stateFolder: string,
  rows: readonly EarlierTarget[],
  offsetMs: number,
): void {
  const targets = rows.map(({ recoveredAt, ...row }) => ({
    ...row,
    recoveredAt:
      recoveredAt === null ? null : new Date(Math.round(recoveredAt + offsetMs)).toISOString(),
  }));
  const text = `${JSON.stringify({ version: VERSION, targets }, null, 1)}\n`;
  writePieces(join(stateFolder, HEALTH_FILE_NAME), [new TextEncoder().encode(text)]);
}

export interface HealthRead {
  readonly targets: readonly EarlierTarget[];
  readonly problem: string | null;
  /** The file says something else, and is to be written again: else each start would meet the same. */
  readonly isOther: boolean;
}

/** `now` on the clock of the result. If the system clock was set back, nothing recovers in the future. */
export function readHealth(stateFolder: string, offsetMs: number, now: number): HealthRead {
  const file = join(stateFolder, HEALTH_FILE_NAME);
  const rows = readRows(file, "targets", SIZE_MAX);
  if (rows === null) return { targets: [], problem: null, isOther: false };
  if (typeof rows === "string") return { targets: [], problem: rows, isOther: true };
  let isAhead = false;
  const targets = rows.flatMap((row): readonly EarlierTarget[] => {
    const { target, down, recoveredAt, places } = (row ?? {}) as Record<string, unknown>;
    const at = typeof recoveredAt === "string" ? Date.parse(recoveredAt) - offsetMs : null;
    const isKnown = typeof target === "string" && typeof down === "boolean" && !Number.isNaN(at);
    if (!isKnown || !isPlaces(places)) return [];
    isAhead ||= at !== null && at > now;
    const found = { target, down, recoveredAt: at === null ? null : Math.min(at, now) };
    return [{ ...found, ...(places && { places }) }];
  });
  const bad = rows.length - targets.length;
  const problem = bad === 0 ? null : `${bad} of ${rows.length} rows are not valid`;
  return { targets, problem, isOther: bad > 0 || isAhead };
}

function isPlaces(value: unknown): value is PlaceStatuses | undefined {
  if (value === undefined) return true;
  if (typeof value !== "object" || value === null) return false;
  return Object.values(value).every((one: { status?: unknown; servers?: unknown } | null) => {
    const isStatus = one?.status === "up" || one?.status === "down";
    return isStatus && Array.isArray(one.servers) && one.servers.every(isText);
  });
}

const isText = (value: unknown): boolean => typeof value === "string";
