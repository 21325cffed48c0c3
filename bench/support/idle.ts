// SPDX-License-Identifier: Apache-2.0
/** When a server has done its work: all of its threads and processes have slept for a while. */
import { readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { treeOf } from "../peers/process.ts";

const STEP_MS = 100;
const STILL_STEPS = 12;

/** The sampler of a profile never sleeps. */
const PROFILED = process.argv.some((arg) => /--cpu-prof|^--profile$/.test(arg));

export interface Idle {
  /** Processor time since the start of the server, that of ended threads and children included. */
  readonly cpuMs: number;
  /** When it was last seen at work, by `performance.now`. */
  readonly at: number;
}

/** Resolves when nothing has run for more than a second. */
export async function untilIdle(pid: number): Promise<Idle> {
  let still = 0;
  let last = spentMs(pid);
  let at = performance.now();
  while (still < STILL_STEPS) {
    await pause(STEP_MS);
    const cpu = spentMs(pid);
    // Timers and polls of an idle server take some milliseconds now and then.
    if (cpu - last > (PROFILED ? 60 : 20) || (!PROFILED && treeOf(pid).some(isRunning))) {
      still = 0;
      at = performance.now();
    } else still += 1;
    last = cpu;
  }
  return { cpuMs: last, at };
}

/** In steps of a tick, 10 ms. */
export function spentMs(pid: number): number {
  return treeOf(pid).reduce((sum, one) => {
    const fields = statOf(`/proc/${one}`);
    // Its own, and that of children that have ended, each of user and system.
    return sum + fields.slice(11, 15).reduce((ticks, field) => ticks + Number(field), 0) * 10;
  }, 0);
}

function isRunning(pid: number): boolean {
  const tasks = `/proc/${pid}/task`;
  const states = unlessEnded(() => readdirSync(tasks)).map((task) => statOf(join(tasks, task))[0]);
  return states.includes("R") || states.includes("D");
}

/** The fields behind the name of a process or thread. */
function statOf(folder: string): readonly string[] {
  return unlessEnded(() => {
    const text = readFileSync(join(folder, "stat"), "utf8");
    return text.slice(text.lastIndexOf(")") + 2).split(" ");
  });
}

/** A thread or a child can end while it is read. */
function unlessEnded(read: () => readonly string[]): readonly string[] {
  try {
    return read();
  } catch {
    return [];
  }
}
