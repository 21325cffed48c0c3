// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps measured latencies over a restart: `latencies.json` in the state folder. It contains
 * regions and POPs, and no data about the clients that measured.
 */

import { isHidden } from "../../base/alias-id.ts";
import { clientSources } from "../../geo/latency.ts";
import type { MeasuredLatency } from "../../planning/latencies.ts";
import { parseRows, type ReadStatus, stateFile } from "../../state-files/state-file.ts";

export const LATENCIES_FILE_NAME = "latencies.json";
const VERSION = 1;
const SIZE_MAX = 64 * 1024 * 1024;

export interface SavedLatencies {
  readonly latencies: readonly MeasuredLatency[];
  /** What steering compares (src/learn). Releases before 0.5.0 compared `latencies`, and ignore this list. */
  readonly compared: readonly MeasuredLatency[];
}

const openList = (key: keyof SavedLatencies) =>
  stateFile(LATENCIES_FILE_NAME, {
    sizeMax: SIZE_MAX,
    indent: 1,
    parse: (document) => parseRows(document, key in Object(document) ? key : "latencies", parseRow),
  });

/** `offsetMs` leads from their clock to UNIX time. Throws errors of the file system. */
export function writeLatencies(stateFolder: string, saved: SavedLatencies, offsetMs: number): void {
  const [latencies, compared] = [saved.latencies, saved.compared].map((list) =>
    list.map(({ at, ...row }) => ({
      ...row,
      at: new Date(Math.round(at + offsetMs)).toISOString(),
    })),
  );
  openList("latencies").write(stateFolder, { version: VERSION, latencies, compared });
}

/** If the system clock was set back, nothing was measured after `now`. */
export function readLatencies(
  stateFolder: string,
  offsetMs: number,
  now: number,
): ReadStatus & SavedLatencies {
  const convert = (rows: readonly MeasuredLatency[] | null) =>
    (rows ?? []).flatMap((row) =>
      isHidden(row.map) ? [] : { ...row, at: Math.min(row.at - offsetMs, now) },
    );

  const { value, ...status } = openList("latencies").read(stateFolder);
  const compared = value && openList("compared").read(stateFolder).value;
  return { latencies: convert(value), compared: convert(compared), ...status };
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
