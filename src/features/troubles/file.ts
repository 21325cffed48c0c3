// SPDX-License-Identifier: Apache-2.0
/**
 * Saves when each current trouble began (its onset) to `troubles.json` in the state folder, so that
 * this survives a restart.
 */
import { defineStateFile, parseRows, type ReadStatus } from "../../state/files/state-file.ts";
import type { Onset, Rates } from "./onsets.ts";

export const TROUBLES_FILE_NAME = "troubles.json";
const VERSION = 1;

type Row = readonly [id: string, onset: Onset];

const file = defineStateFile(TROUBLES_FILE_NAME, {
  sizeMax: 16 * 1024 * 1024,
  parse: (document) => parseRows(document, "troubles", parseRow),
});

/** Rejects with errors of the file system. */
export async function writeOnsets(folder: string, rows: Iterable<Row>): Promise<void> {
  const troubles = Array.from(rows, ([id, onset]) => ({ id, ...onset }));
  await file.writeInBackground(folder, { version: VERSION, troubles });
}

export function readOnsets(folder: string): ReadStatus & { readonly rows: readonly Row[] } {
  const { value, ...status } = file.read(folder);
  return { rows: value ?? [], ...status };
}

function parseRow({ id, sinceMs, isKnown, before }: Readonly<Record<string, unknown>>): Row | null {
  if (typeof id !== "string" || typeof sinceMs !== "number" || !(sinceMs >= 0)) return null;
  return [id, { sinceMs, isKnown: isKnown === true, before: isRates(before) ? before : undefined }];
}

const isRates = (value: unknown): value is Rates =>
  typeof value === "object" && value !== null && Object.values(value).every(Number.isFinite);
