// SPDX-License-Identifier: Apache-2.0
/**
 * The machines of an example: small web servers on loopback, one for each endpoint that its
 * configuration has probed here. A machine that is stopped closes its sockets for real, so the probes
 * see what they would see of a dead one.
 */
import { createServer, type RequestListener, type Server } from "node:http";
import { continentOf } from "../src/base/common/countries.ts";
import type { DesiredState } from "../src/steering/resource/types.ts";

export interface Machines {
  /** Carries out `stop fra`, `start fra1` and the like; gives words on what came of it. */
  obey(words: readonly string[]): Promise<string>;
  /** One line for each POP, with its machines. */
  list(): string;
}

/** One port of a machine. */
export interface Listener {
  readonly machine: string;
  readonly pop: string;
  /** Words that mean it: its machine, POP, pool, continent, and `all`. */
  readonly names: readonly string[];
  readonly host: string;
  readonly port: number;
  /** Without it, every request gets the name of the machine. */
  readonly serve?: RequestListener;
  server: Server | null;
}

/** Starts the machines of a configuration; rejects if a port is taken. */
export function startMachines(state: DesiredState): Promise<Machines> {
  return runListeners(listenersOf(state));
}

/** Opens them all. The caller may change the list later. */
export async function runListeners(listeners: readonly Listener[]): Promise<Machines> {
  for (const listener of listeners) await open(listener);
  const namedBy = (what: string): readonly Listener[] =>
    listeners.filter(({ names }) => names.includes(what));
  return {
    async obey([verb, what = ""]) {
      if (verb !== "stop" && verb !== "start") return `"stop fra", "start fra", "list" or "quit"`;
      const named = namedBy(what);
      if (named.length === 0) {
        const pops = [...new Set(listeners.map(({ pop }) => pop))].join(", ");
        return `there is no ${what}; try a POP (${pops}), a machine, a pool, a continent or all`;
      }
      for (const listener of named) await (verb === "start" ? open(listener) : close(listener));
      const machines = [...new Set(named.map(({ machine }) => machine))].join(", ");
      return verb === "stop"
        ? `stopped: ${machines}; clients get others within a few seconds`
        : `started: ${machines}; their clients return gradually`;
    },
    list() {
      const pops = [...new Set(listeners.map(({ pop }) => pop))];
      return pops.map((pop) => `${pop.padEnd(8)}${machinesOf(namedBy(pop))}`).join("\n");
    },
  };
}

/** Addresses and ports that probes go to; pools that share a machine and a port share the listener. */
function listenersOf({ pops, pools, probes }: DesiredState): readonly Listener[] {
  const countries = new Map(pops.map(({ id, country }) => [id, country]));
  const byAddress = new Map<string, Listener>();
  for (const pool of pools) {
    const ports = probes.filter(({ id }) => pool.probes.includes(id)).map(({ port }) => port);
    for (const { id: machine, pop, probeAddress: host, probePort } of pool.endpoints) {
      if (host === null) continue;
      const continent = continentOf(countries.get(pop) ?? "") ?? "";
      const names = [machine, pop, pool.id, continent, "all"].filter((name) => name !== "");
      for (const port of probePort === 0 ? ports : [probePort]) {
        byAddress.set(`${host} ${port}`, { machine, pop, names, host, port, server: null });
      }
    }
  }
  return [...byAddress.values()];
}

export function open(listener: Listener): Promise<void> {
  if (listener.server !== null) return Promise.resolve();
  const { machine, host, port, serve } = listener;
  const server = createServer(serve ?? ((_, response) => response.end(`this is ${machine}\n`)));
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen(port, host, () => {
      listener.server = server;
      resolve();
    });
  });
}

export function close(listener: Listener): Promise<void> {
  const { server } = listener;
  listener.server = null;
  if (server === null) return Promise.resolve();
  return new Promise((resolve) => {
    server.close(() => resolve());
    server.closeAllConnections();
  });
}

/** `fra1 up, fra2 down, fra3 partly`: partly means that one of its services is stopped. */
function machinesOf(listeners: readonly Listener[]): string {
  const byMachine = Map.groupBy(listeners, ({ machine }) => machine);
  const states = [...byMachine].map(([machine, own]) => {
    const running = own.filter(({ server }) => server !== null).length;
    return `${machine} ${running === 0 ? "down" : running === own.length ? "up" : "partly"}`;
  });
  return states.join(", ");
}
