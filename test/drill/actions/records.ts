// SPDX-License-Identifier: Apache-2.0
/** Actions that change records at run time, on any server and beside edits of the zone's file. */
import { readFileSync } from "node:fs";
import { open } from "node:fs/promises";
import { join } from "node:path";
import { apply, nextConfig, reload } from "../change.ts";
import type { Dice } from "../dice.ts";
import { askText } from "../dns.ts";
import { latest, ROLE_ZONES } from "../model.ts";
import { Broken } from "../patience.ts";
import { acme, expectWritten, outcomeOf, put, record, update } from "../records.ts";
import type { Row } from "../row.ts";
import { api, command, type Server } from "../server.ts";
import { isInstalled, replaceFile } from "../system.ts";
import { deciders, running, type World } from "../world.ts";

/** Texts as people have them, and at their limits. */
const TEXTS = ["plain", "two words", "v=DMARC1; p=reject", "(parentheses)", "k".repeat(400)];
/** The first character of a challenge: each kind that base64url has. */
const INITIALS = [..."Az9-_"];
/** Longer than the error of any clock. */
const LASTING = ["--for", "24h"];
/** The name that both the file and the writers change. */
const EDITED = "edited.dynamic.example";

const anyName = (dice: Dice): string => `r${dice.below(4)}.dynamic.example`;
const anyValue = (dice: Dice): string => `${dice.pick(INITIALS)}x${dice.seed()}`.padEnd(43, "A");

/** A writer on one server: now and then on a follower, which must refuse all but an UPDATE. */
function writer(run: (world: World, server: Server, dice: Dice) => Promise<unknown>): Row["run"] {
  return async (world, dice) => {
    const server = dice.pick(dice.chance(0.15) ? running(world) : deciders(world));
    if (server !== undefined) await run(world, server, dice);
    return server !== undefined;
  };
}

/** Gives the name EDITED a new text in the file, with the same serial. Null if it is not in force. */
async function editFile(world: World, server: Server): Promise<string | null> {
  const config = nextConfig(world, {});
  if (server.kind !== "single") {
    const edition = `edition${config.version}`;
    return (await apply(world, server, { ...config, edition })).code === 0 ? edition : null;
  }
  // A flush may have rewritten the file.
  const file = join(server.folder, "dynamic.zone");
  const text = readFileSync(file, "utf8");
  const edition = `edition${text.length}`;
  const next = `${text.replace(/^edited\b/gm, ";$&")}edited 60 TXT "${edition}"\n`;
  if (text.length % 2 === 0) replaceFile(file, next);
  else {
    // A slow writer pauses where the file is a valid zone that lacks most records.
    const halfEnd = next.indexOf("\n", next.search(/\sNS\s/)) + 1;
    const handle = await open(file, "w");
    await handle.write(next.slice(0, halfEnd));
    await reload(world, server);
    await handle.write(next.slice(halfEnd));
    await handle.close();
  }
  return (await reload(world, server)).code === 0 ? edition : null;
}

