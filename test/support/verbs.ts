// SPDX-License-Identifier: Apache-2.0
/**
 * Verbs of the command line, run in the test's own process: a process for each costs as much as all
 * that the verb does. `test/e2e/cli.test.ts` runs the command itself.
 */
import { existsSync } from "node:fs";
import type { Terminal } from "../../src/runtime/terminal/terminal.ts";
import type { Site } from "./daemon.ts";
import { commandLine } from "./program.ts";

export interface Ended {
  readonly code: number;
  readonly out: string;
  readonly err: string;
}

class Exit extends Error {
  readonly code: number;
  constructor(code: number) {
    super(`exit ${code}`);
    this.code = code;
  }
}

/** What `azimuth` with these arguments prints and ends with, in the folder of the site. */
export function runVerb(site: Site, ...args: readonly string[]): Promise<Ended> {
  return runVerbAt(site, {}, args);
}

/** The same with other parts of the terminal, or the command line of another version. */
export async function runVerbAt(
  site: Site,
  own: Partial<Terminal>,
  args: readonly string[],
  load = commandLine,
): Promise<Ended> {
  const output = { out: "", err: "" };
  const take = (stream: "out" | "err") => (text: string) => {
    output[stream] += text;
  };
  const terminal: Terminal = {
    out: take("out"),
    err: take("err"),
    outIsTerminal: false,
    errIsTerminal: false,
    environment: process.env,
    folder: site.folder,
    exists: existsSync,
    user: () => "tester",
    exit: (code) => {
      throw new Exit(code);
    },
    finish: () => {},
    ...own,
  };
  const { createActions, runProgram } = await load();
  try {
    const code = await runProgram(createActions(), args, terminal);
    return { code, ...output };
  } catch (error) {
    if (error instanceof Exit) return { code: error.code, ...output };
    throw error;
  }
}
