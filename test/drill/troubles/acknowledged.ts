// SPDX-License-Identifier: Apache-2.0
/** Troubles that are timed by a change: a kill just after it, and a disk that fills during it. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import type { Dice } from "../dice.ts";
import { askText } from "../dns.ts";
import { Broken, eventually } from "../patience.ts";
import { put, record, serversBoundBy, update } from "../records.ts";
import { breaks, type Row } from "../row.ts";
import { api, type Server, start, stop } from "../server.ts";
import { isInstalled } from "../system.ts";
import { deciders, type World } from "../world.ts";
import { fill } from "./machine.ts";

const ASK_MS = 50;

/** All answers for a name while the server starts. */
async function askDuringStart(world: World, server: Server, name: string): Promise<string[]> {
  const answers: Promise<string>[] = [];
  const ask = () => answers.push(askText(server.host.v4, name));
  const timer = setInterval(ask, ASK_MS);
  await start(world, server).finally(() => clearInterval(timer));
  ask();
  return (await Promise.all(answers)).filter((text) => text !== "TIMEOUT");
}

/** All servers are killed at once, so that none can get the change from another. */
async function killAfterChange(world: World, dice: Dice): Promise<boolean> {
  if (world.broken.size > 0) return false;
  const [name, text] = [`last${dice.seed()}.dynamic.example`, "kept"];
  const write = isInstalled("nsupdate") && dice.chance(0.5) ? update : put;
  const written = await write(world, dice.pick(deciders(world)), name, text);
  const killed = serversBoundBy(world, [written]);
  breaks(world, ...killed.map((server) => `${server.name} process`));
  await Promise.all(killed.map((server) => stop(server, "SIGKILL")));

  const answers = await Promise.all(killed.map((server) => askDuringStart(world, server, name)));
  for (const [i, server] of killed.entries()) {
    const wrong = answers[i]!.find((answer) => answer !== text);
    if (wrong === undefined) continue;
    const claim = "what was acknowledged is served from the first answer after a crash";
    throw new Broken("D1", claim, `${server.name}: ${name} is "${wrong}"`);
  }
  await record(world, name, [written]);
  return true;
}

/** The voter is needed for a majority as soon as it is back. */
async function returnFromFullDisk(world: World, dice: Dice): Promise<boolean> {
  if (world.broken.size > 0) return false;
  const fleet = await api(deciders(world)[0]!, "GET", "/api/v1/fleet");
  const leaderName = fleet.status === 200 && JSON.parse(fleet.text).leader;
  const leader = deciders(world).find(({ name }) => name === leaderName);
  if (leader === undefined) return false;

  const others = deciders(world).filter((server) => server !== leader);
  const [full, third] = dice.some(others, 2) as [Server, Server];
  breaks(world, "stored state", `${full.name} disk`, `${full.name} process`);
  const ballast = join(full.state, "ballast");
  fill(ballast);
  // Together they are larger than a page, so the write of one ends in its middle.
  const names = Array.from({ length: 12 }, () => `full${dice.seed()}.dynamic.example`);
  const write = async (server: Server, name: string) => {
    const written = await put(world, server, name, "k".repeat(400));
    await record(world, name, [written]);
    return written.result;
  };
  await Promise.all(names.map((name) => write(leader, name)));

  await stop(full, "SIGTERM");
  rmSync(ballast);
  breaks(world, `${leader.name} process`);
  await stop(leader, "SIGKILL");
  world.endings.push(() => start(world, leader));
  await start(world, full);
  await eventually("D2", "a voter counts again when its disk has room", async () => {
    return (await write(third, names[0]!)) === "done" ? null : `${third.name} takes no record`;
  });
  return true;
}

export const acknowledgedTroubles: readonly Row[] = [
  { name: "SIGKILL just after a change", run: killAfterChange },
  {
    name: "voter returns from a full disk",
    fits: (shape) => shape.kind === "raft",
    run: returnFromFullDisk,
  },
];
