// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps a thread running after an unhandled error. Node.js would end the thread, and the control
 * thread would lose all that it has learned only because, for example, an audit entry did not fit
 * on the disk.
 *
 * A rejected promise and a failed write are logged and counted, and the thread continues. A failed
 * assertion (a Breach, assert.ts) still ends it, and so does a failure during its start.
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
  let lastError = { message: "", atMs: 0 };
  const report = (error: unknown): void => {
    countFailure("unhandledErrors");
    const { name, message, stack } = error instanceof Error ? error : new Error("no Error object");
    const atMs = performance.now();
    if (message === lastError.message && atMs - lastError.atMs < REPEAT_MS) return;

    lastError = { message, atMs };
    const err = { type: name, message, stack };
    writeStderr(logLine("error", { err }, "an error was not handled; the thread continues"));
  };

  process.on("unhandledRejection", (error) => {
    if (error instanceof Breach) throw error;
    report(error);
  });

  if (isMainThread) {
    // The command line's listener would exit on an error of this stream.
    process.stderr.removeAllListeners("error").on("error", () => countFailure("droppedLines"));
    return;
  }

  process.on("uncaughtException", (error: NodeJS.ErrnoException | null, origin) => {
    // A failed start has the origin unhandledRejection.
    if (origin !== "uncaughtException" || !WRITE_ERRORS.has(error?.code)) throw error;
    report(error);
  });
}
