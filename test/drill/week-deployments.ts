// SPDX-License-Identifier: Apache-2.0
/** The steps of an ordinary week that replace, add and remove machines through a source of endpoints. */
import { once } from "node:events";
import { createServer, type Server } from "node:net";
import { type Answer, ask, show } from "./dns.ts";
import { startSource } from "./outside.ts";
import type { Week, Work } from "./week.ts";
import { EDGE } from "./week-files.ts";
import type { World } from "./world.ts";

/** Machines by their addresses. */
export interface Fleet {
  /** What Consul says. A `drained` machine has a critical check. */
  readonly listed: Map<string, "serving" | "drained">;
  readonly running: Map<string, Server>;
}

const QUESTION = `${EDGE.name} A`;
const ELSEWHERE = [EDGE.far, EDGE.spare];
/** A slow start moves only some of them. */
const CLIENTS = Array.from({ length: 4 }, (_, i) => `198.18.${i}.0`);
const ADDRESSES = Array.from({ length: 60 }, (_, i) => `198.51.100.${130 + i}`);
/** A list that shrinks by more would be held as a fault of the source. */
const [FEWEST, MOST] = [2, 5];
/** Long enough for the probes of a machine that does not listen yet to fail. */
const BOOT_MS = 3000;

export async function startFleet({ model }: World): Promise<Fleet> {
  const fleet = { listed: model.outside.listed, running: new Map() };
  fleet.listed.clear();
  for (const address of EDGE.first) fleet.listed.set(address, "serving");
  await boot(fleet, [...EDGE.first, ...ELSEWHERE]);
  startSource(model.outside);
  return fleet;
}

async function boot({ running }: Fleet, addresses: readonly string[]): Promise<void> {
  for (const address of addresses) {
    running.set(address, createServer((socket) => socket.destroy()).listen(EDGE.port, address));
    await once(running.get(address)!, "listening");
  }
}

const inService = ({ answers }: Week): string[] => answers[QUESTION].split(", ");

function newMachines({ dice, fleet }: Week, count: number): string[] {
  const free = ADDRESSES.filter((address) => !fleet.listed.has(address));
  return dice.some(free, count);
}

/** Asks all servers for all clients. */
async function askClients({ world }: Week): Promise<(readonly [string, Answer])[]> {
  const asked = world.servers.flatMap(({ name, host }) =>
    CLIENTS.map(async (client) => [name, await ask(host.v4, EDGE.name, "A", client)] as const),
  );
  return Promise.all(asked);
}

/** Waits until all clients get just these machines, for `waitMs` at least. Then the others are switched off. */
async function become(week: Week, next: readonly string[], waitMs = 0): Promise<void> {
  const [before, wanted] = [inService(week), next.toSorted().join(", ")];
  const endMs = performance.now() + waitMs;
  week.world.note(`to serve: ${wanted}; listed: ${[...week.fleet.listed].join(" ")}`);
  await week.holds("a deployment comes into force", async () => {
    const answers = await askClients(week);
    for (const [server, answer] of answers.filter(([, { rcode }]) => rcode !== "TIMEOUT")) {
      const strangers = answer.values.filter((one) => ![...before, ...next].includes(one));
      const seen = `${server} gives ${show(answer)} between ${before.join(", ")} and ${wanted}`;
      if (answer.values.length === 0 || strangers.some((one) => ELSEWHERE.includes(one)))
        week.object("no client leaves the POP", seen);
      else if (strangers.length > 0)
        week.object("no client gets an address that was withdrawn or never ready", seen);
    }
    const late = answers.find(([, answer]) => show(answer) !== wanted);
    if (late !== undefined) return `${late[0]} gives ${show(late[1])}, not ${wanted}`;
    return performance.now() < endMs ? "the machines are still starting" : null;
  });
  week.answers[QUESTION] = wanted;
  for (const one of before) if (!next.includes(one)) week.fleet.running.get(one)!.close();
}

/** They are listed before they listen: with a critical check, or with none. */
async function add(week: Week, added: readonly string[]): Promise<void> {
  const state = week.dice.pick(["drained", "serving"] as const);
  for (const address of added) week.fleet.listed.set(address, state);
  await become(week, inService(week), BOOT_MS);
  await boot(week.fleet, added);
  for (const address of added) week.fleet.listed.set(address, "serving");
  await become(week, [...inService(week), ...added]);
}

/** In one change of the list. The added machines listen already. */
async function replace(week: Week, old: readonly string[], added: readonly string[]) {
  await boot(week.fleet, added);
  for (const address of added) week.fleet.listed.set(address, "serving");
  for (const address of old) week.fleet.listed.delete(address);
  await become(week, [...inService(week).filter((one) => !old.includes(one)), ...added]);
}

export const DEPLOYMENTS: Work = {
  async "a rolling update"(week) {
    for (const old of inService(week)) {
      await add(week, newMachines(week, 1));
      await replace(week, [old], []);
    }
  },
  async "scale up and down"(week) {
    await add(week, newMachines(week, MOST - inService(week).length));
    await replace(week, week.dice.some(inService(week), MOST - FEWEST), []);
  },
  async "from blue to green"(week) {
    const blue = inService(week);
    await replace(week, blue, newMachines(week, FEWEST + week.dice.below(2)));
    if (week.dice.chance(0.4)) await replace(week, inService(week), blue);
  },
};
