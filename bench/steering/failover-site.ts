// SPDX-License-Identifier: Apache-2.0
/**
 * The network that failover-time.ts takes apart: POPs with machines, each of which is an HTTP listener
 * on an address of its own on loopback, and clients beside every POP.
 */
import { createServer, type Server } from "node:http";
import { stringify } from "yaml";
import { freePort } from "../../test/support/ports.ts";
import { APEX } from "../support/zones.ts";

export const POPS = 200;
const MACHINES = 3;

export const popIndexes = Array.from({ length: POPS }, (_, pop) => pop);

/** Addresses of a POP's machines: answers carry them, and probes go there. */
export function machinesOf(pop: number): readonly string[] {
  return Array.from({ length: MACHINES }, (_, i) => `127.1.${pop}.${i + 1}`);
}

/** The network of the clients whose nearest POP it is: 24 bits. */
export function clientsOf(pop: number): Uint8Array {
  return Uint8Array.of(10, pop, 0);
}

/** Probes and policy have their defaults, but for the picker: `all` names every machine at once. */
export function resourcesText(port: number): string {
  const byPop = <T>(make: (pop: number) => T): Record<string, T> =>
    Object.fromEntries(popIndexes.map((pop) => [`p${pop}`, make(pop)]));
  const machines = popIndexes.flatMap((pop) =>
    machinesOf(pop).map((v4, i) => [`p${pop}-${i}`, { pop: `p${pop}`, v4 }]),
  );
  return stringify({
    pops: {
      ...byPop((pop) => ({
        latitude: (pop % 20) * 6 - 57,
        longitude: Math.floor(pop / 20) * 36 - 170,
      })),
      cloud: { latitude: 0, longitude: 0 },
    },
    probes: { web: { kind: "http", port } },
    pools: {
      web: { probes: ["web"], endpoints: Object.fromEntries(machines) },
      // Without it the dead would answer again as soon as nothing lives.
      backup: { endpoints: { copy: { pop: "cloud", v4: "192.0.2.1" } } },
    },
    maps: {
      world: {
        networks: byPop((pop) => ({ prefixes: [`10.${pop}.0.0/16`], location: `p${pop}` })),
        default: "EU",
      },
    },
    policies: { www: { pools: ["web", "backup"], picker: "all" } },
    zones: { [APEX.slice(0, -1)]: { file: "bench.zone", steer: { www: "www" } } },
  });
}

export interface Machines {
  readonly port: number;
  /** Closes the listener and all of its connections: new ones are refused. */
  stop(address: string): void;
  /** From now on it accepts connections and never answers. */
  hang(address: string): void;
  stopAll(): void;
}

export async function startMachines(): Promise<Machines> {
  const port = await freePort();
  const servers = new Map<string, Server>();
  const hanging = new Set<string>();
  for (const address of popIndexes.flatMap(machinesOf)) {
    const server = createServer((_, response) => {
      if (!hanging.has(address)) response.end();
    });
    await new Promise<void>((resolve) => {
      server.listen(port, address, resolve);
    });
    servers.set(address, server);
  }
  const stop = (address: string): void => {
    servers.get(address)?.close();
    servers.get(address)?.closeAllConnections();
  };
  return {
    port,
    stop,
    hang: (address) => hanging.add(address),
    stopAll: () => [...servers.keys()].forEach(stop),
  };
}
