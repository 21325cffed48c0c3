// SPDX-License-Identifier: Apache-2.0
/** Actions that move clients: drains, endpoints that die and return, load. */
import type { Dice } from "../dice.ts";
import { LHR_CAPACITY } from "../endpoints.ts";
import { FAMILIES, type Forced, MACHINES, machinesWith, POPS } from "../model.ts";
import { Broken } from "../patience.ts";
import { isCluster, type Row } from "../row.ts";
import { command, type Server } from "../server.ts";
import { deciders, type World } from "../world.ts";

export const DEMANDS = [LHR_CAPACITY / 2, LHR_CAPACITY * 2];

async function force(world: World, server: Server, pop: string, state: Forced, dice: Dice) {
  const { forced, disturbed, unsettled } = world.model;
  const before = forced[pop]!;
  const end = before.has("down") ? ["force", "auto"] : ["undrain"];
  const verb = { draining: ["drain"], down: ["force", "down"], none: end }[state];
  const duration = state !== "none" && dice.chance(0.5) ? ["--for", "1h"] : [];
  forced[pop] = new Set([...before, state]);
  disturbed.add(pop);
  if (forced[pop].has("down")) disturbed.add(`${pop} down`);
  const { code, text } = await command(world, server, [...verb, pop, ...duration]);
  if (/was not changed/.test(text)) forced[pop] = before;
  else if (code !== 0) unsettled.add(pop);
  else if (!unsettled.has(pop)) forced[pop] = new Set([state]);
}

function forceOne(state: Forced): Row["run"] {
  return async (world, dice) => {
    const server = dice.pick(deciders(world));
    if (server === undefined) return false;
    await force(world, server, dice.pick(POPS), state, dice);
    expectLastPop(world);
    return true;
  };
}

function expectLastPop({ model }: World): void {
  if (POPS.every((pop) => [...model.forced[pop]!].join() === "down")) {
    throw new Broken("D3", "the last POP is not forced down", "both commands have succeeded");
  }
}

function setDead({ model, note }: World, addresses: readonly string[], isDead: boolean): boolean {
  for (const address of addresses) {
    model.dead[isDead ? "add" : "delete"](address);
    model.disturbed.add(address);
  }
  note(`dead: ${[...model.dead].join(", ")}`);
  return addresses.length > 0;
}

export const trafficActions: readonly Row[] = [
  { name: "drain", run: forceOne("draining") },
  { name: "force down", run: forceOne("down") },
  {
    name: "drain and undrain",
    async run(world, dice) {
      const pop = dice.pick(POPS);
      for (const state of ["draining", "none"] as const) {
        const server = dice.pick(deciders(world));
        if (server === undefined) return false;
        await force(world, server, pop, state, dice);
      }
      return true;
    },
  },
  { name: "end a forced state", run: forceOne("none") },
  {
    name: "force from two servers at once",
    fits: isCluster,
    async run(world, dice) {
      const servers = dice.some(deciders(world), 2);
      if (servers.length < 2) return false;
      const state = () => dice.pick(["down", "down", "draining"] as const);
      await Promise.all(POPS.map((pop, i) => force(world, servers[i]!, pop, state(), dice)));
      expectLastPop(world);
      return true;
    },
  },
  {
    name: "endpoints die",
    run(world, dice) {
      const [pop, family] = [dice.pick(POPS), dice.pick(FAMILIES)];
      const both = ({ id }: { id: string }) => FAMILIES.map((one) => `${id} ${one}`);
      const victims = dice.pick([
        both(dice.pick(MACHINES)),
        MACHINES.filter((machine) => machine.pop === pop).flatMap(both),
        machinesWith(family).map(({ id }) => `${id} ${family}`),
        [`${dice.pick(machinesWith(family)).id} ${family}`],
      ]);
      return setDead(world, victims, true);
    },
  },
  { name: "endpoints return", run: (world) => setDead(world, [...world.model.dead], false) },
  {
    name: "load moves",
    fits: (shape) => shape.load !== null,
    run({ endpoints }) {
      endpoints.demand = DEMANDS.find((demand) => demand !== endpoints.demand)!;
      endpoints.hasMoved = true;
      return true;
    },
  },
];
