// SPDX-License-Identifier: Apache-2.0
/** Troubles that end, stop or replace a process, and what may happen to its state meanwhile. */
import { cpSync, existsSync, globSync, readdirSync, rmSync } from "node:fs";
import { join } from "node:path";
import { keepsDecisions } from "../decisions.ts";
import type { Dice } from "../dice.ts";
import { ANYCAST } from "../network.ts";
import { Broken, eventually } from "../patience.ts";
import { breaks, isCluster, isSingle, type Row } from "../row.ts";
import {
  api,
  command,
  processesOf,
  type Server,
  signal,
  spawnVerb,
  start,
  stop,
} from "../server.ts";
import { canShiftClock, shiftedClock } from "../system.ts";
import { running, type World } from "../world.ts";

/** A trouble that is aimed at one running server. */
export function aimed(run: (world: World, server: Server, dice: Dice) => ReturnType<Row["run"]>) {
  return (world: World, dice: Dice) => {
    const server = dice.pick(running(world));
    if (server === undefined) return false;
    world.note(`aimed at ${server.name}`);
    return run(world, server, dice);
  };
}

/** Starts it again at once, or when the troubles end. */
export async function startAgain(world: World, server: Server, dice: Dice): Promise<boolean> {
  world.broken.add(`${server.name} process`);
  if (dice.chance(0.5)) await start(world, server);
  else world.endings.push(() => start(world, server));
  return true;
}

/** Stops the server and does `damage` to its state. A cluster survives that on one server. */
export function damaged(damage: (server: Server, dice: Dice, world: World) => void): Row["run"] {
  return aimed(async (world, server, dice) => {
    if (!breaks(world, "stored state", `${server.name} disk`, `${server.name} state`)) return false;
    // Without its state a server has no last good configuration to go around a typo.
    if (server.hasTypo || world.typos.size > 0) return false;
    await stop(server, "SIGKILL");
    damage(server, dice, world);
    return startAgain(world, server, dice);
  });
}

/** Certificates stay, wherever they are. */
function empty(folder: string): void {
  for (const name of readdirSync(folder))
    if (name !== "identity") rmSync(join(folder, name), { recursive: true });
}

async function upgrade(world: World, server: Server): Promise<void> {
  const next = 1 - server.program;
  const before = processesOf(server);
  server.life += 1;
  server.status = "starting";
  const { code, text } = await command(world, server, ["upgrade", "--wait", "90"], next);
  if (code === 0) server.program = next;
  const { version } = world.programs[server.program]!;
  await eventually("D2", "the exit code of an upgrade tells which version runs", async () => {
    const pids = processesOf(server);
    if (pids.length !== 1 || before.includes(pids[0]!) === (code === 0)) {
      return `processes ${before} have become ${pids} after: ${text}`;
    }
    // Clients may hold all descriptors.
    if (world.broken.has(`${server.name} descriptors`)) return null;
    const status = await api(server, "GET", "/api/v1/status");
    const isRight = status.status === 200 && JSON.parse(status.text).version === version;
    return isRight ? null : `${server.name} is not version ${version} after: ${text}`;
  });
  if (code !== 0 && world.broken.size === 1) throw new Broken("D2", "an upgrade works", text);
  server.status = "running";
}

