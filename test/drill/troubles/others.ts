// SPDX-License-Identifier: Apache-2.0
/** Troubles of others: the network between servers, peers, agents, strategies. */
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { dropPackets, ETCD, OUTSIDE, PEERS, removeRoute } from "../network.ts";
import { publishPrimaries } from "../primaries.ts";
import { breaks, isCluster, type Row } from "../row.ts";
import type { World } from "../world.ts";

function failingPeer(id: keyof World["peers"]): Row["run"] {
  return (world, dice) => {
    if (!breaks(world, id)) return false;
    const peer = world.peers[id];
    peer.mode = dice.pick(["dead", "silent", "slow"] as const);
    world.note(`it is ${peer.mode}`);
    world.endings.push(() => {
      peer.mode = "well";
    });
    return true;
  };
}

export const otherTroubles: readonly Row[] = [
  {
    name: "partition",
    fits: isCluster,
    lastsMs: 4000,
    run(world, dice) {
      if (!breaks(world, "network")) return false;
      const apart = dice.some(world.servers, 1 + dice.below(2));
      const rest = world.servers.filter((server) => !apart.includes(server));
      world.note(`apart: ${apart.map(({ name }) => name)}`);
      for (const { name, host } of apart) {
        world.broken.add(`${name} network`);
        world.endings.push(dropPackets(host, ETCD));
        for (const other of rest) {
          world.endings.push(dropPackets(host, other.host.v4), dropPackets(other.host, host.v4));
        }
      }
      return true;
    },
  },
  { name: "primary fails", run: failingPeer("first"), lastsMs: 4000 },
  {
    // Also those of the bystanders: it is their right, and must harm nobody.
    name: "primaries close kept connections",
    lastsMs: 4000,
    run(world, dice) {
      const how = dice.pick(["close", "reset", "midway"] as const);
      world.note(how);
      for (const peer of Object.values(world.peers)) {
        peer.hangsUp = how;
        world.endings.push(() => {
          peer.hangsUp = null;
        });
      }
      return true;
    },
  },
  { name: "secondary fails", run: failingPeer("secondary") },
  { name: "resolver fails", run: failingPeer("resolver") },
  {
    name: "peers have no route",
    // Host names are asked for every ten seconds.
    lastsMs: 12_000,
    run(world) {
      const peers = ["first", "secondary", "resolver"] as const;
      if (!breaks(world, ...peers, "outside source", "outside resolver")) return false;
      for (const { host } of world.servers) {
        for (const address of [...peers.map((id) => PEERS[id]), OUTSIDE])
          world.endings.push(removeRoute(host, address));
      }
      return true;
    },
  },
  {
    name: "primary is behind",
    run(world) {
      if (!breaks(world, "first is behind")) return false;
      world.endings.push(() => {
        world.broken.delete("first is behind");
        publishPrimaries(world);
      });
      return true;
    },
  },
  {
    name: "agent fails",
    fits: (shape) => shape.load !== null,
    lastsMs: 8000,
    run(world, dice) {
      if (!breaks(world, "agent")) return false;
      world.endpoints.agentFault = dice.pick(["silent", "silent", "-1", '"busy"']);
      world.endings.push(() => {
        world.endpoints.agentFault = null;
      });
      return true;
    },
  },
  {
    name: "strategy fails",
    fits: (shape) => shape.hasStrategies,
    lastsMs: 6000,
    run(world) {
      if (!breaks(world, "strategy")) return false;
      writeFileSync(join(world.folder, "outage"), "");
      world.endings.push(() => rmSync(join(world.folder, "outage")));
      return true;
    },
  },
];
