// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps what is remembered of targets over a restart: `health.json` in the state folder
 * (src/steering/planning/earlier.ts).
 *
 * A file that cannot be read does not prevent a start: then clients return to endpoints at once.
 */

import { parseRows, type ReadStatus, stateFile } from "../../state/files/state-file.ts";
import type { PlaceStatuses } from "../../steering/health/speakers.ts";
import type { EarlierTarget } from "../../steering/planning/earlier.ts";
import { START_MS } from "../../steering/planning/starts.ts";

export const HEALTH_FILE_NAME = "health.json";
const VERSION = 1;
/** All targets of the largest configuration. */
const SIZE_MAX = 64 * 1024 * 1024;

const file = stateFile(HEALTH_FILE_NAME, {
  sizeMax: SIZE_MAX,
  indent: 1,
  parse: (document) => parseRows(document, "targets", parseRow),
});

/** `offsetMs` leads from the clock of the rows to UNIX time. Throws errors of the file system. */
export function writeHealth(
  stateFolder: string,
  rows: readonly EarlierTarget[],
  offsetMs: number,
): void {
  const timeText = (at: number): string => new Date(Math.round(at + offsetMs)).toISOString();
  const targets = rows.map(({ recoveredAt, startEndsAt, ...row }) => ({
    ...row,
    recoveredAt: recoveredAt === null ? null : timeText(recoveredAt),
    ...(startEndsAt !== undefined && { startEndsAt: timeText(startEndsAt) }),
  }));
  file.write(stateFolder, { version: VERSION, targets });
}

export interface HealthRead extends ReadStatus {
  readonly targets: readonly EarlierTarget[];
  /** The file has times in the future. Unless it is rewritten, each start restarts these recoveries. */
  readonly isAhead: boolean;
}

/** `now` on the clock of the result. If the system clock was set back, nothing recovers in the future. */
export function readHealth(stateFolder: string, offsetMs: number, now: number): HealthRead {
  const { value, ...status } = file.read(stateFolder);
  let isAhead = false;
  const atMost = (unixMs: number, latest: number): number => {
    isAhead ||= unixMs - offsetMs > latest;
    return Math.min(unixMs - offsetMs, latest);
  };
  const targets = (value ?? []).map(({ recoveredAt, startEndsAt, ...row }) => ({
    ...row,
    recoveredAt: recoveredAt === null ? null : atMost(recoveredAt, now),
    ...(startEndsAt !== undefined && { startEndsAt: atMost(startEndsAt, now + START_MS) }),
  }));
  return { targets, isAhead, ...status };
}

/** Times are in UNIX time. */
function parseRow(row: Readonly<Record<string, unknown>>): EarlierTarget | null {
  const { target, down, places, newcomers } = row;
  const recoveredAt =
    typeof row["recoveredAt"] === "string" ? Date.parse(row["recoveredAt"]) : null;
  if (typeof target !== "string" || typeof down !== "boolean") return null;
  if (Number.isNaN(recoveredAt) || !isPlaces(places)) return null;
  const startEndsAt = Date.parse(String(row["startEndsAt"]));
  const start = !Number.isNaN(startEndsAt) && { startEndsAt };
  const added = Array.isArray(newcomers) && { newcomers: newcomers.filter(isText) };
  return { target, down, recoveredAt, ...(places && { places }), ...start, ...added };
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
