// SPDX-License-Identifier: Apache-2.0
/** Whether a process with this id exists, whichever user it belongs to. */
export function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    // EPERM means that the process exists, but may not be signalled.
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}
