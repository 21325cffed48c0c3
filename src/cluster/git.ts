// SPDX-License-Identifier: Apache-2.0
/**
 * Ties a revision to the git commit that it was applied from. Without git or a repository there are
 * no commits.
 */
import { spawnSync } from "node:child_process";
import { REASON_MAX } from "../steering/planning/forced-order.ts";

/** The end of a revision's reason. It is stored, and must not be reworded. */
const COMMIT_IN_REASON = /\(commit ([\da-f]{12,64})\)$/;

export function addCommitToReason(reason: string, commit: string): string {
  const ending = ` (commit ${commit})`;
  return (reason.slice(0, REASON_MAX - ending.length).toWellFormed() + ending).trimStart();
}

export function readCommitInReason(reason: string): string | null {
  return COMMIT_IN_REASON.exec(reason)?.[1] ?? null;
}

export function isInGit(folder: string): boolean {
  return Boolean(runGit(folder, "ls-files", "-z"));
}

/** Returns the commit HEAD, if it has exactly the present content of these files below `folder`. */
export function findCommitOf(folder: string, paths: ReadonlySet<string>): string | null {
  const commit = runGit(folder, "rev-parse", "--short=12", "HEAD");
  if (commit === null) return null;

  const edited = runGit(folder, "diff", "--name-only", "--no-renames", "--relative", "-z", "HEAD");
  const untracked = runGit(folder, "ls-files", "--others", "-z");
  if (edited === null || untracked === null) return null;
  return (edited + untracked).split("\0").some((path) => paths.has(path)) ? null : commit.trim();
}

/** Whether the revision with this reason was applied from HEAD or one of its ancestors. */
export function hasRevisionInHistory(folder: string, reason: string): boolean {
  const commit = readCommitInReason(reason);
  return commit !== null && runGit(folder, "merge-base", "--is-ancestor", commit, "HEAD") !== null;
}

/** Returns the output, or null if the command fails. */
function runGit(folder: string, ...words: string[]): string | null {
  const options = { cwd: folder, encoding: "utf8", maxBuffer: Infinity } as const;
  const { status, stdout } = spawnSync("git", ["--no-optional-locks", ...words], options);
  return status === 0 ? stdout : null;
}