export const recordActions: readonly Row[] = [
  {
    name: "UPDATE",
    run: (world, dice) =>
      isInstalled("nsupdate") &&
      writer(async (_, server) => {
        const [name, text] = [anyName(dice), `u${dice.seed()}`];
        await record(world, name, [await update(world, server, name, text)]);
        // Whether these updates return with the role is open; a secondary must not have them.
        for (const zone of ROLE_ZONES.filter((one) => latest(world.model).roles[one] === "file")) {
          await update(world, server, `updated.${zone}`, text);
        }
      })(world, dice),
  },
  {
    name: "put a record by API",
    run: writer(async (world, server, dice) => {
      const name = anyName(dice);
      await record(world, name, [await put(world, server, name, dice.pick(TEXTS))]);
    }),
  },
  {
    name: "add and remove a REFLECT record",
    run: writer(async (world, server, dice) => {
      const name = `who${dice.seed()}.dynamic.example`;
      const path = `/api/v1/zones/dynamic.example/records/${name}/REFLECT`;
      const added = outcomeOf(await api(server, "PUT", path, { ttl: 60, data: ["subnet TXT"] }));
      // That is the answer to a query without a client subnet. A signed zone does not reflect.
      const text = world.shape.isSigned ? "NODATA" : "0.0.0.0";
      await record(world, name, [{ server, text, ...added }]);
      if (added.result !== "done" || dice.chance(0.5)) return;
      const removed = outcomeOf(await api(server, "DELETE", path));
      await record(world, name, [{ server, text: "NXDOMAIN", ...removed }]);
    }),
  },
  {
    name: "write on all servers at once",
    async run(world, dice) {
      const servers = deciders(world).flatMap((server) => [server, server]);
      const writes = servers.map(async (server) => {
        const send = dice.chance(0.5) && isInstalled("nsupdate") ? update : put;
        const name = anyName(dice);
        return { name, ...(await send(world, server, name, `w${dice.seed()}`)) };
      });
      for (const [name, own] of Map.groupBy(await Promise.all(writes), (one) => one.name)) {
        await record(world, name, own);
      }
      return servers.length > 0;
    },
  },
  {
    name: "answer an ACME challenge",
    run: writer(async (world, server, dice) => {
      const [host, text] = [`host${dice.seed()}.dynamic.example`, anyValue(dice)];
      const name = `_acme-challenge.${host}`;
      const result = await acme(world, server, ["add", host, text, ...LASTING]);
      await record(world, name, [{ server, text, result }]);
      if (result !== "done" || dice.chance(0.5)) return;
      const other = dice.pick(deciders(world)) ?? server;
      const removed = await acme(world, other, ["remove", host, text]);
      await record(world, name, [{ server: other, text: "NXDOMAIN", result: removed }]);
    }),
  },
  {
    name: "answer two challenges of one name at once",
    async run(world, dice) {
      const servers = [dice.pick(deciders(world)), dice.pick(deciders(world))];
      if (servers[0] === undefined) return false;
      const host = `host${dice.seed()}.dynamic.example`;
      const values = [anyValue(dice), anyValue(dice)].sort();
      const writes = await Promise.all(
        values.map(async (text, i) => {
          const server = servers[i]!;
          return {
            server,
            text,
            result: await acme(world, server, ["add", host, text, ...LASTING]),
          };
        }),
      );
      const done = writes.filter(({ result }) => result === "done").map(({ text }) => text);
      const texts = [values.join(", "), ...(done.length > 0 ? [done.join(", ")] : values)];
      if (done.length === 0) texts.push("NXDOMAIN");
      world.model.records.set(`_acme-challenge.${host}`, new Set(texts));
      await expectWritten(world, `_acme-challenge.${host}`, writes, texts);
      return true;
    },
  },
  {
    name: "let an ACME challenge expire",
    run: writer(async (world, server, dice) => {
      // Without the others a server cannot know that its clock is wrong.
      if (world.broken.has(`${server.name} clock`)) return;
      const host = `host${dice.seed()}.dynamic.example`;
      await acme(world, server, ["add", host, anyValue(dice), "--for", "2s"]);
      world.model.records.set(`_acme-challenge.${host}`, new Set(["NXDOMAIN"]));
    }),
  },
  {
    name: "edit the file of a zone with updates",
    async run(world, dice) {
      const server = dice.pick(deciders(world));
      if (server === undefined) return false;
      const { result } = await put(world, server, EDITED, `w${dice.seed()}`);
      const edition = await editFile(world, server);
      if (result === "failed") world.model.doubtful.set(EDITED, []);
      if (edition === null || world.model.doubtful.has(EDITED)) return true;
      const served = await askText(server.host.v4, EDITED);
      if (served !== edition && served !== "TIMEOUT") {
        const seen = `${server.name}: ${EDITED} is "${served}", not "${edition}"`;
        throw new Broken("D2", "the file wins a conflict about the data of an RRset", seen);
      }
      const last = await put(world, server, EDITED, `w${dice.seed()}`);
      if (last.result === "failed") world.model.doubtful.set(EDITED, []);
      await expectWritten(world, EDITED, [last], [last.text]);
      return true;
    },
  },
  {
    name: "flush a zone",
    run: writer((world, server) => command(world, server, ["zone", "flush", "dynamic.example"])),
  },
];
