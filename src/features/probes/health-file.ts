// SPDX-License-Identifier: Apache-2.0
/**
 * Reads and writes `health.json` in the state folder. It records which probe targets are down or
 * have just recovered, so that a restart does not send all clients back to them at once
 * (src/steering/planning/earlier.ts).
 *
 * An unreadable file does not prevent a start. Clients then return to endpoints at once.
 */

import { defineStateFile, parseRows, type ReadStatus } from "../../state/files/state-file.ts";
import type { PlaceStatuses } from "../../steering/health/speakers.ts";
import type { EarlierTarget } from "../../steering/planning/earlier.ts";
import { START_MS } from "../../steering/planning/starts.ts";

export const HEALTH_FILE_NAME = "health.json";
const VERSION = 1;
/** Enough for all targets of the largest configuration. */
const SIZE_MAX = 64 * 1024 * 1024;

const file = defineStateFile(HEALTH_FILE_NAME, {
  sizeMax: SIZE_MAX,
  indent: 1,
  parse: (document) => parseRows(document, "targets", parseRow),
});

/**
 * Adding `offsetMs` converts the times of the rows to UNIX time. Throws errors of the file system.
 */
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

/**
 * Times are converted by subtracting `offsetMs`. No recovery lies after `now`, even if the system
 * clock was set back.
 */
export function readHealth(stateFolder: string, offsetMs: number, now: number): HealthRead {
  const { value, ...status } = file.read(stateFolder);
  let isAhead = false;
  const convertAndCap = (unixMs: number, latest: number): number => {
    isAhead ||= unixMs - offsetMs > latest;
    return Math.min(unixMs - offsetMs, latest);
  };

  const targets = (value ?? []).map(({ recoveredAt, startEndsAt, ...row }) => ({
    ...row,
    recoveredAt: recoveredAt === null ? null : convertAndCap(recoveredAt, now),
    ...(startEndsAt !== undefined && { startEndsAt: convertAndCap(startEndsAt, now + START_MS) }),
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
  return Object.values(value).every((place: { status?: unknown; servers?: unknown } | null) => {
    const isStatus = place?.status === "up" || place?.status === "down";
    return isStatus && Array.isArray(place.servers) && place.servers.every(isText);
  });
}

const isText = (value: unknown): boolean => typeof value === "string";
