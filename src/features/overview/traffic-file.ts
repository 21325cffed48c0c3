// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the rates by POP, response code and type over a restart: `traffic.json` in the state folder.
 *
 * It is separate from `recent.json`, because it is written less often.
 */
import * as z from "zod";
import { COLUMNS_MAX } from "../../runtime/telemetry/breakdown.ts";
import type { SavedBreakdowns } from "../../runtime/telemetry/history.ts";
import { defineStateFile } from "../../state/files/state-file.ts";

export const TRAFFIC_FILE_NAME = "traffic.json";
/** POPs that are saved by name for each span. The others are saved as one sum. */
export const SAVED_POPS_MAX = 16;
const VERSION = 1;
const SIZE_MAX = 2 * 1024 * 1024;

const spanShape = z
  .object({
    times: z.array(z.number()),
    columns: z.record(z.string(), z.array(z.number().nonnegative().nullable())),
  })
  .refine(({ times, columns }) => {
    const series = Object.values(columns);
    return series.length <= COLUMNS_MAX && series.every(({ length }) => length === times.length);
  });
const fileShape = z.object({
  version: z.literal(VERSION),
  spans: z.object({ hour: spanShape, day: spanShape, week: spanShape }),
});

const file = defineStateFile<SavedBreakdowns>(TRAFFIC_FILE_NAME, {
  sizeMax: SIZE_MAX,
  parse(document) {
    const { data } = fileShape.safeParse(document);
    return { value: data?.spans ?? null, problem: data ? null : "its format is not recognised" };
  },
});

export const readTraffic = file.read;

/** Rejects with errors of the file system. Calls must not overlap. */
export async function writeTraffic(stateFolder: string, spans: SavedBreakdowns): Promise<void> {
  await file.writeInBackground(stateFolder, { version: VERSION, spans });
}
