// SPDX-License-Identifier: Apache-2.0
/** New versions of a geographic database. The servers of a cluster must end with the same file. */
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { writeMmdb } from "../../support/steering/mmdb-writer.ts";
import { databaseFile } from "../files.ts";
import { eventually, forAll } from "../patience.ts";
import { isCluster, type Row } from "../row.ts";
import { command, type Server } from "../server.ts";
import { deciders, type World } from "../world.ts";

function versionOn(server: Server): Buffer | null {
  const file = databaseFile(server);
  return existsSync(file) ? readFileSync(file) : null;
}

async function put(world: World, server: Server, network: number): Promise<void> {
  const file = join(world.folder, "new.mmdb");
  const networks = [{ prefix: `44.0.${network}.0/24`, data: { country_code: "DE" } }];
  writeFileSync(file, writeMmdb({ networks, buildEpochSecs: Math.floor(Date.now() / 1000) }));
  await change(world, server, ["put", "country", file]);
}

async function change(world: World, server: Server, words: readonly string[]): Promise<void> {
  const { code, text } = await command(world, server, ["database", ...words]);
  if (code !== 0) world.failures.push(text);
}

/** `wanted`: any version if it is not given, since clocks decide between changes that cross. */
function allHave(world: World, wanted?: Buffer | null): Promise<void> {
  return eventually("D1", "all servers have the same version of a database", () => {
    const version = wanted ?? versionOn(world.servers[0]!);
    return forAll(world.servers, (server) =>
      String(versionOn(server)) === String(version) ? null : `${server.name} has another one`,
    );
  });
}

export const databaseActions: readonly Row[] = [
  {
    name: "put or roll back a database",
    fits: isCluster,
    async run(world, dice) {
      const isCalm = world.broken.size === 0 && deciders(world).length === 3;
      // A server keeps a first version that it gets while it is cut off.
      const hasShared = (one: Server) => existsSync(`${databaseFile(one)}.cluster`);
      const server = dice.pick(deciders(world).filter((one) => isCalm || hasShared(one)));
      if (server === undefined) return false;
      const [network, isBack] = [dice.pick([1, 2, 3, 4, 5, 6, 7, 8]), dice.pick([true, false])];
      if (isBack && existsSync(`${databaseFile(server)}.previous`)) {
        await change(world, server, ["rollback", "country"]);
      } else await put(world, server, network);
      if (isCalm) await allHave(world, versionOn(server));
      world.repairs.push(async () => {
        // The only copy may have been lost with its state folder.
        const voter = deciders(world).find(hasShared) ?? deciders(world)[0]!;
        if (!isCalm && !versionOn(server)) await put(world, voter, 0);
        await allHave(world);
      });
      return true;
    },
  },
];
