// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the last week's history of the console over a restart: `recent.json` in the state folder,
 * with rates, response times and changes of state.
 *
 * The history is for people only, so writes are not forced to disk: a power failure may cost the
 * last minute.
 */
import * as z from "zod";
import type {
  HistoryPoints,
  HistorySpan,
  TransitionDocument,
} from "../../state/documents/documents.ts";
import { defineStateFile, type ReadStatus } from "../../state/files/state-file.ts";

export const RECENT_FILE_NAME = "recent.json";
const VERSION = 1;
/** Enough for 4096 changes with reasons of REASON_MAX, and the points. */
const SIZE_MAX = 8 * 1024 * 1024;
/** Characters of a reason that are saved. The log has the whole reason. */
const REASON_MAX = 1000;

const pointShape = z.object({
  at: z.iso.datetime(),
  queriesPerSecond: z.number().nonnegative(),
  p50Micros: z.number().nullable(),
  p99Micros: z.number().nullable(),
});
const transitionShape = z.object({
  sequence: z.int().positive(),
  at: z.iso.datetime(),
  atMs: z.number(),
  kind: z.string(),
  subject: z.string(),
  from: z.string(),
  to: z.string(),
  reason: z.string(),
});
const fileShape = z.object({
  version: z.literal(VERSION),
  savedAtMs: z.number(),
  points: z.object({
    hour: z.array(pointShape),
    day: z.array(pointShape),
    week: z.array(pointShape),
  } satisfies Record<HistorySpan, unknown>),
  transitions: z
    .array(transitionShape)
    .refine((all) => all.every(({ sequence }, i) => sequence === all[0]!.sequence + i)),
});

export interface Recent {
  /** UNIX time. */
  readonly savedAtMs: number;
  readonly points: HistoryPoints;
  /** Oldest first, without gaps. */
  readonly transitions: readonly TransitionDocument[];
}

const file = defineStateFile<Recent>(RECENT_FILE_NAME, {
  sizeMax: SIZE_MAX,
  parse(document) {
    const { data = null } = fileShape.safeParse(document);
    return { value: data, problem: data === null ? "its format is not recognised" : null };
  },
});

/** Rejects with errors of the file system. Calls must not overlap. */
export async function writeRecent(stateFolder: string, recent: Recent): Promise<void> {
  const transitions = recent.transitions.map((transition) => {
    return { ...transition, reason: transition.reason.slice(0, REASON_MAX) };
  });
  await file.writeInBackground(stateFolder, { version: VERSION, ...recent, transitions });
}

/** `recent` is null if there is no file that can be used. */
export function readRecent(stateFolder: string): ReadStatus & { readonly recent: Recent | null } {
  const { value, ...status } = file.read(stateFolder);
  return { recent: value, ...status };
}
