// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the expiry times of ACME challenges over a restart: `challenges.json` in the state folder.
 *
 * The records themselves are in the journals of their zones. An unreadable row is skipped; its
 * record then stays until somebody removes it.
 */
import * as z from "zod";
import { parseRows, type ReadStatus, stateFile } from "../../state/state-file.ts";

export const CHALLENGES_FILE_NAME = "challenges.json";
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

export type SavedRecord = z.infer<typeof recordShape>;
export type SavedChallenge = z.infer<typeof challengeShape>;

const file = stateFile(CHALLENGES_FILE_NAME, {
  sizeMax: SIZE_MAX,
  indent: 2,
  parse: (document) =>
    parseRows(document, "challenges", (row) => challengeShape.safeParse(row).data ?? null),
});

/** Throws errors of the file system. */
export function writeChallenges(stateFolder: string, challenges: readonly SavedChallenge[]): void {
  file.write(stateFolder, { version: 1, challenges });
}

export function readChallenges(
  stateFolder: string,
): ReadStatus & { readonly challenges: readonly SavedChallenge[] } {
  const { value, ...status } = file.read(stateFolder);
  return { challenges: value ?? [], ...status };
}
