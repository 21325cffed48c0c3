// SPDX-License-Identifier: Apache-2.0
/**
 * The compiled programs of two trees: answers per second, start, and memory at rest. The workloads and
 * the method are those of the comparison with other servers.
 */
import { mkdirSync } from "node:fs";
import { join } from "node:path";
import { setTimeout as pause } from "node:timers/promises";
import { buildLoad } from "../load/load.ts";
import type { Cell, PeerServer, WorkloadName } from "../peers/kinds.ts";
import { begin, configure, makeReady, probedAddress, type Ready } from "../peers/life.ts";
import { measureCell } from "../peers/measure.ts";
import { endAll, memoryOf, type Running } from "../peers/process.ts";
import { bestRun } from "../peers/result.ts";
import { azimuths } from "../peers/servers/azimuth.ts";
import { FULL } from "../peers/workloads.ts";
import { logLine } from "../support/kit.ts";
import { compileProgram } from "../support/server.ts";
import type { Rounds } from "./ratio.ts";

const SIDES = ["base", "head"] as const;
type BySide<T> = Record<(typeof SIDES)[number], T>;

/** A server returns the memory of its start to the system after a minute. */
const REST_MS = 75_000;
const IDLE_SERVERS = 3;

/** Measures both trees, with files in `folder`. Throws if a server fails. */
export async function comparePrograms(
  base: string,
  head: string,
  folder: string,
  { rounds, secs }: { readonly rounds: number; readonly secs: number },
): Promise<readonly Rounds[]> {
  const reason = buildLoad();
  if (reason !== null) throw new Error(`no load generator: ${reason}`);
  process.on("exit", endAll);
  const serverOf = (side: string, tree: string): PeerServer =>
    azimuths(compileProgram(join(folder, side), tree))[0]!;
  const servers = { base: serverOf("base", base), head: serverOf("head", head) };
  const workloads = [makeReady(folder, "W1", FULL), makeReady(folder, "W2", FULL)];
  // They rest during the rounds. Their starts also fill Node's compile cache.
  const idle = await startIdle(servers, workloads[0]!, folder);
  const restedAt = performance.now() + REST_MS;
  const cells: BySide<Cell[]> = { base: [], head: [] };
  for (let round = 1; round <= rounds; round += 1) {
    logLine(`program: round ${round} of ${rounds}`);
    for (const ready of workloads) {
      for (const side of round % 2 === 0 ? SIDES : SIDES.toReversed()) {
        const cell = await measureCell(servers[side], ready, { folder, seconds: secs, round });
        const problem = cell.failed ?? cell.trouble;
        if (problem !== undefined) throw new Error(`${side}, ${cell.workload}: ${problem}`);
        cells[side].push(cell);
      }
    }
  }
  await pause(Math.max(0, restedAt - performance.now()));
  const mib = ({ pid }: Running): number => memoryOf(pid).rssKib / 1024;
  const memory = { base: idle.base.map(mib), head: idle.head.map(mib) };
  await Promise.all([...idle.base, ...idle.head].map((running) => running.stop()));
  return [...rowsOf(cells), { name: "memory at rest", unit: "MiB", ...memory }];
}

async function startIdle(
  servers: BySide<PeerServer>,
  ready: Ready,
  folder: string,
): Promise<BySide<Running[]>> {
  const idle: BySide<Running[]> = { base: [], head: [] };
  for (let i = 0; i < IDLE_SERVERS; i += 1) {
    for (const side of SIDES) {
      const own = join(folder, `idle-${side}-${i}`);
      mkdirSync(own);
      const instance = await configure(servers[side], ready, own);
      const { running, asker } = await begin(instance, probedAddress(instance));
      asker.close();
      idle[side].push(running);
    }
  }
  return idle;
}

function rowsOf(cells: BySide<readonly Cell[]>): readonly Rounds[] {
  const figures = (workload: WorkloadName, of: (cell: Cell) => number | undefined) => {
    const values = (list: readonly Cell[]): number[] =>
      list.filter((cell) => cell.workload === workload).map((cell) => of(cell) ?? Number.NaN);
    return { base: values(cells.base), head: values(cells.head) };
  };
  const rate = (cell: Cell): number | undefined => bestRun(cell)?.rate;
  return [
    { name: "static answers", unit: "per second", isRate: true, ...figures("W1", rate) },
    { name: "steered answers", unit: "per second", isRate: true, ...figures("W2", rate) },
    { name: "start from a zone file", unit: "ms", ...figures("W1", (cell) => cell.startMs) },
    { name: "start with steering", unit: "ms", ...figures("W2", (cell) => cell.startMs) },
    { name: "start from a saved table", unit: "ms", ...figures("W1", (cell) => cell.savedStartMs) },
  ];
}
