// SPDX-License-Identifier: Apache-2.0
/** The Debian packages that guests install, each built once for a run. */
import { execFile } from "node:child_process";
import { globSync, symlinkSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { buildOnce } from "../support/build-once.ts";

const ROOT = join(import.meta.dirname, "../..");
const run = promisify(execFile);

/**
 * Returns its file. That of an earlier `commit` is made by the script of that commit. It has no addon unless
 * `buildsAddon` is set, which takes minutes.
 */
export async function buildDebianPackage(commit?: string, buildsAddon = false): Promise<string> {
  const name = `debian-${commit ?? "present"}${buildsAddon ? "-addon" : ""}`;
  const built = await buildOnce(name, async (folder) => {
    if (commit !== undefined) {
      await run("sh", ["-c", 'git archive "$0" | tar -x -C "$1"', commit, folder], { cwd: ROOT });
      symlinkSync(join(ROOT, "node_modules"), join(folder, "node_modules"));
      if (buildsAddon) await run(process.execPath, ["scripts/build-native.ts"], { cwd: folder });
    }

    const words = ["scripts/package-debian.ts", folder, "--compress", "none"];
    await run(process.execPath, words, { cwd: commit === undefined ? ROOT : folder });
  });

  return join(built, globSync("*.deb", { cwd: built })[0]!);
}
