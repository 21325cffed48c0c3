// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps what steering has learned over a restart: `steering.json` in the state folder
 * (src/control/learned.ts).
 *
 * It is written every few seconds, so it is not forced to disk, and the thread does not wait for it.
 * It ends in spaces, as room to grow: on a full disk it is overwritten in place.
 * A file that cannot be read does not prevent a start: then everything is learned anew.
 */
import { existsSync } from "node:fs";
import { rename, rm, stat, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { z } from "zod";
import type { Learned } from "../../control/learned.ts";
import { readRegular } from "../../system/file.ts";

export const LEARNED_FILE_NAME = "steering.json";
const VERSION = 1;
/** A million regions that are shared by load. */
const SIZE_MAX = 256 * 1024 * 1024;

/** Room to grow is at least a block of most file systems, and a quarter of the content. */
const ROOM_MIN = 4096;

/** Gives the size of the file. Rejects with what the file system says. */
export async function writeLearned(
  stateFolder: string,
  learned: Learned,
  unixMs: number,
): Promise<number> {
  const file = join(stateFolder, LEARNED_FILE_NAME);
  const aside = `${file}.tmp`;
  const content = Buffer.from(JSON.stringify({ version: VERSION, savedAt: unixMs, learned }));
  const padded = (size: number): Buffer => Buffer.alloc(size, " ").fill(content, 0, content.length);
  try {
    const size = content.length + Math.max(ROOM_MIN, content.length >> 2);
    await writeFile(aside, padded(size), { mode: 0o600 });
    await rename(aside, file);
    return size;
  } catch (error) {
    await rm(aside, { force: true, recursive: true });
    const { size } = await stat(file).catch(() => ({ size: 0 }));
    if (size < content.length) throw error;
    await writeFile(file, padded(size), { flag: "r+" });
    return size;
  }
}

export interface LearnedRead {
  readonly learned: Learned;
  /** UNIX time in milliseconds. */
  readonly savedAt: number;
}

/** A text says why the file cannot be used, and null that there is none. */
export function readLearned(stateFolder: string): LearnedRead | string | null {
  const file = join(stateFolder, LEARNED_FILE_NAME);
  if (!existsSync(file)) return null;
  const octets = readRegular(file, SIZE_MAX);
  if (typeof octets === "string") return octets;
  try {
    const { data, error } = fileSchema().safeParse(JSON.parse(new TextDecoder().decode(octets)));
    return data ?? `${error.issues[0]!.path.join(".") || "the content"} is not valid`;
  } catch {
    return "the file is not complete JSON";
  }
}

function fileSchema() {
  const id = z.string();
  const time = z.number();
  const amount = z.number().nonnegative();
  const shares = z.array(z.object({ group: z.int().nonnegative(), part: amount.max(1.001) }));
  const track = z.object({
    target: id,
    status: z.enum(["up", "down"]),
    against: amount,
    since: time,
    falls: amount,
    rttMs: amount.nullable(),
    reason: z.string(),
  });
  const row = z.object({
    policy: id,
    region: id,
    asked: amount,
    shares,
    settling: shares.optional(),
    present: shares.optional(),
  });
  const site = z.object({ pool: id, pop: id, trim: z.number().min(-1).max(1) });
  const leaving = z.object({ from: time.nullable(), ms: amount });
  const load = z.object({
    endpoint: id,
    load: amount,
    capacity: amount,
    isKnown: z.boolean(),
    target: id.nullable(),
  });
  const learned = z.object({
    at: time,
    tracks: z.array(track),
    returns: z.array(z.object({ endpoint: id, at: time.nullable(), leaving: leaving.nullable() })),
    loads: z.array(load),
    draining: z.array(id),
    balance: z.object({ sites: z.array(site), rows: z.array(row) }).nullable(),
    answers: z.array(z.tuple([id, z.array(amount)])),
    scores: z.array(z.tuple([id, z.number().nullable()])),
    probes: z.object({ location: id, ms: z.record(id, amount) }).nullable(),
  });
  return z.object({ version: z.literal(VERSION), savedAt: time, learned });
}
