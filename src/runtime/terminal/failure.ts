// SPDX-License-Identifier: Apache-2.0
/** Prints an exception thrown by a command, and chooses the exit code. */
import { Breach } from "../../base/common/assert.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { printable } from "./table.ts";
import type { Terminal } from "./terminal.ts";
import { exitCodes } from "./verb-rows.ts";

/**
 * An error of the system, such as a folder without write permission, is printed as one line.
 * Anything else is a bug, and is printed with its stack.
 */
export function reportFailure(error: unknown, { err }: Pick<Terminal, "err">): number {
  const { code, path, dest, stack } = error as NodeJS.ErrnoException & { dest?: string };
  if (typeof code === "string" && !(error instanceof Breach)) {
    const where = dest ?? path;
    const reason = reasonOf(error);
    err(`azimuth: ${printable(where === undefined ? reason : `${where}: ${reason}`)}\n`);
    return exitCodes.NEGATIVE;
  }

  if (error instanceof Error && (error.cause as NodeJS.ErrnoException)?.syscall !== undefined) {
    err(`azimuth: ${printable(error.message)}\n`);
    return exitCodes.NEGATIVE;
  }

  err(`azimuth: internal error; please report this\n${stack ?? String(error)}\n`);
  return exitCodes.BREACH;
}
