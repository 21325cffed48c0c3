// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the expiry times of ACME challenges over a restart: `challenges.json` in the state folder.
 *
 * The records themselves are in the journals of their zones. An unreadable row is skipped; its
 * record then stays until somebody removes it.
 */
import { existsSync } from "node:fs";
import { join } from "node:path";
import * as z from "zod";
import { reasonOf } from "../../base/reason.ts";
import { writePieces } from "../../state/write-file.ts";
import { readRegular } from "../../system/file.ts";

const FILE_NAME = "challenges.json";
/** CHALLENGES_MAX rows with the records of a large wildcard. */
const SIZE_MAX = 16 * 1024 * 1024;

const recordShape = z.object({
  owner: z.string(),
  type: z.int(),
  ttl: z.int(),
  rdata: z.string().describe("Base64."),
});

const challengeShape = z.object({
  name: z.string(),
  zone: z.string(),
  value: z.string(),
  until: z.iso.datetime(),
  beside: z.array(recordShape).describe("Records that go with the last challenge below them."),
});

export type KeptRecord = z.infer<typeof recordShape>;
export type SavedChallenge = z.infer<typeof challengeShape>;

/** Throws what the file system says. */
export function writeChallenges(stateFolder: string, challenges: readonly SavedChallenge[]): void {
  const text = JSON.stringify({ version: 1, challenges }, null, 2);
  writePieces(join(stateFolder, FILE_NAME), [`${text}\n`]);
}

/** What was kept, and what is wrong with the file; null if nothing is. */
export function readChallenges(stateFolder: string): {
  readonly challenges: readonly SavedChallenge[];
  readonly problem: string | null;
} {
  const file = join(stateFolder, FILE_NAME);
  if (!existsSync(file)) return { challenges: [], problem: null };
  const octets = readRegular(file, SIZE_MAX);
  if (typeof octets === "string") return { challenges: [], problem: octets };
  try {
    const { challenges: rows } = JSON.parse(new TextDecoder().decode(octets));
    const read = (rows as unknown[]).map((row) => challengeShape.safeParse(row));
    const challenges = read.flatMap((one) => (one.success ? [one.data] : []));
    const bad = read.length - challenges.length;
    return { challenges, problem: bad === 0 ? null : `rows that are not valid: ${bad}` };
  } catch (error) {
    return { challenges: [], problem: reasonOf(error) };
  }
}
