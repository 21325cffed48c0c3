// SPDX-License-Identifier: Apache-2.0
/**
 * The first file of a server: starts the threads that can begin at once, and then imports the rest.
 *
 * Importing the program takes longer than reading a million records from the saved table, so
 * another thread does that meanwhile.
 */
import { stopIdleCollections } from "../../base/system/garbage.ts";
import { guessNode } from "../../reconciler/reload/guess.ts";
import { createSpares, threadEntries } from "../../runtime/threads/entries.ts";
import { servePlainly } from "../cli/plain-serve.ts";
import type { Early } from "./early.ts";
import { startMemoryGuard } from "./memory-guard.ts";
import type { Daemon } from "./supervisor.ts";

/** Starts the server of `configFile` within another program. Rejects with a message for the operator. */
export async function start(configFile: string): Promise<Daemon> {
  stopIdleCollections();
  return (await import("./serve.ts")).start(configFile);
}

/** Runs `azimuth serve`. Returns null if its arguments need the parser. */
export function launchPlainly(args: readonly string[]): Promise<number | null> {
  return servePlainly({ serve: launch }, args);
}

/** Makes this process the server of `configFile`, an absolute path. Returns the exit code. */
export async function launch(configFile: string): Promise<number> {
  stopIdleCollections();
  startMemoryGuard();
  // In an upgrade the table can be read only after the previous server has saved it.
  const isUpgrade = process.env["AZIMUTH_HANDOVER"] !== undefined;
  const early = isUpgrade ? null : await startEarlyThreads(configFile);

  try {
    return await (await import("./serve.ts")).serve(configFile, early);
  } finally {
    early?.end();
  }
}

async function startEarlyThreads(configFile: string): Promise<Early> {
  const spares = createSpares(threadEntries());
  const guess = guessNode(configFile);
  // The thread on which the first answer depends is started first.
  spares.start(guess === null || guess.hasTable ? "udp-0" : "control");
  if (guess?.hasTable) spares.start("stream-0");
  const { beginEarly } = await import("./early.ts");
  return beginEarly(guess, spares);
}
