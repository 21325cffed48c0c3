// SPDX-License-Identifier: Apache-2.0
/** Asks the system about its processes and its boot. */
import { readFileSync } from "node:fs";

/** Whether a process with this id exists, whichever user it belongs to. */
export function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    // EPERM means that the process exists, but may not be signalled.
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}

/** Identifies the time from the start of the machine to its next; "" if the system does not tell. */
export function readBootId(): string {
  try {
    return readFileSync("/proc/sys/kernel/random/boot_id", "utf8").trim();
  } catch {
    return "";
  }
}