export const processTroubles: readonly Row[] = [
  {
    name: "SIGKILL",
    run: aimed(async (world, server, dice) => {
      await stop(server, "SIGKILL");
      return startAgain(world, server, dice);
    }),
  },
  {
    name: "SIGSTOP",
    run: aimed((world, server) => {
      world.broken.add(`${server.name} process`);
      server.status = "frozen";
      signal(server, "SIGSTOP");
      world.endings.push(() => {
        signal(server, "SIGCONT");
        server.status = "running";
      });
      return true;
    }),
  },
  {
    name: "restart",
    run: aimed(async (world, server) => {
      world.broken.add(`${server.name} process`);
      await keepsDecisions(world, server, async () => {
        await stop(server, "SIGTERM");
        await start(world, server);
      });
      return true;
    }),
  },
  {
    // All steps run on present data, as they do when an interrupted migration is repeated.
    name: "migration",
    run: aimed(async (world, server) => {
      // It needs a disk with room.
      if (world.broken.size > 0) return false;
      world.broken.add(`${server.name} process`);
      await keepsDecisions(world, server, async () => {
        await stop(server, "SIGTERM");
        rmSync(join(server.state, "format"));
        await start(world, server);
      });
      const [copy] = globSync(join(server.state, "before-upgrade-*"));
      if (copy === undefined)
        throw new Broken("D2", "a migration keeps the old state", server.name);
      rmSync(copy, { recursive: true });
      return true;
    }),
  },
  {
    name: "upgrade",
    run: aimed(async (world, server) => {
      world.broken.add(`${server.name} upgrade`);
      await keepsDecisions(world, server, () => upgrade(world, server));
      return true;
    }),
  },
  {
    name: "majority killed",
    fits: (shape) => shape.kind === "raft",
    async run(world, dice) {
      const members = running(world).filter(({ kind }) => kind === "member");
      for (const server of dice.some(members, dice.pick([2, 3]))) {
        world.broken.add(`${server.name} process`);
        await stop(server, "SIGKILL");
        world.endings.push(() => start(world, server));
      }
      return members.length > 0;
    },
  },
  {
    name: "saved table lost",
    fits: isSingle,
    run: damaged(({ state }) => rmSync(join(state, "table.azimuth"), { force: true })),
  },
  {
    name: "state folder lost",
    fits: isCluster,
    run: damaged(({ state }, dice, world) => {
      const folder = dice.pick([state, join(state, "cluster")]);
      // With an empty folder it is a first start, which needs all addresses.
      const lacksAddress = [ANYCAST.v4, ANYCAST.v6].some((one) => world.broken.has(one));
      empty(lacksAddress ? join(state, "cluster") : folder);
    }),
  },
  {
    name: "state folder restored",
    fits: isCluster,
    run: damaged(({ state, folder }) => {
      empty(state);
      if (existsSync(join(folder, "backup"))) {
        cpSync(join(folder, "backup"), state, { recursive: true });
      }
    }),
  },
  {
    name: "clock off",
    fits: isCluster,
    run: aimed(async (world, server, dice) => {
      if (!canShiftClock || !breaks(world, `${server.name} clock`)) return false;
      const restartWith = async (env: Server["env"]) => {
        await stop(server, "SIGTERM");
        server.env = env;
        await start(world, server);
      };
      await restartWith(shiftedClock(dice.pick(["-2h", "+2h"])));
      const isOutvoting = [...world.broken].filter((one) => one.endsWith(" clock")).length === 2;
      // A majority with a wrong clock has been believed. Only the operator can say which time is right.
      if (isOutvoting) world.endings.unshift(() => confirmClocks(world));
      world.endings.push(() => restartWith({}));
      return true;
    }),
  },
  {
    name: "announcer killed",
    fits: (shape) => shape.hasAnycast,
    run(world) {
      const server = world.servers[0]!;
      world.broken.add("announcer");
      signal(server, "SIGKILL", "announce");
      spawnVerb(world, server, "announce");
      return true;
    },
  },
  {
    name: "etcd killed",
    fits: (shape) => shape.kind === "etcd",
    async run(world, dice) {
      if (!breaks(world, "etcd")) return false;
      await world.etcd!.kill();
      if (dice.chance(0.5)) await world.etcd!.start();
      else world.endings.push(() => world.etcd!.start());
      return true;
    },
  },
  {
    name: "etcd restored",
    fits: (shape) => shape.kind === "etcd",
    async run(world) {
      // What only etcd and servers that are away have cannot be kept by anybody.
      const members = world.servers.filter(({ kind }) => kind === "member");
      const troubled = members.filter(({ name }) => {
        return [...world.broken].some((thing) => thing.startsWith(name));
      });
      if (troubled.length > 1 || !breaks(world, "etcd", "stored state")) return false;
      await world.etcd!.kill();
      await world.etcd!.restore();
      await world.etcd!.start();
      return true;
    },
  },
];

async function confirmClocks(world: World): Promise<void> {
  for (const server of world.servers) await command(world, server, ["dnssec", "confirm", "clock"]);
}
