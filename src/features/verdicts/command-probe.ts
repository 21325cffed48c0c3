// SPDX-License-Identifier: Apache-2.0
/**
 * Runs probes of the kind `command`, in which the exit code of a program decides whether an
 * endpoint is up. It passes the commands to the launcher process (launcher.ts), a limited number at
 * a time.
 *
 * Invariants
 *   C1  Only programs in the folder `node.commands` run. That key is never shared, so the operator of a
 *       machine decides what a revision of the cluster can run there.
 *   C2  A failure that is not the command's result, such as a missing program or a full queue,
 *       counts against no endpoint: the prober abstains.
 *   C3  The queue is short, because each entry occupies one of the prober's limited rounds.
 */
import { type ChildProcess, spawn } from "node:child_process";
import { join } from "node:path";
import { PROGRAM_NAME } from "../../base/common/probe.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { CAP_NET_RAW, dropCapabilities } from "../../base/system/capabilities.ts";
import type { ProbeTarget } from "../../steering/health/types.ts";
import type { Finding, OutsideRunner } from "./finding.ts";
import { killGroup, type Notice, type Order } from "./launcher.ts";

export interface CommandOptions {
  /** Absolute path; null if the server runs no commands. */
  readonly folder: string | null;
  /** Path of workers/launcher.ts. */
  readonly launcher: string;
}

export const RUNNING_MAX = 32;
export const WAITING_MAX = 256;
/** Least time between starts of the launcher, each of which forks the server. Milliseconds. */
const RESTART_MS = 5000;
/**
 * A launcher that exceeds a command's time limit by this much is considered hung, and is killed.
 */
const LATE_MS = 10_000;

interface Running {
  /** Null until the launcher has reported the command's process. */
  pid: number | null;
  readonly end: (finding: Finding) => void;
}

export function createCommandProbes({ folder, launcher: entry }: CommandOptions): OutsideRunner {
  const launcher = createLauncher(entry);
  const waiting: (() => void)[] = [];
  let running = 0;

  const run = async ({ probe, address }: ProbeTarget): Promise<Finding> => {
    const [name = "", ...args] = probe.command!;
    if (folder === null) return abstain("commands do not run on this server: set node.commands");
    if (!PROGRAM_NAME.test(name))
      return abstain("a command must be the name of a file in the folder node.commands");
    if (address === "")
      return {
        state: "unknown",
        reason: "the endpoint has no address or name to pass to the command",
      };

    if (waiting.length >= WAITING_MAX)
      return abstain("too many commands are queued: raise intervalMs");
    if (running < RUNNING_MAX) running += 1;
    else await new Promise<void>((resume) => waiting.push(resume));

    const { timeoutMs } = probe;
    const finding = await launcher.run({ program: join(folder, name), args, timeoutMs });
    // The slot passes directly to the next waiting command.
    const next = waiting.shift();
    if (next === undefined) running -= 1;
    else next();
    return finding;
  };

  return { setTargets: (targets) => launcher.setWanted(targets.length > 0), run };
}

const abstain = (reason: string): Finding => ({ state: "abstained", reason });
const GONE = abstain("the process that starts commands has ended");

function createLauncher(entry: string) {
  const running = new Map<number, Running>();
  let child: ChildProcess | null = null;
  let startAt = 0;
  let lastId = 0;
  // False while there are no command probes.
  let isWanted = true;

  const start = (): ChildProcess => {
    const [program, args] = dropCapabilities(process.execPath, [entry], [CAP_NET_RAW]);
    startAt = performance.now() + RESTART_MS;
    const spawned = spawn(program, args, {
      env: {},
      stdio: ["ignore", "ignore", "ignore", "ipc"],
    });

    const onEnd = (): void => {
      if (child !== spawned) return;
      child = null;
      for (const { pid, end } of running.values()) {
        if (pid !== null) killGroup(pid);
        end(GONE);
      }
    };

    return spawned
      .on("error", onEnd)
      .on("exit", onEnd)
      .on("message", (notice: Notice) => {
        const command = running.get(notice.id);
        if (command === undefined) return;
        if ("pid" in notice) command.pid = notice.pid;
        else command.end(notice);
      });
  };

  return {
    setWanted(wanted: boolean): void {
      isWanted = wanted;
      if (wanted || child === null) return;
      child.kill();
      startAt = 0;
    },
    run: (order: Omit<Order, "id">): Promise<Finding> =>
      new Promise<Finding>((resolve) => {
        if (isWanted && performance.now() >= startAt) child ??= start();
        const launcher = child;
        if (!launcher?.connected) return resolve(GONE);

        lastId += 1;
        const id = lastId;
        const timer = setTimeout(() => launcher.kill("SIGKILL"), order.timeoutMs + LATE_MS);
        const end = ({ state, reason }: Finding): void => {
          clearTimeout(timer);
          running.delete(id);
          resolve({ state, reason });
        };

        running.set(id, { pid: null, end });
        // A failure to send is ignored: it means that the launcher has ended, which `onEnd`
        // handles.
        launcher.send({ id, ...order }, () => {});
      }).catch((error) => abstain(reasonOf(error))),
  };
}
