// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps measured latencies over a restart: `latencies.json` in the state folder. It contains
 * regions and POPs, and no data about the clients that measured.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { defineStateFile, parseRows, type ReadStatus } from "../../state/files/state-file.ts";
import { clientSources } from "../../steering/geo/latency.ts";
import type { ComparedLatency } from "../../steering/learn/comparisons.ts";
import type { MeasuredLatency } from "../../steering/planning/latencies.ts";

export const LATENCIES_FILE_NAME = "latencies.json";
const VERSION = 1;
const SIZE_MAX = 64 * 1024 * 1024;

export interface SavedLatencies {
  readonly latencies: readonly MeasuredLatency[];
  /** The latencies that steering compares (src/steering/learn). */
  readonly compared: readonly ComparedLatency[];
  /** Ids of the orders to forget that were carried out (forget-orders.ts). */
  readonly forgotten: readonly string[];
}

const openList = (key: "latencies" | "compared") =>
  defineStateFile(LATENCIES_FILE_NAME, {
    sizeMax: SIZE_MAX,
    indent: 1,
    parse: (document) => parseRows(document, key, parseRow),
  });

const forgottenList = defineStateFile(LATENCIES_FILE_NAME, {
  sizeMax: SIZE_MAX,
  parse: (document) =>
    parseRows(document, "forgotten", ({ id }) => (typeof id === "string" ? id : null)),
});

/**
 * Adding `offsetMs` converts the times in `saved` to UNIX time. Throws errors of the file system.
 */
export function writeLatencies(stateFolder: string, saved: SavedLatencies, offsetMs: number): void {
  const formatTime = (at: number): string => new Date(Math.round(at + offsetMs)).toISOString();
  const formatRow = ({ at, win, ...row }: ComparedLatency) => ({
    ...row,
    at: formatTime(at),
    ...(win && { win: { ms: win.ms, at: formatTime(win.at) } }),
  });

  const [latencies, compared] = [saved.latencies.map(formatRow), saved.compared.map(formatRow)];
  const forgotten = saved.forgotten.map((id) => ({ id }));
  openList("latencies").write(stateFolder, { version: VERSION, latencies, compared, forgotten });
}

/**
 * Converts times by subtracting `offsetMs`. They are capped at `now`, since the system clock may
 * have been set back.
 */
export function readLatencies(
  stateFolder: string,
  offsetMs: number,
  now: number,
): ReadStatus & SavedLatencies {
  const convertTime = <T extends { readonly at: number }>(row: T): T => ({
    ...row,
    at: Math.min(row.at - offsetMs, now),
  });
  const convert = (rows: readonly ComparedLatency[] | null) =>
    (rows ?? [])
      .filter(({ map }) => !isHidden(map))
      .map((row) => ({ ...convertTime(row), ...(row.win && { win: convertTime(row.win) }) }));

  const { value, ...status } = openList("latencies").read(stateFolder);
  const compared = value && openList("compared").read(stateFolder).value;
  const forgotten = (value && forgottenList.read(stateFolder).value) ?? [];
  return { latencies: convert(value), compared: convert(compared), forgotten, ...status };
}

/** `at` is in UNIX time. */
function parseRow(row: Readonly<Record<string, unknown>>): ComparedLatency | null {
  const { map, region, pop, ms } = row;
  const source = clientSources.find((known) => known === row["source"]);
  const at = parseTime(row["at"]);
  if (typeof map !== "string" || typeof region !== "string" || typeof pop !== "string") return null;
  if (source === undefined || typeof ms !== "number" || !(ms > 0) || Number.isNaN(at)) return null;

  const saved = Object(row["win"]);
  const win = { ms: saved.ms, at: parseTime(saved.at) };
  const hasWin = Number.isFinite(win.ms) && !Number.isNaN(win.at);
  return { map, region, pop, source, ms, at, ...(hasWin && { win }) };
}

function parseTime(text: unknown): number {
  return typeof text === "string" ? Date.parse(text) : Number.NaN;
}
