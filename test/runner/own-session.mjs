// SPDX-License-Identifier: Apache-2.0
/**
 * Imported before each test file: gives it a session of its own.
 *
 * A server lowers the priority of its control and compile threads. Beside the clients and browsers of
 * other files these get next to no processor time. Linux divides that time between sessions first
 * (autogroup, see sched(7)), so priorities then count only within one file.
 */
import { existsSync } from "node:fs";

const SETSID = "/usr/bin/setsid";
const { NODE_TEST_CONTEXT, AZIMUTH_TEST_SESSION } = process.env;

if (NODE_TEST_CONTEXT !== undefined && existsSync(SETSID)) {
  if (AZIMUTH_TEST_SESSION === undefined) {
    const command = [SETSID, process.execPath, ...process.execArgv, ...process.argv.slice(1)];
    process.execve(SETSID, command, { ...process.env, AZIMUTH_TEST_SESSION: `${process.pid}` });
  } else if (AZIMUTH_TEST_SESSION === `${process.pid}`) {
    // Ctrl-C no longer reaches the servers of this file. The runner passes it on as SIGTERM.
    process.once("SIGTERM", () => process.kill(0, "SIGKILL"));
  }
}
