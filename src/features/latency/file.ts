// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps measured latencies over a restart: `latencies.json` in the state folder. It contains
 * regions and POPs, and no data about the clients that measured.
 */

import type { MeasuredLatency } from "../../control/latencies.ts";
import { clientSources } from "../../geo/latency.ts";
import { parseRows, type ReadStatus, stateFile } from "../../state/state-file.ts";

export const LATENCIES_FILE_NAME = "latencies.json";
const VERSION = 1;
const SIZE_MAX = 64 * 1024 * 1024;

const file = stateFile(LATENCIES_FILE_NAME, {
  sizeMax: SIZE_MAX,
  indent: 1,
  parse: (document) => parseRows(document, "latencies", parseRow),
});

/** `offsetMs` leads from their clock to UNIX time. Throws errors of the file system. */
export function writeLatencies(
  stateFolder: string,
  all: readonly MeasuredLatency[],
  offsetMs: number,
): void {
  const latencies = all.map(({ at, ...one }) => ({
    ...one,
    at: new Date(Math.round(at + offsetMs)).toISOString(),
  }));
  file.write(stateFolder, { version: VERSION, latencies });
}

/** If the system clock was set back, nothing was measured after `now`. */
export function readLatencies(
  stateFolder: string,
  offsetMs: number,
  now: number,
): ReadStatus & { readonly latencies: readonly MeasuredLatency[] } {
  const { value, ...status } = file.read(stateFolder);
  const latencies = (value ?? []).map((one) => ({ ...one, at: Math.min(one.at - offsetMs, now) }));
  return { latencies, ...status };
}

/** `at` is in UNIX time. */
function parseRow(row: Readonly<Record<string, unknown>>): MeasuredLatency | null {
  const { map, region, pop, ms } = row;
  const source = clientSources.find((one) => one === row["source"]);
  const at = typeof row["at"] === "string" ? Date.parse(row["at"]) : Number.NaN;
  if (typeof map !== "string" || typeof region !== "string" || typeof pop !== "string") return null;
  if (source === undefined || typeof ms !== "number" || !(ms > 0) || Number.isNaN(at)) return null;
  return { map, region, pop, source, ms, at };
}
