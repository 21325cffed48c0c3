// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps what is remembered of targets over a restart: `health.json` in the state folder
 * (src/control/earlier.ts).
 *
 * A file that cannot be read does not prevent a start: then clients return to endpoints at once.
 */
import type { EarlierTarget } from "../../control/earlier.ts";
import type { PlaceStatuses } from "../../health/speakers.ts";
import { parseRows, type ReadStatus, stateFile } from "../../state/state-file.ts";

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
  const targets = rows.map(({ recoveredAt, ...row }) => ({
    ...row,
    recoveredAt:
      recoveredAt === null ? null : new Date(Math.round(recoveredAt + offsetMs)).toISOString(),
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
  const targets = (value ?? []).map((row) => {
    if (row.recoveredAt === null) return row;
    const at = row.recoveredAt - offsetMs;
    isAhead ||= at > now;
    return { ...row, recoveredAt: Math.min(at, now) };
  });
  return { targets, isAhead, ...status };
}

/** `recoveredAt` is in UNIX time. */
function parseRow(row: Readonly<Record<string, unknown>>): EarlierTarget | null {
  const { target, down, places } = row;
  const recoveredAt =
    typeof row["recoveredAt"] === "string" ? Date.parse(row["recoveredAt"]) : null;
  if (typeof target !== "string" || typeof down !== "boolean") return null;
  if (Number.isNaN(recoveredAt) || !isPlaces(places)) return null;
  return { target, down, recoveredAt, ...(places && { places }) };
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
