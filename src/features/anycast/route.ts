// SPDX-License-Identifier: Apache-2.0
/**
 * Chooses the driver for the configured BGP daemon: BIRD, GoBGP, ExaBGP, or a program of the
 * operator.
 *
 * The daemon may be restarted, or somebody may change the route by hand. So its state is read from time
 * to time, and corrected.
 */
import { execFile } from "node:child_process";
import type { AnycastConfig } from "../../state/config/node/anycast.ts";
import { createBird } from "./bird.ts";
import type { Route, Run } from "./daemon.ts";
import { type Ask, connectExabgp, createExabgp } from "./exabgp.ts";
import { createGobgp } from "./gobgp.ts";

/** How long a daemon may take for a command. Milliseconds. */
const COMMAND_MS_MAX = 5000;
/**
 * The operator's program cannot report its state, so it is run again after this time. Milliseconds.
 */
const REPEAT_MS = 10_000;

/** The connection to ExaBGP outlives reloads, because there is only one standard input. */
let exabgp: Ask | undefined;

export function openRoute(anycast: AnycastConfig): Route {
  const { through, prefixes, command } = anycast;
  switch (through) {
    case "bird":
      return createBird(anycast);
    case "gobgp":
      return createGobgp(anycast, runProgram);
    case "exabgp":
      exabgp ??= connectExabgp(process.stdin, (text) => void process.stdout.write(text));
      return createExabgp(anycast, exabgp);
    case "command": {
      const texts = prefixes.map(({ text }) => text);
      return {
        pollMs: REPEAT_MS,
        read: async () => null,
        set: async (announced) => {
          await runProgram(command, [announced ? "announce" : "withdraw", ...texts]);
        },
      };
    }
  }
}

const runProgram: Run = (command, args) =>
  new Promise((resolve, reject) => {
    execFile(command, args, { timeout: COMMAND_MS_MAX }, (error, stdout, stderr) => {
      if (error === null) return resolve(stdout);
      const output = (stderr.trim() || stdout.trim()).split("\n").at(-1);
      const why = error.killed ? `no answer within ${COMMAND_MS_MAX / 1000} s` : error.message;
      reject(new Error(`${command}: ${output || why}`));
    });
  });
