// SPDX-License-Identifier: Apache-2.0
/** Programs of the operating system that the drill uses. */
import { execFile, execFileSync } from "node:child_process";
import { existsSync, globSync, renameSync, writeFileSync } from "node:fs";
import { delimiter, join } from "node:path";

export interface Outcome {
  /** Null if it had to be killed. */
  readonly code: number | null;
  readonly text: string;
}

/** Runs a short command whose words have no blanks; throws if it fails. */
export function sh(command: string): string {
  const [program, ...args] = command.split(" ");
  return execFileSync(program!, args, { encoding: "utf8", stdio: ["ignore", "pipe", "pipe"] });
}

export function run(
  [program, ...args]: readonly string[],
  options: { readonly timeoutMs: number; readonly input?: string; readonly env?: object },
): Promise<Outcome> {
  const env = { ...process.env, ...options.env };
  const settings = { env, timeout: Math.round(options.timeoutMs), killSignal: "SIGKILL" } as const;
  return new Promise((resolve) => {
    const child = execFile(program!, args, settings, (_error, out, errors) => {
      resolve({ code: child.exitCode, text: `${out}${errors}`.trim() });
    });
    child.stdin!.on("error", () => {}).end(options.input ?? "");
  });
}

export function isInstalled(program: string): boolean {
  return process.env["PATH"]!.split(delimiter).some((folder) => existsSync(join(folder, program)));
}

const [FAKETIME] = globSync("/usr/lib/*/faketime/libfaketimeMT.so.1");
export const canShiftClock = FAKETIME !== undefined;

/** Environment of a program whose clock is off, by "-2h" for example. */
export function shiftedClock(offset: string): Record<string, string> {
  if (FAKETIME === undefined) return {};
  return {
    LD_PRELOAD: FAKETIME,
    FAKETIME: offset,
    FAKETIME_DONT_FAKE_MONOTONIC: "1",
    FAKETIME_FORCE_MONOTONIC_FIX: "0",
    NO_FAKE_STAT: "1",
  };
}

/** Replaces a file as a whole, as the manual advises. */
export function replaceFile(path: string, text: string): void {
  writeFileSync(`${path}.new`, text);
  renameSync(`${path}.new`, path);
}
