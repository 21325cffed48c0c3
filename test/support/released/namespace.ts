// SPDX-License-Identifier: Apache-2.0
/**
 * Importing this gives a test file its own loopback and an empty /srv. The samples then run unchanged:
 * their ports are in their stores, and their saved configurations have absolute paths.
 */
import { execFileSync, spawnSync } from "node:child_process";
import { timesFile } from "../../runner/processor-time.mjs";

const UNSHARE = ["unshare", "--map-root-user", "--net", "--mount"];
const SET_UP = "ip link set lo up && mount -t tmpfs -o mode=755 tmpfs /srv";

/** Why the tests cannot run here; false if they can. */
export const skip = enterNamespaces();

function enterNamespaces(): string | false {
  if (process.env["AZIMUTH_TEST_UNSHARED"] === `${process.pid}`) {
    execFileSync("sh", ["-c", SET_UP]);
    return false;
  }
  if (spawnSync("env", [...UNSHARE, "sh", "-c", SET_UP]).status !== 0) {
    return "needs user, network and mount namespaces";
  }

  const command = [process.execPath, ...process.execArgv, ...process.argv.slice(1)];
  return process.execve("/usr/bin/env", ["env", ...UNSHARE, ...command], {
    ...process.env,
    ...(timesFile && { AZIMUTH_TEST_TIMES: timesFile }),
    AZIMUTH_TEST_UNSHARED: `${process.pid}`,
  });
}
