// SPDX-License-Identifier: Apache-2.0
/**
 * Wraps what a command needs from its process in one value: streams, environment variables, working
 * folder and exit.
 *
 * Tests pass a record that collects text. `exit` and `finish` are different: a usage error exits at
 * once, while a finished command waits until its output is written, and a running server continues.
 */
import { existsSync } from "node:fs";
import { userInfo } from "node:os";
import { isatty } from "node:tty";
import { wantsColour } from "./report.ts";
import { openScreen, type Screen } from "./screen.ts";

export interface Terminal {
  readonly out: (text: string) => void;
  readonly err: (text: string) => void;
  /** Whether each stream is shown to a person. */
  readonly outIsTerminal: boolean;
  readonly errIsTerminal: boolean;
  readonly environment: Readonly<Record<string, string | undefined>>;
  /** The working folder, absolute. */
  readonly folder: string;
  readonly exists: (path: string) => boolean;
  /** Name of the user; under sudo, the user who called it. */
  readonly user: () => string;
  /** For output that is redrawn; missing if that is not possible. */
  readonly openScreen?: () => Screen;
  /** Asks the user, and returns the reply; missing without a terminal. */
  readonly ask?: (question: string) => Promise<string>;
  /** Ends at once. */
  readonly exit: (code: number) => never;
  /** Ends with this code when nothing is left to do. */
  readonly finish: (code: number) => void;
}

export type ColourOption = "auto" | "always" | "never";

export function processTerminal(): Terminal {
  // A closed pipe, as with `head`, is not a failure. The command continues, because it may have a
  // change to make.
  for (const stream of [process.stdout, process.stderr]) {
    stream.on("error", (error: NodeJS.ErrnoException) => {
      if (error.code !== "EPIPE") throw error;
    });
  }
  return {
    out: (text) => void process.stdout.write(text),
    err: (text) => void process.stderr.write(text),
    outIsTerminal: process.stdout.isTTY === true,
    errIsTerminal: process.stderr.isTTY === true,
    environment: process.env,
    folder: process.cwd(),
    exists: existsSync,
    user: () => userName(process.env["SUDO_USER"]),
    openScreen,
    ...(isatty(0) ? { ask: askUser } : {}),
    exit: (code) => process.exit(code),
    finish: (code) => {
      process.exitCode = code;
    },
  };
}

async function askUser(question: string): Promise<string> {
  const { createInterface } = await import("node:readline/promises");
  const lines = createInterface({ input: process.stdin, output: process.stderr });
  try {
    return await lines.question(question);
  } finally {
    lines.close();
  }
}

function userName(sudoUser: string | undefined): string {
  if (process.getuid?.() === 0 && sudoUser !== undefined && sudoUser !== "") return sudoUser;
  try {
    return userInfo().username;
  } catch {
    // In a container an id may have no name.
    return `uid ${process.getuid?.()}`;
  }
}

export function isColoured(
  terminal: Terminal,
  stream: "out" | "err",
  option: ColourOption,
): boolean {
  if (option !== "auto") return option === "always";
  const isTTY = stream === "out" ? terminal.outIsTerminal : terminal.errIsTerminal;
  return wantsColour({ isTTY }, terminal.environment);
}

export async function isConfirmed(terminal: Terminal, question: string): Promise<boolean> {
  const reply = await terminal.ask?.(`${question} [y/N] `);
  if (reply === undefined)
    terminal.err("azimuth: there is no terminal to ask for confirmation; use --yes\n");
  return /^y(es)?$/i.test(reply?.trim() ?? "");
}
