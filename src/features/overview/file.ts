// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the last week's history of the live page over a restart: `recent.json` in the state folder,
 * with rates, response times and changes of state.
 *
 * The history is for people only, so writes are not forced to disk: a power failure may cost the
 * last minute. An unreadable file is renamed to `recent.json.damaged`, and the history begins anew.
 */
import { existsSync, renameSync } from "node:fs";
import { join } from "node:path";
import * as z from "zod";
import { reasonOf } from "../../base/reason.ts";
import type { HistoryPoints, HistorySpan, TransitionDocument } from "../../control/documents.ts";
import { replaceFile } from "../../state/write-file.ts";
import { readRegular } from "../../system/file.ts";

export const RECENT_FILE_NAME = "recent.json";
const VERSION = 1;
/** 4096 changes with the longest reasons that are kept, and the points. */
const SIZE_MAX = 8 * 1024 * 1024;
/** Characters of a reason: the log has all of it. */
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

/** Rejects with what the file system says. Only one at a time. */
export async function writeRecent(stateFolder: string, recent: Recent): Promise<void> {
  const transitions = recent.transitions.map((one) => {
    return { ...one, reason: one.reason.slice(0, REASON_MAX) };
  });
  const text = `${JSON.stringify({ version: VERSION, ...recent, transitions })}\n`;
  await replaceFile(join(stateFolder, RECENT_FILE_NAME), 0o600, (handle) => handle.writeFile(text));
}

/** Null if there is none, or none that can be read. */
export function readRecent(stateFolder: string): {
  readonly recent: Recent | null;
  readonly problem: string | null;
} {
  const file = join(stateFolder, RECENT_FILE_NAME);
  if (!existsSync(file)) return { recent: null, problem: null };
  try {
    const octets = readRegular(file, SIZE_MAX);
    if (typeof octets === "string") throw new Error(octets);
    return { recent: fileShape.parse(JSON.parse(new TextDecoder().decode(octets))), problem: null };
  } catch (error) {
    const what = error instanceof z.ZodError ? "it has another form" : reasonOf(error);
    return { recent: null, problem: `${what}; ${putAside(file)}` };
  }
}

function putAside(file: string): string {
  try {
    renameSync(file, `${file}.damaged`);
    return `the file was renamed to ${RECENT_FILE_NAME}.damaged`;
  } catch (error) {
    return `the file could not be renamed: ${reasonOf(error)}`;
  }
}
