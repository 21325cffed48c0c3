// SPDX-License-Identifier: Apache-2.0
/**
 * Reads and writes `delays.json` in the state folder. Some pools delay failing over or back
 * (src/steering/health/delay.ts), and this file lets their endpoints keep their place in such a
 * delay over a restart.
 *
 * Only endpoints that are out, waiting or failing have rows; the state of the others comes from the
 * first probes. An unreadable file does not prevent a start: its endpoints are then treated as new.
 */

import { defineStateFile, parseRows, type ReadStatus } from "../../state/files/state-file.ts";
import {
  type Delay,
  delayPhases,
  delayWays,
  type EndpointDelays,
} from "../../steering/health/delay.ts";

export const DELAYS_FILE_NAME = "delays.json";
const VERSION = 1;
/** Enough for all endpoints of the largest configuration, in both address families. */
const SIZE_MAX = 64 * 1024 * 1024;

const file = defineStateFile(DELAYS_FILE_NAME, {
  sizeMax: SIZE_MAX,
  indent: 1,
  parse: (document) => parseRows(document, "endpoints", parseRow),
});

type Delays = ReadonlyMap<string, EndpointDelays>;

/** Builds the rows of the file. Adding `offsetMs` converts the times of the delays to UNIX time. */
export function buildDelayRows(delays: Delays, offsetMs: number): readonly object[] {
  return [...delays].flatMap(([endpoint, endpointDelays]) =>
    delayWays.flatMap((way) => {
      const delay = endpointDelays[way];
      if (delay === undefined || delay.phase === "serving") return [];
      const since = new Date(Math.round(delay.since + offsetMs)).toISOString();
      return [{ endpoint, way, phase: delay.phase, since }];
    }),
  );
}

/** Throws errors of the file system. */
export function writeDelays(stateFolder: string, delays: Delays, offsetMs: number): void {
  file.write(stateFolder, { version: VERSION, endpoints: buildDelayRows(delays, offsetMs) });
}

export interface DelaysRead extends ReadStatus {
  readonly delays: Delays;
  /** The file has times in the future. Unless it is rewritten, each start restarts these delays. */
  readonly isAhead: boolean;
}

/**
 * Times are converted by subtracting `offsetMs`. They are capped at `now`, since the system clock
 * may have been set back.
 */
export function readDelays(stateFolder: string, offsetMs: number, now: number): DelaysRead {
  const { value, ...status } = file.read(stateFolder);

  const delays = new Map<string, EndpointDelays>();
  let isAhead = false;
  for (const { endpoint, way, phase, unixMs } of value ?? []) {
    const at = unixMs - offsetMs;
    isAhead ||= at > now;
    const delay = { phase, since: Math.min(at, now), returnedAt: null } as Delay;
    delays.set(endpoint, { ...delays.get(endpoint), [way]: delay });
  }

  return { delays, isAhead, ...status };
}

function parseRow(row: Readonly<Record<string, unknown>>) {
  const { endpoint, since } = row;
  const way = delayWays.find((known) => known === row["way"]);
  const phase = delayPhases.find((known) => known === row["phase"]);
  const unixMs = typeof since === "string" ? Date.parse(since) : Number.NaN;
  if (typeof endpoint !== "string" || !way || !phase || Number.isNaN(unixMs)) return null;
  return { endpoint, way, phase, unixMs };
}
