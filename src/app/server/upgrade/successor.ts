// SPDX-License-Identifier: Apache-2.0
/** Starts and controls the new program in an upgrade, from the old one, until it has taken over. */
import { spawn } from "node:child_process";
import { accessSync, constants, existsSync, realpathSync } from "node:fs";
import { Socket } from "node:net";
import { dirname, join } from "node:path";
import type { Duplex } from "node:stream";
import { getSystemErrorName } from "node:util";
import { reasonOf } from "../../../base/common/reason.ts";
import { loadNative } from "../../../runtime/dataplane/native.ts";
import type { UpgradeRequest } from "../../../state/documents/documents.ts";
import {
  type Descriptors,
  listDescriptorNumbers,
  mapDescriptors,
} from "../restart/descriptor-store.ts";
import {
  createLink,
  HANDOVER_VARIABLE,
  LINK_DESCRIPTOR,
  type Link,
  type ToPredecessor,
  type ToSuccessor,
} from "./handover.ts";

/**
 * Returns the descriptors with the numbers that they have in the new program: after the link, in
 * their order.
 */
export function renumberDescriptors(handed: Descriptors): Descriptors {
  const numbers = listDescriptorNumbers(handed);
  return mapDescriptors(handed, (descriptor) => LINK_DESCRIPTOR + 1 + numbers.indexOf(descriptor));
}

export interface Successor {
  readonly link: Link<ToSuccessor, ToPredecessor>;
  /**
   * Waits for the new program's next message of that kind. Rejects if it gives up, ends or takes
   * too long.
   */
  receive<K extends "prepared" | "serving">(
    kind: K,
  ): Promise<Extract<ToPredecessor, { readonly kind: K }>>;
  kill(): void;
  /** Kills it; resolves when it has ended. */
  end(): Promise<void>;
}

/**
 * A shell script that starts a program (`$0`, with the arguments `$@`) and ends, so that the
 * program belongs to process 1 at once. systemd follows the main process of a service only if that
 * is its own child. Otherwise it would kill the process at a stop instead of ending it cleanly.
 */
const ORPHAN = '"$0" "$@" &';

export function startSuccessor(
  configFile: string,
  { program, node, waitMs }: UpgradeRequest,
  descriptors: readonly number[],
): Successor {
  const env: NodeJS.ProcessEnv = { ...process.env };
  // WATCHDOG_PID names this process, and would keep the new one from resetting systemd's watchdog.
  delete env["WATCHDOG_PID"];

  const script = program ?? process.argv[1]!;
  const words = [chooseNodeBinary(script, node), ...process.execArgv, script];
  const command = ["/bin/sh", "-c", ORPHAN, ...words, "serve", configFile];
  // The count in the environment includes the link.
  const { pid, stream, failure } = launch(
    command,
    { ...env, [HANDOVER_VARIABLE]: String(1 + descriptors.length) },
    descriptors,
  );
  const link = createLink<ToSuccessor, ToPredecessor>(stream);

  // The remaining time limit. It runs down only while the new program is awaited, and not while
  // this one saves its table.
  let leftMs = waitMs;
  const kill = (): void => {
    try {
      // The whole process group is killed, because the first process has ended, and the launcher
      // may have started another.
      process.kill(-pid, "SIGKILL");
    } catch {
      // It has ended, or was never there.
    }
  };

  return {
    link,
    async receive(kind) {
      const { promise: timedOut, reject } = Promise.withResolvers<never>();
      const text = `the new program was not ready within ${Math.round(waitMs / 1000)} s`;
      const since = performance.now();
      const timer = setTimeout(() => reject(new Error(text)), leftMs);
      const failed = link.next("failed").then((message) => {
        // Without a message the program has ended, which is reported below.
        if (message === null) return new Promise<never>(() => {});
        throw new Error(`the new program cannot take over: ${message.reason}`);
      });

      try {
        const received = await Promise.race([link.next(kind), failed, timedOut]);
        if (received !== null) return received as never;
        throw new Error(failure());
      } finally {
        clearTimeout(timer);
        leftMs = Math.max(1, leftMs - (performance.now() - since));
      }
    },
    kill,
    async end() {
      kill();
      // Its end of the link closes with it.
      await link.ended;
      link.close();
    },
  };
}

interface Launched {
  /** Id of the first process, and of its group; NaN if there is none. */
  readonly pid: number;
  /** Ends when all processes have ended. */
  readonly stream: Duplex;
  /** Returns the reason why it has ended. */
  readonly failure: () => string;
}

/**
 * Starts the command in a process group of its own, so that a signal from a terminal ends only this
 * process.
 */
function launch(
  command: readonly string[],
  env: NodeJS.ProcessEnv,
  descriptors: readonly number[],
): Launched {
  let failure = "the new program ended; the log has its reason";
  const { addon } = loadNative();
  if (addon !== null) {
    const variables = Object.entries(env).map(([name, value]) => `${name}=${value}`);
    const started = addon.startProgram(command, variables, Int32Array.from(descriptors));
    // A number is a negative errno.
    if (typeof started === "number")
      throw new Error(`cannot start it: ${getSystemErrorName(-started)}`);
    const [pid, fd] = started;
    return {
      pid,
      stream: new Socket({ fd, readable: true, writable: true }),
      failure: () => failure,
    };
  }

  const child = spawn(command[0]!, command.slice(1), {
    stdio: ["inherit", "inherit", "inherit", "pipe", ...descriptors],
    env,
    detached: true,
  });
  child.once("error", (error) => {
    failure = `the new program cannot be started: ${reasonOf(error)}`;
  });
  const stream = child.stdio[LINK_DESCRIPTOR] as Duplex;
  return { pid: child.pid ?? Number.NaN, stream, failure: () => failure };
}

/**
 * Chooses the Node.js for a program: the one bundled with it, else the requested one, else that of
 * this process. Any of them may have been removed, or belong to another user.
 */
function chooseNodeBinary(script: string, requested: string | null): string {
  const bundled = join(dirname(dirname(realpathIfExists(script))), "node_modules/node/bin/node");
  return [bundled, requested ?? "", process.execPath].find(isExecutable) ?? "node";
}

function realpathIfExists(path: string): string {
  return existsSync(path) ? realpathSync(path) : path;
}

function isExecutable(path: string): boolean {
  try {
    accessSync(path, constants.X_OK);
    return true;
  } catch {
    return false;
  }
}
