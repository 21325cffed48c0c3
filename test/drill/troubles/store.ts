// SPDX-License-Identifier: Apache-2.0
/** Losses of the store and of servers, and the commands with which an operator repairs them. */

import { existsSync, rmSync, statSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import type { Dice } from "../dice.ts";
import { joinByToken } from "../identities.ts";
import { Broken, eventually } from "../patience.ts";
import { put, record } from "../records.ts";
import { breaks, isCluster, isSingle, type Row } from "../row.ts";
import { command, type Server, start, stop } from "../server.ts";
import { deciders, type World } from "../world.ts";
import { markLedger } from "../writers.ts";
import { aimed, damaged, startAgain } from "./process.ts";

export const archiveOf = ({ folder }: Server): string => join(folder, "backup.tar");

function removeStore({ state }: Server, endings = ["", "-wal", "-shm"]): void {
  for (const ending of endings) rmSync(join(state, `store.db${ending}`), { force: true });
}

function spoilStore(server: Server): void {
  const file = join(server.state, "store.db");
  if (!existsSync(file)) return;
  removeStore(server, ["-wal", "-shm"]);
  writeFileSync(file, Buffer.alloc(statSync(file).size, "x"));
}

export async function mustSucceed(world: World, server: Server, ...args: string[]): Promise<void> {
  const { code, text } = await command(world, server, args);
  if (code !== 0) throw new Broken("D2", `azimuth ${args[0]} works`, `${server.name}: ${text}`);
}

/** Both commands need a configuration without errors, and a disk with room. */
export function losesState(world: World, { name, hasTypo }: Server): boolean {
  if (hasTypo || world.typos.size > 0) return false;
  return breaks(world, "stored state", `${name} disk`, `${name} state`, `${name} typo`);
}

/** The record that is written after the backup is gone, and the serial rises nevertheless. */
async function restoreSingle(world: World, server: Server, dice: Dice): Promise<boolean> {
  if (!losesState(world, server)) return false;
  const allowLoss = markLedger(world.model);
  await mustSucceed(world, server, "backup", archiveOf(server), "--force");
  const name = `later${dice.seed()}.dynamic.example`;
  await put(world, server, name, "lost");
  world.model.records.set(name, new Set(["NXDOMAIN"]));
  await stop(server, "SIGKILL");
  const isSpoiled = dice.chance(0.5);
  if (isSpoiled) spoilStore(server);
  const raise = isSpoiled ? ["--raise-serials", "1000"] : [];
  await mustSucceed(world, server, "restore", archiveOf(server), "--force", ...raise);
  allowLoss();
  return startAgain(world, server, dice);
}

/** The backup may be one of an earlier scene. It changes nothing for the cluster. */
async function restoreInCluster(world: World, server: Server, dice: Dice): Promise<boolean> {
  if (!losesState(world, server)) return false;
  if (!existsSync(archiveOf(server))) await mustSucceed(world, server, "backup", archiveOf(server));
  const writer = dice.pick(deciders(world));
  const name = `later${dice.seed()}.dynamic.example`;
  if (writer !== undefined) await record(world, name, [await put(world, writer, name, "kept")]);
  await stop(server, "SIGKILL");
  await mustSucceed(world, server, "restore", archiveOf(server), "--force", "--outside");
  return startAgain(world, server, dice);
}

/** Two servers are lost for good. They return as new ones, with the stores that they had. */
async function recover(world: World, dice: Dice): Promise<boolean> {
  // Only without troubles is the survivor known to have all that was acknowledged.
  if (world.broken.size > 0) return false;
  const [survivor, ...lost] = dice.some(deciders(world), 3) as [Server, ...Server[]];
  breaks(world, "stored state", "membership", ...lost.map(({ name }) => `${name} process`));
  const allowLoss = markLedger(world.model);
  await eventually("D2", "without troubles a change succeeds", async () => {
    const { result } = await put(world, survivor, "barrier.dynamic.example", `b${dice.seed()}`);
    return result === "done" ? null : `${survivor.name} takes no record`;
  });
  await Promise.all(lost.map((server) => stop(server, "SIGKILL")));
  await eventually("D2", "a survivor can be recovered", async () => {
    const { code, text } = await command(world, survivor, ["fleet", "recover", "--yes"]);
    return code === 0 ? null : text;
  });
  allowLoss();
  // A copy of the old cluster's folder would need an operator again.
  for (const { folder } of world.servers) {
    rmSync(join(folder, "backup"), { recursive: true, force: true });
  }
  for (const server of lost) {
    world.broken.add(`${server.name} state`);
    rmSync(join(server.state, "cluster"), { recursive: true });
    if (dice.chance(0.5)) await addAgain(world, survivor, server);
    else world.endings.push(() => addAgain(world, survivor, server));
  }
  return true;
}

async function addAgain(world: World, survivor: Server, server: Server): Promise<void> {
  if (world.shape.hasTokens) {
    await eventually("D1", "a recovered cluster takes new servers", async () => {
      const { code, text } = await joinByToken(world, server, survivor);
      return code === 0 ? null : text;
    });
    return start(world, server);
  }

  await start(world, server);
  const args = ["fleet", "add", server.name, `${server.host.v4}:5301`];
  await eventually("D1", "a recovered cluster takes new servers", async () => {
    const { code, text } = await command(world, survivor, args);
    return code === 0 || /already/.test(text) ? null : text;
  });
}

export const storeTroubles: readonly Row[] = [
  { name: "store lost", fits: isCluster, run: damaged((server) => removeStore(server)) },
  { name: "store damaged", fits: isCluster, run: damaged(spoilStore) },
  {
    name: "store removed under a running server",
    fits: isCluster,
    run: aimed((world, server) => {
      if (!breaks(world, "stored state", `${server.name} disk`)) return false;
      removeStore(server, [""]);
      return true;
    }),
  },
  { name: "backup restored", fits: isSingle, run: aimed(restoreSingle) },
  { name: "backup restored in a cluster", fits: isCluster, run: aimed(restoreInCluster) },
  { name: "majority lost and recovered", fits: (shape) => shape.kind === "raft", run: recover },
];
