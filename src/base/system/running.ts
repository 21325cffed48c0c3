// SPDX-License-Identifier: Apache-2.0
/** Whether there is a process of this number, of whichever user. */
export function isRunning(pid: number): boolean {
  try {
    return process.kill(pid, 0);
  } catch (error) {
    // Without the right to send it a signal it is there all the same.
    return (error as NodeJS.ErrnoException).code === "EPERM";
  }
}
