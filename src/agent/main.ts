// SPDX-License-Identifier: Apache-2.0
/** `azimuth agent`: runs until it is stopped. SIGHUP makes it read its configuration again. */
import { existsSync, readFileSync } from "node:fs";
import { setFlagsFromString } from "node:v8";
import { reasonOf } from "../base/reason.ts";
import { startAgent } from "./agent.ts";
import { createAgentLog } from "./log.ts";

/** Read if no file is named and it exists. */
const AGENT_CONFIG = "/etc/azimuth/agent.yaml";

/**
 * The optimizing compilers take a quarter of the memory of a process that does next to nothing, and save
 * it half a millisecond for each request.
 */
const FLAGS = ["--no-opt", "--no-maglev", "--optimize-for-size"];

/** `write` takes the lines of the log. Gives the exit code of the process. */
export async function runAgent(
  file: string | undefined,
  write?: (line: string) => void,
): Promise<number> {
  for (const flag of FLAGS) setFlagsFromString(flag);
  const configFile = file ?? AGENT_CONFIG;
  const log = createAgentLog(write);
  const ended = Promise.withResolvers<void>();
  try {
    const isThere = file !== undefined || existsSync(configFile);
    const text = isThere ? readFileSync(configFile, "utf8") : "";
    const agent = await startAgent(configFile, text, log);
    process.on("SIGHUP", () => {
      agent.reload().then(
        () => log("info", "the configuration was read again"),
        (error) => log("error", `the old configuration stays: ${reasonOf(error)}`),
      );
    });
    for (const signal of ["SIGTERM", "SIGINT"] as const) process.once(signal, ended.resolve);
    log("info", `listening on port ${agent.port()}`);
    await ended.promise;
    await agent.close();
    return 0;
  } catch (error) {
    const { path } = error as NodeJS.ErrnoException;
    const place = path === undefined ? "" : `${path}: `;
    process.stderr.write(`azimuth: ${place}${reasonOf(error)}\n`);
    return 1;
  }
}
