// SPDX-License-Identifier: Apache-2.0
/** Stops a process as SIGSTOP does. Its threads go on for a moment after the signal, and may still answer. */
import { readdirSync, readFileSync } from "node:fs";
import { until } from "./daemon.ts";

/** Resolves when every thread is stopped. SIGCONT lets it go on. */
export async function freeze(pid: number): Promise<void> {
  process.kill(pid, "SIGSTOP");
  await until("it is stopped", () =>
    readdirSync(`/proc/${pid}/task`).every((task) =>
      / T /.test(readFileSync(`/proc/${pid}/task/${task}/stat`, "utf8").replace(/\(.*\)/, "")),
    ),
  );
}
