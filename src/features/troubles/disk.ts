// SPDX-License-Identifier: Apache-2.0
/** Detects a full or read-only state folder before a change fails because of it. */
import { access, constants, statfs } from "node:fs/promises";
import { reasonOf } from "../../base/common/reason.ts";
import { type Symptom, symptomsFromWarnings } from "../../state/documents/symptom.ts";

/**
 * Returns a function that lists the disk's symptoms. Each call starts a check and returns the
 * result of the previous one, so a hanging disk blocks nothing.
 */
export function watchDisk(folder: string): () => readonly Symptom[] {
  let problems: readonly string[] = [];
  let isChecking = false;
  const check = async (): Promise<void> => {
    isChecking = true;
    problems = await findDiskProblems(folder);
    isChecking = false;
  };

  return () => {
    if (!isChecking) void check();
    return symptomsFromWarnings("disk", problems);
  };
}

async function findDiskProblems(folder: string): Promise<readonly string[]> {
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
