// SPDX-License-Identifier: Apache-2.0
/**
 * Reads and writes `steering.json` in the state folder, which keeps what steering has learned, such
 * as probe results, loads and the balance, over a restart (src/steering/planning/learned.ts).
 *
 * It is written every few seconds, so it is not synced to disk, and the thread does not wait for
 * it. An unreadable file does not prevent a start: everything is then learned again.
 */
import * as z from "zod";
import { defineStateFile, type StateRead } from "../../state/files/state-file.ts";
import { learnedBalanceSchema } from "../../steering/planning/estimate-check.ts";
import type { Learned } from "../../steering/planning/learned.ts";

export const LEARNED_FILE_NAME = "steering.json";
const VERSION = 1;
/** Enough for a million regions that are shared by load. */
const SIZE_MAX = 256 * 1024 * 1024;

export interface SavedSteering {
  readonly learned: Learned;
  /** UNIX time in milliseconds. */
  readonly savedAt: number;
}

const file = defineStateFile<SavedSteering>(LEARNED_FILE_NAME, {
  sizeMax: SIZE_MAX,
  isPadded: true,
  parse(document) {
    const { data, error } = buildFileSchema().safeParse(document);
    if (data !== undefined) return { value: data, problem: null };
    const place = error.issues[0]!.path.join(".") || "the content";
    return { value: null, problem: `${place} is not valid` };
  },
});

/** Resolves with the size of the file. Rejects with errors of the file system. */
export function writeLearned(
  stateFolder: string,
  learned: Learned,
  unixMs: number,
): Promise<number> {
  return file.writeInBackground(stateFolder, { version: VERSION, savedAt: unixMs, learned });
}

export function readLearned(stateFolder: string): StateRead<SavedSteering> {
  return file.read(stateFolder);
}

function buildFileSchema() {
  const id = z.string();
  const time = z.number();
  const amount = z.number().nonnegative();
  const track = z.object({
    target: id,
    status: z.enum(["up", "down"]),
    against: amount,
    since: time,
    falls: amount,
    rttMs: amount.nullable(),
    reason: z.string(),
  });
  const leaving = z.object({ from: time.nullable(), ms: amount });
  const load = z.object({
    endpoint: id,
    load: amount,
    capacity: amount,
    resources: z.record(id, z.object({ load: amount, capacity: amount })).optional(),
    isKnown: z.boolean(),
    target: id.nullable(),
  });

  const learned = z.object({
    at: time,
    tracks: z.array(track),
    returns: z.array(z.object({ endpoint: id, at: time.nullable(), leaving: leaving.nullable() })),
    loads: z.array(load),
    draining: z.array(id),
    balance: learnedBalanceSchema().nullable(),
    answers: z.array(z.tuple([id, z.array(amount)])),
    scores: z.array(z.tuple([id, z.number().nullable()])),
    probes: z.object({ location: id, ms: z.record(id, amount) }).nullable(),
  });
  return z.object({ version: z.literal(VERSION), savedAt: time, learned });
}
