// SPDX-License-Identifier: Apache-2.0
/** Finds a full or read-only state folder before a change fails for it. */
import { access, constants, statfs } from "node:fs/promises";
import { reasonOf } from "../../base/common/reason.ts";
import { type Symptom, warned } from "../../state/documents/symptom.ts";

/** Each call gives the result of the one before, so a disk that hangs holds nothing up. */
export function watchDisk(folder: string): () => readonly Symptom[] {
  let found: readonly string[] = [];
  let isAsking = false;
  const ask = async (): Promise<void> => {
    isAsking = true;
    found = await obstaclesOf(folder);
    isAsking = false;
  };
  return () => {
    if (!isAsking) void ask();
    return warned("disk", found);
  };
}

async function obstaclesOf(folder: string): Promise<readonly string[]> {
  try {
    await access(folder, constants.W_OK);
  } catch (error) {
    return [reasonOf(error)];
  }
  // Some file systems report no size.
  const space = await statfs(folder).catch(() => null);
  return space !== null && space.blocks > 0 && space.bavail === 0
    ? [`no space left in ${folder}`]
    : [];
}
