// SPDX-License-Identifier: Apache-2.0
/** Troubles of a server's machine: disks, descriptors, files with typos, addresses. */
import { closeSync, constants, openSync, rmSync, writeSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { dirname, join } from "node:path";
import { ask } from "../dns.ts";
import { ANYCAST, DRILL } from "../network.ts";
import { eventually } from "../patience.ts";
import { breaks, type Row } from "../row.ts";
import { DESCRIPTORS_MAX } from "../server.ts";
import { sh } from "../system.ts";
import { writeFiles } from "../world.ts";
import { aimed } from "./process.ts";

const RECONNECT_MS = 1000;

/** Appends line ends until a file system or a pipe takes no more. */
export function fill(path: string): void {
  const { O_WRONLY, O_CREAT, O_APPEND, O_NONBLOCK } = constants;
  const descriptor = openSync(path, O_WRONLY | O_CREAT | O_APPEND | O_NONBLOCK);
  for (const size of [1 << 20, 1]) {
    try {
      for (const bytes = Buffer.alloc(size, "\n"); ; ) writeSync(descriptor, bytes);
    } catch (error) {
      if (!["ENOSPC", "EAGAIN"].includes(error.code)) throw error;
    }
  }
  closeSync(descriptor);
}

/** Keeps connections open, and opens them again. Returns what ends that. */
function crowd(address: string, count: number): () => void {
  const sockets: Socket[] = [];
  const renew = () => {
    for (let i = 0; i < count; i++) {
      if (sockets[i]?.destroyed === false) continue;
      sockets[i] = connect(53, address)
        .on("error", () => {})
        .resume();
    }
  };
  renew();
  const timer = setInterval(renew, RECONNECT_MS);
  return () => {
    clearInterval(timer);
    for (const socket of sockets) socket.destroy();
  };
}

export const machineTroubles: readonly Row[] = [
  {
    name: "state folder full",
    lastsMs: 5000,
    run: aimed((world, { name, state }) => {
      if (!breaks(world, `${name} disk`)) return false;
      fill(join(state, "ballast"));
      world.endings.push(() => rmSync(join(state, "ballast")));
      return true;
    }),
  },
  {
    name: "state folder read-only",
    lastsMs: 5000,
    run: aimed((world, { name, state }) => {
      if (!breaks(world, `${name} disk`)) return false;
      // A file system with open files cannot be made read-only; a view of it can.
      sh(`mount --bind -o ro ${state} ${state}`);
      world.endings.push(() => void sh(`umount --lazy ${state}`));
      return true;
    }),
  },
  {
    name: "log full",
    fits: (shape) => shape.log === "file",
    run: aimed((world, { name, log }) => {
      if (!breaks(world, `${name} log`)) return false;
      const ballast = join(dirname(log), "ballast");
      for (const path of [ballast, log]) fill(path);
      world.endings.push(() => rmSync(ballast));
      return true;
    }),
  },
  {
    name: "log not read",
    fits: (shape) => shape.log === "pipe",
    run: aimed((world, { name, log, logReader }) => {
      if (!breaks(world, `${name} log`)) return false;
      logReader!.kill("SIGSTOP");
      fill(log);
      world.endings.push(() => void logReader!.kill("SIGCONT"));
      return true;
    }),
  },
  {
    name: "few descriptors",
    run: aimed((world, { name, host }) => {
      if (!breaks(world, `${name} descriptors`)) return false;
      world.endings.push(crowd(host.v4, DESCRIPTORS_MAX + 20));
      return true;
    }),
  },
  {
    name: "typo",
    run: aimed((world, server, dice) => {
      if (world.broken.has(`${server.name} state`)) return false;
      if (!breaks(world, `${server.name} typo`)) return false;
      const files = server.kind === "single" ? ["azimuth.yaml", "example.org.zone"] : [];
      const place = dice.pick(["node", ...files]);
      world.note(`in ${place}`);
      if (place === "node") server.hasTypo = true;
      else world.typos.add(place);
      writeFiles(world, server);
      world.endings.push(() => {
        server.hasTypo = false;
        world.typos.clear();
        writeFiles(world, server);
      });
      return true;
    }),
  },
  {
    name: "anycast address gone",
    fits: (shape) => shape.hasAnycast,
    run(world, dice) {
      const { host } = world.servers[0]!;
      const address = dice.pick([ANYCAST.v4, ANYCAST.v6]);
      if (!breaks(world, address)) return false;
      const prefix = `${address}/${address === ANYCAST.v4 ? 32 : 128}`;
      host.ip(`address delete ${prefix} dev lo`);
      world.endings.push(() => host.ip(`address add ${prefix} dev lo`));
      return true;
    },
  },
  {
    name: "new address",
    fits: (shape) => shape.listensEverywhere,
    run: aimed(async (world, { name, host }) => {
      if (!breaks(world, "new address")) return false;
      const address = "192.0.2.99";
      host.ip(`address add ${address}/24 dev eth0`);
      world.endings.push(() => {
        host.ip(`address delete ${address}/24 dev eth0`);
        sh(`ip neighbour flush to ${address}`);
      });
      await eventually("D1", "a server that listens everywhere takes a new address", async () => {
        const { rcode } = await ask(address, "calm.example", "SOA");
        return rcode === "TIMEOUT" ? `${name} does not answer at ${address}` : null;
      });
      return true;
    }),
  },
  {
    name: "duplicate address",
    fits: (shape) => shape.listensEverywhere,
    run: aimed((world, { name, host }) => {
      if (!breaks(world, `${name} address`)) return false;
      // The drill's own host has it, so duplicate address detection fails.
      const prefix = `${DRILL.spare}/64`;
      host.ip(`address add ${prefix} dev eth0`);
      world.endings.push(() => host.ip(`address delete ${prefix} dev eth0`));
      return true;
    }),
  },
];
