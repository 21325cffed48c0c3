// SPDX-License-Identifier: Apache-2.0
/** Troubles of lookups: of the source, of the resolver, of the way to them, and of their thread. */
import { listEndpoint } from "../actions/outside.ts";
import type { Dice } from "../dice.ts";
import { dropPackets, OUTSIDE } from "../network.ts";
import { FAULTS } from "../outside.ts";
import { breaks, hasOutside, isCluster, type Row } from "../row.ts";
import { api } from "../server.ts";
import { deciders, type World } from "../world.ts";
import { killThread } from "./threads.ts";

/** Names are asked for every ten seconds. */
const NEXT_QUESTION_MS = 12_000;

function failing(id: "source" | "resolver"): Row["run"] {
  return (world, dice) => {
    if (!breaks(world, `outside ${id}`)) return false;
    const [mock, fault] = [world.outside![id], dice.pick(FAULTS[id])];
    world.note(`its fault: ${fault}`);
    mock.fail(fault);
    world.endings.push(() => mock.fail(null));
    return true;
  };
}

/** The list changes afterwards, so another server has to stand in. */
async function cutOffLeader(world: World, dice: Dice): Promise<boolean> {
  const asked = dice.pick(deciders(world));
  if (asked === undefined) return false;
  const { status, text } = await api(asked, "GET", "/api/v1/fleet");
  const leader =
    status === 200 && world.servers.find(({ name }) => name === JSON.parse(text).leader);
  if (!leader || !breaks(world, "outside way")) return false;
  world.note(`aimed at ${leader.name}`);
  world.endings.push(dropPackets(leader.host, OUTSIDE));
  return listEndpoint(world, dice);
}

export const outsideTroubles: readonly Row[] = [
  { name: "source fails", fits: hasOutside, run: failing("source"), lastsMs: 4000 },
  {
    name: "resolver of hosts fails",
    fits: hasOutside,
    run: failing("resolver"),
    lastsMs: NEXT_QUESTION_MS,
  },
  {
    name: "leader cannot look up",
    fits: (shape) => hasOutside(shape) && isCluster(shape),
    run: cutOffLeader,
  },
  {
    name: "discovery thread killed",
    fits: hasOutside,
    run: killThread("discovery", "outside thread"),
  },
];
