// SPDX-License-Identifier: Apache-2.0
/**
 * Replaces the files of secondary zones with newly received ones, durably and in groups. A whole
 * group waits for the disk only twice, for its files and for their folder, and its zones are
 * published together.
 *
 * Invariants
 *   text-first  A file is renamed only when its text is on disk, so a power failure leaves one whole version.
 *   same-turn   Callers resume in the turn of the event loop that replaced their files, so no change of the
 *               configuration comes in between.
 */
import { createFileSync } from "../../runtime/dataplane/sync-files.ts";
import { syncToDisk } from "../../state/files/write-file.ts";

export interface Commit {
  /** The descriptor of the new file; null if the file is already synced to disk. */
  readonly unsynced: number | null;
  /** Renames the new file over the old one. */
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

/**
 * While other zones are being received, a commit waits for them for this long, or until the group
 * has this size.
 */
const GROUP_MS_MAX = 200;
const GROUP_SIZE_MAX = 192;

/** The group that is being collected, by folder. */
const waiting = new Map<string, Group>();

const syncFiles = createFileSync();

/**
 * Resolves when the file is replaced, and would survive a power failure. `mayWait` means that more
 * commits will follow, so the group may wait for them.
 */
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
    syncToDisk(folder);
    for (const { resolve } of commits) resolve();
  } catch (error) {
    for (const { reject } of commits) reject(error);
  }
}

/**
 * Syncs the new files to disk before any is renamed (text-first). Returns the commits for which
 * that succeeded, and rejects the others.
 */
async function syncTexts(commits: readonly WaitingCommit[]): Promise<readonly WaitingCommit[]> {
  const toSync = commits.filter(({ unsynced }) => unsynced !== null);
  const results = await Promise.allSettled(syncFiles(toSync.map(({ unsynced }) => unsynced!)));

  const failed = new Set<WaitingCommit>();
  for (const [i, result] of results.entries()) {
    if (result.status === "fulfilled") continue;
    failed.add(toSync[i]!);
    toSync[i]!.reject(result.reason);
  }
  return commits.filter((commit) => !failed.has(commit));
}
