// SPDX-License-Identifier: Apache-2.0
/** Troubles that end one thread on all servers that have it. */
import { appendFileSync, readFileSync } from "node:fs";
import { setTimeout as pause } from "node:timers/promises";
import { killFile } from "../killer.ts";
import { slowdown } from "../patience.ts";
import { breaks, type Row } from "../row.ts";

const KILL_MS = 1000;

export function killThread(name: string, thing = `${name} thread`): Row["run"] {
  return async (world) => {
    const killed = () => readFileSync(killFile(world.folder, "killed", name), "utf8");
    const before = killed();
    if (!breaks(world, thing)) return false;
    appendFileSync(killFile(world.folder, "kill", name), "\n");
    const end = performance.now() + KILL_MS * slowdown();
    while (killed() === before && performance.now() < end) await pause(100);
    world.note(`killed in the processes: ${killed().slice(before.length)}`);
    return killed() !== before;
  };
}

export const threadTroubles: readonly Row[] = [
  { name: "failover thread killed", run: killThread("failover") },
  { name: "control thread killed", run: killThread("control") },
];
