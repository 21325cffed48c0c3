// SPDX-License-Identifier: Apache-2.0
/** The program of an earlier commit, from the history of this checkout, with today's packages. */
import { execFileSync, spawnSync } from "node:child_process";
import { mkdirSync, symlinkSync } from "node:fs";
import { join } from "node:path";

const ROOT = join(import.meta.dirname, "../..");

/** Why it cannot be had; false if it can. */
export function lacksCommit(commit: string): string | false {
  const { status } = spawnSync("git", ["cat-file", "-e", `${commit}^{commit}`], { cwd: ROOT });
  return status !== 0 && `needs a checkout with commit ${commit}`;
}

/** Writes its sources into `folder`, and gives its launcher. It has no addon. */
export function earlierProgram(commit: string, folder: string): string {
  mkdirSync(folder, { recursive: true });
  const archive = join(folder, "sources.tar");
  execFileSync("git", ["archive", "-o", archive, commit], { cwd: ROOT });
  execFileSync("tar", ["-xf", archive], { cwd: folder });
  symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
  return join(folder, "bin/azimuth.mjs");
}
