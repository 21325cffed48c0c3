// SPDX-License-Identifier: Apache-2.0
/**
 * Puts received files in the place of their zones' files, in groups. A group waits for the disk twice, for its
 * texts and for its folder, and its zones are published together.
 *
 * Invariants
 *   text-first  A file is renamed only when its text is on disk, so a power failure leaves one version whole.
 *   same-turn   Callers go on in the turn that has replaced their files, so no change of the configuration
 *               comes between.
 */
import { createFileSync } from "../../runtime/dataplane/sync-files.ts";
import { syncFolder } from "../../state/files/write-file.ts";

export interface Commit {
  /** The descriptor of the new file; null if that is on disk already. */
  readonly unsynced: number | null;
  readonly replace: () => void;
}

interface WaitingCommit extends Commit {
  readonly resolve: () => void;
  readonly reject: (error: unknown) => void;
}

interface Group {
  readonly commits: WaitingCommit[];
  readonly timer: NodeJS.Timeout;
}

/** While other zones are being received, a commit waits for them: so long, or until there are so many. */
const GROUP_MS_MAX = 200;
const GROUP_SIZE_MAX = 192;

/** By folder. */
const waiting = new Map<string, Group>();

const syncFiles = createFileSync();

/** Resolves when the file has its place, also after a power failure. `mayWait`: others follow. */
export function commitTogether(folder: string, commit: Commit, mayWait: boolean): Promise<void> {
  const begin = (): void => void commitWaiting(folder);
  const group = waiting.get(folder) ?? { commits: [], timer: setTimeout(begin, GROUP_MS_MAX) };
  waiting.set(folder, group);

  return new Promise((resolve, reject) => {
    const size = group.commits.push({ ...commit, resolve, reject });
    if (!mayWait || size === GROUP_SIZE_MAX) setImmediate(begin);
  });
}

async function commitWaiting(folder: string): Promise<void> {
  const group = waiting.get(folder);
  if (group === undefined) return;
  waiting.delete(folder);
  clearTimeout(group.timer);

  const commits = await syncTexts(group.commits);
  for (const { replace, reject } of commits) {
    try {
      replace();
    } catch (error) {
      reject(error);
    }
  }
  try {
    syncFolder(folder);
    for (const { resolve } of commits) resolve();
  } catch (error) {
    for (const { reject } of commits) reject(error);
  }
}

/** text-first. Returns the commits whose texts are on disk, and rejects the others. */
async function syncTexts(commits: readonly WaitingCommit[]): Promise<readonly WaitingCommit[]> {
  const due = commits.filter(({ unsynced }) => unsynced !== null);
  const results = await Promise.allSettled(syncFiles(due.map(({ unsynced }) => unsynced!)));

  const failed = new Set<WaitingCommit>();
  for (const [i, result] of results.entries()) {
    if (result.status === "fulfilled") continue;
    failed.add(due[i]!);
    due[i]!.reject(result.reason);
  }
  return commits.filter((commit) => !failed.has(commit));
}
