// SPDX-License-Identifier: Apache-2.0
/**
 * Ties a revision to the git commit that it was applied from. Without git or a repository there are
 * no commits.
 */
import { spawnSync } from "node:child_process";

/** Returns the commit HEAD, if it has exactly the present content of these files below `folder`. */
export function findCommitOf(folder: string, paths: ReadonlySet<string>): string | null {
  const commit = runGit(folder, "rev-parse", "--short=12", "HEAD");
  if (commit === null) return null;

  const edited = runGit(folder, "diff", "--name-only", "--no-renames", "--relative", "-z", "HEAD");
  const untracked = runGit(folder, "ls-files", "--others", "-z");
  if (edited === null || untracked === null) return null;
  return (edited + untracked).split("\0").some((path) => paths.has(path)) ? null : commit.trim();
}

/** Whether the commit is HEAD or one of its ancestors. */
export function hasCommitInHistory(folder: string, commit: string | undefined): boolean {
  if (commit === undefined) return false;
  return runGit(folder, "merge-base", "--is-ancestor", "--", commit, "HEAD") !== null;
}

/** Returns the output, or null if the command fails. */
function runGit(folder: string, ...words: string[]): string | null {
  const options = { cwd: folder, encoding: "utf8", maxBuffer: Infinity } as const;
  const { status, stdout } = spawnSync("git", ["--no-optional-locks", ...words], options);
  return status === 0 ? stdout : null;
}
