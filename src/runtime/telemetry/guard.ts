// SPDX-License-Identifier: Apache-2.0
/**
 * The last defence of each thread against errors that nobody handles. Node.js would end the thread,
 * and the control thread would lose what it has learned because, say, an audit entry did not fit on
 * the disk.
 *
 * A rejected promise and a failed write are logged and counted, and the thread goes on. A Breach
 * still ends it (assert.ts), and so does a failure of its start.
 */
import { isMainThread } from "node:worker_threads";
import { Breach } from "../../base/common/assert.ts";
import { countFailure } from "./failure-counts.ts";
import { logLine, nameThread, writeStderr } from "./stderr.ts";

/** Codes of a disk or a pipe that refuses a write. */
const WRITE_ERRORS: ReadonlySet<unknown> = new Set(
  "ENOSPC EDQUOT EFBIG EROFS EIO EACCES EPERM EPIPE".split(" "),
);
/** An error that recurs is logged once in this time. */
const REPEAT_MS = 10_000;

/** To be called first in each thread of a process that keeps running. */
export function guardThread(thread: string): void {
  nameThread(thread);
  let last = { message: "", atMs: 0 };
  const report = (error: unknown): void => {
    countFailure("unhandledErrors");
    const { name, message, stack } = error instanceof Error ? error : new Error("no Error object");
    const atMs = performance.now();
    if (message === last.message && atMs - last.atMs < REPEAT_MS) return;
    last = { message, atMs };
    const err = { type: name, message, stack };
    writeStderr(logLine("error", { err }, "an error was not handled; the thread continues"));
  };
  process.on("unhandledRejection", (error) => {
    if (error instanceof Breach) throw error;
    report(error);
  });
  if (isMainThread) {
    // The command line would end at an error of this stream.
    process.stderr.removeAllListeners("error").on("error", () => countFailure("droppedLines"));
    return;
  }
  process.on("uncaughtException", (error: NodeJS.ErrnoException | null, origin) => {
    // A failed start has the origin unhandledRejection.
    if (origin !== "uncaughtException" || !WRITE_ERRORS.has(error?.code)) throw error;
    report(error);
  });
}
