// SPDX-License-Identifier: Apache-2.0
/**
 * The first file of the program: starts the work that can begin at once, and then imports the rest.
 *
 * Importing the program takes longer than reading a million records from the saved table, so
 * another thread does that meanwhile. bin/azimuth.mjs calls `main`.
 */
import { stopIdleCollections } from "../../base/system/garbage.ts";
import { guardThread } from "../../runtime/telemetry/guard.ts";
import { createSpares, threadEntries } from "../../runtime/threads/entries.ts";
import type { Early } from "./early.ts";
import { startMemoryGuard } from "./memory-guard.ts";
import type { Daemon } from "./supervisor.ts";

/** Starts the server of `configFile`. Rejects with a message for the operator. */
export async function start(configFile: string): Promise<Daemon> {
  stopIdleCollections();
  return (await import("./serve.ts")).start(configFile);
}

export async function main(args: readonly string[]): Promise<number | undefined> {
  const [verb, ...rest] = args;
  // The agent has little memory to spend, and needs nothing of the server, so it skips the imports.
  if (verb === "agent" && rest.length <= 1 && !rest[0]?.startsWith("-")) {
    guardThread("main");
    return (await import("../../steering/agent/main.ts")).runAgent(rest[0]);
  }

  stopIdleCollections();
  if (verb === "serve") startMemoryGuard();
  // In an upgrade the table can be read only after the previous server has saved it.
  const isEarly = verb === "serve" && process.env["AZIMUTH_HANDOVER"] === undefined;
  const early = isEarly ? await startEarlyThreads(rest) : null;

  try {
    const { createActions } = await import("./actions.ts");
    const actions = createActions(early);
    if (verb === "serve") {
      const { servePlainly } = await import("../cli/plain-serve.ts");
      const code = await servePlainly(actions, rest);
      if (code !== null) return code;
    }
    const { runProgram } = await import("../cli/program.ts");
    return await runProgram(actions, args);
  } finally {
    early?.end();
  }
}

async function startEarlyThreads(args: readonly string[]): Promise<Early> {
  const spares = createSpares(threadEntries());
  const { guessNode } = await import("../../reconciler/reload/guess.ts");
  const guess = guessNode(args);
  // The thread on which the first answer depends is started first.
  spares.start(guess === null || guess.hasTable ? "udp-0" : "control");
  if (guess?.hasTable) spares.start("stream-0");
  const { beginEarly } = await import("./early.ts");
  return beginEarly(guess, spares);
}
