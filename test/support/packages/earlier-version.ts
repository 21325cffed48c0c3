// SPDX-License-Identifier: Apache-2.0
/** The program of an earlier commit, from the history of this checkout, with today's packages. */
import { execFileSync, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import {
  existsSync,
  globSync,
  mkdirSync,
  readFileSync,
  renameSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { join } from "node:path";
import { parseDocument } from "yaml";
import type { BoundAddress } from "../../../src/base/system/address.ts";
import type { Site } from "../daemon.ts";
import { freePort } from "../ports.ts";
import type { commandLine } from "../program.ts";

const ROOT = join(import.meta.dirname, "../../..");

/** The commit of each release, the oldest first. */
export const RELEASES = {
  "0.1.0": "e44e299",
  "0.2.0": "9f1ebea6",
  "0.3.0": "70c82c15",
  "0.4.0": "c3b396a1",
  "0.5.0": "ff0fcb575",
  "0.6.0": "d6b5e6c1e",
} as const;

export const [LAST_RELEASE, LAST_COMMIT] = Object.entries(RELEASES).at(-1)!;

/** Why it cannot be had; false if it can. */
export function lacksCommit(commit: string): string | false {
  const { status } = spawnSync("git", ["cat-file", "-e", `${commit}^{commit}`], { cwd: ROOT });
  return status !== 0 && `needs a checkout with commit ${commit}`;
}

/**
 * Its launcher. It has no addon. All tests share it, compiled as in its package: from sources each start takes
 * several times as long.
 */
export function earlierProgram(commit: string): string {
  const folder = join(ROOT, "dist/tests", `commit-${commit}`);
  if (!existsSync(folder)) {
    const fresh = `${folder}-${process.pid}`;
    unpack(commit, fresh);
    try {
      renameSync(fresh, folder);
    } catch {
      // Another test was faster.
      rmSync(fresh, { recursive: true });
    }
  }
  return join(folder, "bin/azimuth.mjs");
}

/** Its command line, for verbs that run in this process. */
export async function loadEarlierCommandLine(commit: string): ReturnType<typeof commandLine> {
  const files = globSync(
    join(earlierProgram(commit), "../../dist/src/shared/{program,actions}-*.js"),
  );
  return Object.assign({}, ...(await Promise.all(files.map((file) => import(file)))));
}

function unpack(commit: string, cwd: string): void {
  mkdirSync(cwd, { recursive: true });
  const archive = join(cwd, "sources.tar");
  execFileSync("git", ["archive", "-o", archive, commit], { cwd: ROOT });
  execFileSync("tar", ["-xf", archive], { cwd });
  symlinkSync(join(ROOT, "node_modules"), join(cwd, "node_modules"));
  // 0.1.0 has no such script.
  if (!existsSync(join(cwd, "scripts/compile.mjs"))) return;
  execFileSync(process.execPath, ["scripts/compile.mjs"], { cwd });
  // The launcher prefers sources.
  rmSync(join(cwd, "src"), { recursive: true });
}

/** Serves a site with a launcher, on a free port that is written into its configuration. Does not wait. */
export async function startEarlier(launcher: string, site: Site): Promise<BoundAddress> {
  const port = await freePort();
  const document = parseDocument(readFileSync(site.configFile, "utf8"));
  document.setIn(["node", "listen"], [`127.0.0.1:${port}`]);
  writeFileSync(site.configFile, String(document));
  const env = { ...process.env, NODE_COMPILE_CACHE: undefined };
  const words = [launcher, "serve", site.configFile];
  const child = spawn(process.execPath, words, { stdio: ["ignore", "ignore", "inherit"], env });
  const ended = once(child, "exit");
  site.atEnd(() => {
    child.kill("SIGKILL");
    return ended;
  });
  return { host: "127.0.0.1", port };
}
