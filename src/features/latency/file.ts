// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps measured latencies over a restart: `latencies.json` in the state folder. It contains
 * regions and POPs, and no data about the clients that measured.
 */
import { join } from "node:path";
import { clientSources } from "../../control/documents.ts";
import type { MeasuredLatency } from "../../control/latencies.ts";
import { readRows } from "../../state/rows-file.ts";
import { writePieces } from "../../state/write-file.ts";

export const LATENCIES_FILE_NAME = "latencies.json";
const VERSION = 1;
const SIZE_MAX = 64 * 1024 * 1024;

/** `offsetMs` leads from their clock to UNIX time. Throws what the file system says. */
export function writeLatencies(
  stateFolder: string,
  all: readonly MeasuredLatency[],
  offsetMs: number,
): void {
  const latencies = all.map(({ at, ...one }) => ({
    ...one,
    at: new Date(Math.round(at + offsetMs)).toISOString(),
  }));
  const text = `${JSON.stringify({ version: VERSION, latencies }, null, 1)}\n`;
  writePieces(join(stateFolder, LATENCIES_FILE_NAME), [new TextEncoder().encode(text)]);
}

/** Rows that are not valid are left out. */
export function readLatencies(
  stateFolder: string,
  offsetMs: number,
  now: number,
): { readonly latencies: readonly MeasuredLatency[]; readonly problem: string | null } {
  const file = join(stateFolder, LATENCIES_FILE_NAME);
  const rows = readRows(file, "latencies", SIZE_MAX);
  if (rows === null) return { latencies: [], problem: null };
  if (typeof rows === "string") return { latencies: [], problem: rows };
  const latencies = rows.flatMap((row: unknown): MeasuredLatency[] => {
    const { map, region, pop, source, ms, at } = (row ?? {}) as Record<string, unknown>;
    const known = clientSources.find((one) => one === source);
    const time = typeof at === "string" ? Date.parse(at) - offsetMs : Number.NaN;
    const isText = [map, region, pop].every((one) => typeof one === "string");
    if (!isText || known === undefined) return [];
    if (typeof ms !== "number" || !(ms > 0) || Number.isNaN(time)) return [];
    const pair = { map: String(map), region: String(region), pop: String(pop), source: known };
    return [{ ...pair, ms, at: Math.min(time, now) }];
  });
  const bad = rows.length - latencies.length;
  return { latencies, problem: bad === 0 ? null : `${bad} of ${rows.length} rows are not valid` };
}
