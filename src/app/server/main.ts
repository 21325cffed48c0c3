// SPDX-License-Identifier: Apache-2.0
/**
 * The first file of the program: chooses between the agent, the server and the command line, and imports
 * only that one. bin/azimuth.mjs calls `main`.
 */

export async function main(args: readonly string[]): Promise<number | undefined> {
  const [verb, ...rest] = args;
  // The agent has little memory to spend, so it skips the parser.
  if (verb === "agent" && rest.length <= 1 && !rest[0]?.startsWith("-")) {
    (await import("../../runtime/telemetry/guard.ts")).guardThread("main");
    return (await import("../../steering/agent/main.ts")).runAgent(rest[0]);
  }

  const code = verb === "serve" ? await (await import("./launch.ts")).launchPlainly(rest) : null;
  return code ?? (await import("./actions.ts")).runCommand(args);
}
