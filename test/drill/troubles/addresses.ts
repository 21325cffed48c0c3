// SPDX-License-Identifier: Apache-2.0
/** A machine gets another address, or is replaced by one that has another. */
import { rmSync } from "node:fs";
import { join } from "node:path";
import type { Dice } from "../dice.ts";
import { nodeSection } from "../files.ts";
import { renumberHost } from "../network.ts";
import type { Shape } from "../plan.ts";
import type { Row } from "../row.ts";
import { type Server, stop } from "../server.ts";
import type { World } from "../world.ts";
import { aimed, startAgain } from "./process.ts";
import { archiveOf, losesState, mustSucceed } from "./store.ts";

/** With own certificates the files of all others would need a command too. The anycast route names its host. */
const fits = ({ kind, hasTokens, hasAnycast }: Shape): boolean =>
  (kind === "single" || hasTokens === true) && !hasAnycast;

/** Other troubles may follow. Those that came before would be ended at the old address. */
function begins(world: World, server: Server): boolean {
  if (world.broken.size > 0 || !losesState(world, server)) return false;
  world.broken.add(`${server.name} process`).add("membership");
  return true;
}

function renumber(world: World, server: Server): void {
  const before = world.servers.map((one) => nodeSection(world, one));
  renumberHost(server.host);

  // The drill must not write the new address into the files: that is the work of the commands.
  for (const [i, one] of world.servers.entries()) {
    const text = world.written.get(one.config)!;
    world.written.set(one.config, text.replace(before[i], nodeSection(world, one)));
  }
}

async function move(world: World, server: Server, dice: Dice): Promise<boolean> {
  if (!begins(world, server)) return false;
  const isStopped = dice.chance(0.5);
  if (isStopped) await stop(server, "SIGKILL");
  else server.status = "starting";

  renumber(world, server);
  rmSync(archiveOf(server), { force: true });
  await mustSucceed(world, server, "move", server.host.v4);
  if (isStopped) return startAgain(world, server, dice);

  server.life += 1;
  server.status = "running";
  return true;
}

async function restoreElsewhere(world: World, server: Server, dice: Dice): Promise<boolean> {
  if (!begins(world, server)) return false;
  await stop(server, "SIGKILL");
  await mustSucceed(world, server, "backup", archiveOf(server), "--force");

  renumber(world, server);
  rmSync(server.config);
  rmSync(join(server.state, "identity"), { recursive: true, force: true });
  await mustSucceed(
    world,
    server,
    "restore",
    archiveOf(server),
    "--force",
    "--address",
    server.host.v4,
  );
  rmSync(archiveOf(server));
  return startAgain(world, server, dice);
}

export const addressTroubles: readonly Row[] = [
  { name: "server moved", fits, run: aimed(move) },
  { name: "backup restored at another address", fits, run: aimed(restoreElsewhere) },
];
