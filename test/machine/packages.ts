// SPDX-License-Identifier: Apache-2.0
/** The Debian packages that guests install, each built once for a run. */
import { execFile } from "node:child_process";
import { globSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { buildOnce } from "../support/build-once.ts";

const ROOT = join(import.meta.dirname, "../..");
const run = promisify(execFile);

/** Returns its file. That of an earlier `commit` is made by the script of that commit, and has no addon. */
export async function buildDebianPackage(commit?: string): Promise<string> {
  const built = await buildOnce(`debian-${commit ?? "present"}`, async (folder) => {
    if (commit !== undefined) {
      await run("sh", ["-c", 'git archive "$0" | tar -x -C "$1"', commit, folder], { cwd: ROOT });
      symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
    }

    const words = ["scripts/package-debian.ts", folder, "--compress", "none"];
    await run(process.execPath, words, { cwd: commit === undefined ? ROOT : folder });
  });

  return join(built, globSync("*.deb", { cwd: built })[0]!);
}
