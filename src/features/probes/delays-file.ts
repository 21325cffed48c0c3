// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the state of endpoints in pools with delays over a restart: `delays.json` in the state
 * folder.
 *
 * Only endpoints that are out, waiting or failing have rows; the state of the others comes from the
 * first probes. An unreadable file does not prevent a start: its endpoints are then treated as new.
 */
import { join } from "node:path";
import { type Delay, delayPhases, delayWays, type EndpointDelays } from "../../health/delay.ts";
import { readRows } from "../../state/rows-file.ts";
import { writePieces } from "../../state/write-file.ts";

export const DELAYS_FILE_NAME = "delays.json";
const VERSION = 1;
/** All endpoints of the largest configuration, in both address families. */
const SIZE_MAX = 64 * 1024 * 1024;

type Delays = ReadonlyMap<string, EndpointDelays>;

/** The file for these; `offsetMs` leads from their clock to UNIX time. */
export function delaysText(delays: Delays, offsetMs: number): string {
  const rows = [...delays].flatMap(([endpoint, one]) =>
    delayWays.flatMap((way) => {
      const delay = one[way];
      if (delay === undefined || delay.phase === "serving") return [];
      const since = new Date(Math.round(delay.since + offsetMs)).toISOString();
      return [{ endpoint, way, phase: delay.phase, since }];
    }),
  );
  return `${JSON.stringify({ version: VERSION, endpoints: rows }, null, 1)}\n`;
}

/** Throws what the file system says. */
export function writeDelays(stateFolder: string, text: string): void {
  writePieces(join(stateFolder, DELAYS_FILE_NAME), [new TextEncoder().encode(text)]);
}

export interface DelaysRead {
  readonly delays: Delays;
  readonly problem: string | null;
  /** The file says something else, and is to be written again: else each start would meet the same. */
  readonly isOther: boolean;
}

/** `now` on the clock of the result. If the system clock was set back, nothing begins in the future. */
export function readDelays(stateFolder: string, offsetMs: number, now: number): DelaysRead {
  const file = join(stateFolder, DELAYS_FILE_NAME);
  const delays = new Map<string, EndpointDelays>();
  const rows = readRows(file, "endpoints", SIZE_MAX);
  if (rows === null) return { delays, problem: null, isOther: false };
  if (typeof rows === "string") return { delays, problem: rows, isOther: true };
  let bad = 0;
  let isAhead = false;
  for (const row of rows) {
    const { endpoint, way, phase, since } = (row ?? {}) as Record<string, unknown>;
    const at = typeof since === "string" ? Date.parse(since) - offsetMs : Number.NaN;
    const isKnown = delayWays.includes(way as "v4") && delayPhases.includes(phase as "out");
    if (typeof endpoint !== "string" || !isKnown || Number.isNaN(at)) {
      bad += 1;
      continue;
    }
    isAhead ||= at > now;
    const delay = { phase, since: Math.min(at, now), returnedAt: null } as Delay;
    delays.set(endpoint, { ...delays.get(endpoint), [way as string]: delay });
  }
  const problem = bad === 0 ? null : `${bad} of ${rows.length} rows are not valid`;
  return { delays, problem, isOther: bad > 0 || isAhead };
}
