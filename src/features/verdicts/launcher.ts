// SPDX-License-Identifier: Apache-2.0
/**
 * Runs the commands of probes, in a small process beside the server (workers/launcher.ts).
 *
 * Node.js starts a program with fork(2), which copies the caller's page tables and stops its other
 * threads at their next page fault. In a server with large tables that takes many milliseconds each
 * time, so a small process does it instead.
 *
 * Invariant
 *   L1  A command has a process group of its own. The group is killed when the command ends, when its time is
 *       over, and when the server is gone.
 */
import { spawn } from "node:child_process";
import type { Finding } from "./finding.ts";

export interface Order {
  readonly id: number;
  /** Absolute path. */
  readonly program: string;
  readonly args: readonly string[];
  readonly timeoutMs: number;
}

export type Notice = { readonly id: number } & ({ readonly pid: number } | Finding);

/** The whole environment of a command. The server's own may contain secrets. */
export const ENVIRONMENT = { PATH: "/usr/local/bin:/usr/bin:/bin", LANG: "C.UTF-8" };
const OUTPUT_MAX = 200;
/** The wait after the exit, for output that is still in the pipes. Milliseconds. */
const DRAIN_MS = 100;

export function killGroup(pid: number): void {
  try {
    process.kill(-pid, "SIGKILL");
  } catch {
    // Its last process has ended.
  }
}

/** Runs one command. Exit code 0 means up. `onStart` gets the id of the process group. */
export function launch(order: Order, onStart: (pid: number) => void): Promise<Finding> {
  const { program, args, timeoutMs } = order;
  return new Promise<Finding>((resolve) => {
    const child = spawn(program, args, {
      cwd: "/",
      env: ENVIRONMENT,
      detached: true,
      stdio: ["ignore", "pipe", "pipe"],
    });
    child.on("error", (error) => resolve(describeStartFailure(program, error)));
    const { pid } = child;
    if (pid === undefined) return;
    onStart(pid);

    let output = "";
    const pipes = [child.stdout, child.stderr];
    const collectOutput = (part: Buffer): void => {
      if (output.length < OUTPUT_MAX) output += part.toString("utf8", 0, OUTPUT_MAX);
    };
    for (const pipe of pipes) pipe.on("data", collectOutput).on("error", () => {});

    const end = (state: Finding["state"], how: string): void => {
      clearTimeout(timer);
      for (const pipe of pipes) pipe.destroy();
      const line = output
        .trim()
        .split("\n")[0]!
        .slice(0, OUTPUT_MAX)
        .replace(/\p{C}/gu, " ")
        .trim();
      resolve({ state, reason: line === "" ? how : `${how}: ${line}` });
    };

    let timer = setTimeout(() => {
      killGroup(pid);
      end("down", `not finished within ${timeoutMs} ms`);
    }, timeoutMs);
    child.on("exit", (code, signal) => {
      killGroup(pid);
      const how = signal === null ? `exit code ${code}` : `ended by ${signal}`;
      const finish = (): void => end(code === 0 ? "up" : "down", how);
      clearTimeout(timer);
      // A process that has left the group may keep the pipes open.
      timer = setTimeout(finish, DRAIN_MS);
      child.on("close", finish);
    });
  }).catch((error) => describeStartFailure(program, error));
}

function describeStartFailure(program: string, { code, message }: NodeJS.ErrnoException): Finding {
  const why = { ENOENT: "it or its interpreter does not exist", EACCES: "it is not executable" };
  const text = why[code as keyof typeof why] ?? code ?? message;
  return { state: "abstained", reason: `${program} cannot be started: ${text}` };
}
