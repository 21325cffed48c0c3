// SPDX-License-Identifier: Apache-2.0
/**
 * The command `azimuth agent`, which reports the load of a machine. It runs until it is stopped,
 * and reloads its configuration on SIGHUP.
 */
import { existsSync, readFileSync } from "node:fs";
import { setFlagsFromString } from "node:v8";
import { reasonOf } from "../../base/common/reason.ts";
import { requireText } from "../../base/common/text.ts";
import { readOptions, startAgent } from "./agent.ts";
import { createAgentLog, writeLogText } from "./log.ts";

/** The default configuration file. It need not exist. */
const AGENT_CONFIG = "/etc/azimuth/agent.yaml";

/**
 * Turns off V8's optimizing compilers. They take a quarter of the memory of this nearly idle
 * process, and save only half a millisecond for each request.
 */
const FLAGS = ["--no-opt", "--no-maglev", "--optimize-for-size"];

/** `write` receives the lines of the log. Resolves to the exit code of the process. */
export async function runAgent(
  file: string | undefined,
  write?: (line: string) => void,
): Promise<number> {
  for (const flag of FLAGS) setFlagsFromString(flag);

  const configFile = file ?? AGENT_CONFIG;
  const log = createAgentLog(write);
  const ended = Promise.withResolvers<void>();

  try {
    const agent = await startAgent(configFile, readConfigText(file), log);
    process.on("SIGHUP", () => {
      agent.reload().then(
        () => log("info", "the configuration was read again"),
        (error) => log("error", `the old configuration stays in use: ${reasonOf(error)}`),
      );
    });
    for (const signal of ["SIGTERM", "SIGINT"] as const) process.once(signal, ended.resolve);
    log("info", `listening on port ${agent.port()}`);

    await ended.promise;
    await agent.close();
    return 0;
  } catch (error) {
    return reportFailure(error);
  }
}

/** `azimuth agent --check`: validates the configuration. Returns the exit code. */
export function checkAgent(file: string | undefined): number {
  try {
    readOptions(file ?? AGENT_CONFIG, readConfigText(file));
    return 0;
  } catch (error) {
    return reportFailure(error);
  }
}

function readConfigText(file: string | undefined): string {
  if (file === undefined && !existsSync(AGENT_CONFIG)) return "";
  return requireText(file ?? AGENT_CONFIG, readFileSync(file ?? AGENT_CONFIG));
}

function reportFailure(error: unknown): number {
  const { path } = error as NodeJS.ErrnoException;
  const place = path === undefined ? "" : `${path}: `;
  writeLogText(`azimuth: ${place}${reasonOf(error)}\n`);
  return 1;
}
