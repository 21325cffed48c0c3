// SPDX-License-Identifier: Apache-2.0
/** Shares what is dear to build, such as a package, among the test files of one run. */
import {
  chmodSync,
  existsSync,
  mkdirSync,
  mkdtempSync,
  readFileSync,
  readlinkSync,
  rmSync,
  symlinkSync,
  writeFileSync,
} from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { isRunning } from "../../src/base/system/running.ts";

const POLL_MS = 200;

/** The runner calls it for all its files. A file that runs alone gets a folder of its own. */
export function openBuildFolder(): string {
  const shared = process.env["AZIMUTH_TEST_BUILDS"];
  if (shared !== undefined) return shared;

  const folder = mkdtempSync(join(tmpdir(), "azimuth-builds-"));
  // Some tests run a package as another user.
  chmodSync(folder, 0o755);
  process.on("exit", () => rmSync(folder, { recursive: true, force: true }));
  process.env["AZIMUTH_TEST_BUILDS"] = folder;
  return folder;
}

/** Returns the folder that `build` has filled, here or in another process. Tests must not change it. */
export async function buildOnce(
  name: string,
  build: (folder: string) => Promise<unknown>,
): Promise<string> {
  const folder = join(openBuildFolder(), name);
  const [lock, done, failed] = [`${folder}.lock`, `${folder}.done`, `${folder}.failed`];

  if (takeLock(lock)) {
    mkdirSync(folder);
    await build(folder).then(
      () => writeFileSync(done, ""),
      (error) => writeFileSync(failed, String(error)),
    );
  }

  for (;;) {
    const isBuilding = isRunning(Number(readlinkSync(lock)));
    if (existsSync(done)) return folder;
    if (existsSync(failed))
      throw new Error(`cannot build ${name}: ${readFileSync(failed, "utf8")}`);
    if (!isBuilding) throw new Error(`the process that was building ${name} has ended`);
    await pause(POLL_MS);
  }
}

/** A link is created together with its content. */
function takeLock(lock: string): boolean {
  try {
    symlinkSync(String(process.pid), lock);
    return true;
  } catch {
    return false;
  }
}
