// SPDX-License-Identifier: Apache-2.0
/** Actions that change records: on the server itself, and on its primaries. */
import { askText } from "./dns.ts";
import { TSIG_SECRET } from "./files.ts";
import { latest, ROLE_ZONES } from "./model.ts";
import { Broken } from "./patience.ts";
import { publishCatalog, publishPrimaries } from "./primaries.ts";
import { isSingle, type Row } from "./row.ts";
import { api, command, type Server } from "./server.ts";
import { isInstalled, run } from "./system.ts";
import { running, type World } from "./world.ts";

/** Texts as people have them, and at their limits. */
const TEXTS = ["plain", "two words", "v=DMARC1; p=reject", "(parentheses)", "k".repeat(400)];
/** The first character of a challenge: each kind that base64url has. */
const INITIALS = [..."Az9-_"];

/** Tells the model of a change of one text. What is acknowledged must be served at once. */
async function record(world: World, server: Server, name: string, text: string, isDone: boolean) {
  const { records } = world.model;
  const before = isDone ? [] : (records.get(name) ?? ["NXDOMAIN"]);
  records.set(name, new Set([...before, text]));
  if (!isDone) return;
  const served = await askText(server.host.v4, name);
  if (served !== text && served !== "TIMEOUT") {
    const seen = `${name} is "${served}", not "${text}"`;
    throw new Broken("D2", "an acknowledged record is served as it was sent", seen);
  }
}

async function nsupdate(world: World, server: Server, name: string, text: string) {
  const zone = name.slice(name.indexOf(".") + 1);
  const input = `server ${server.host.v4}\nzone ${zone}\ndelete ${name} TXT\nadd ${name} 60 TXT ${text}\nsend\n`;
  const line = ["nsupdate", "-v", "-t", "60", "-y", `hmac-sha256:update:${TSIG_SECRET}`];
  const { code, text: output } = await run(line, { input, timeoutMs: 90_000 });
  world.note(`nsupdate ${name} ${text} → ${code}: ${output}`);
  return code === 0;
}

function notifyAll(world: World, peer: "second" | "steady", zones: readonly string[]): void {
  for (const { host } of world.servers) {
    for (const zone of zones) void world.peers[peer].notify(host.v4, zone);
  }
}

export const zoneActions: readonly Row[] = [
  {
    name: "UPDATE",
    fits: isSingle,
    async run(world, dice) {
      const [server] = running(world);
      if (server === undefined || !isInstalled("nsupdate")) return false;
      const [name, text] = [`r${dice.below(4)}.dynamic.example`, `u${dice.seed()}`];
      await record(world, server, name, text, await nsupdate(world, server, name, text));
      // Whether these updates return with the role is open; a secondary must not have them.
      for (const zone of ROLE_ZONES.filter((one) => latest(world.model).roles[one] === "file")) {
        await nsupdate(world, server, `updated.${zone}`, text);
      }
      return true;
    },
  },
  {
    name: "put a record by API",
    fits: isSingle,
    async run(world, dice) {
      const [server] = running(world);
      if (server === undefined) return false;
      const [name, text] = [`r${dice.below(4)}.dynamic.example`, dice.pick(TEXTS)];
      const path = `/api/v1/zones/dynamic.example/records/${name}/TXT`;
      const { status } = await api(server, "PUT", path, { ttl: 60, data: [text] });
      world.note(`PUT ${name} "${text}" → ${status}`);
      const isRefused = status >= 400 && status < 500;
      if (!isRefused) await record(world, server, name, text, status === 200);
      return true;
    },
  },
  {
    name: "answer an ACME challenge",
    fits: isSingle,
    async run(world, dice) {
      const [server] = running(world);
      if (server === undefined) return false;
      const host = `host${dice.seed()}.dynamic.example`;
      const value = `${dice.pick(INITIALS)}x${dice.seed()}`.padEnd(43, "A");
      for (const verb of dice.chance(0.5) ? ["add"] : ["add", "remove"]) {
        const { code, text } = await command(world, server, ["acme", verb, host, value]);
        if (code === 2) throw new Broken("D2", "the commands of the manual are valid", text);
        const served = verb === "add" ? value : "NXDOMAIN";
        await record(world, server, `_acme-challenge.${host}`, served, code === 0);
        if (code !== 0) break;
      }
      return true;
    },
  },
  {
    name: "flush a zone",
    fits: isSingle,
    async run(world) {
      const [server] = running(world);
      if (server !== undefined) await command(world, server, ["zone", "flush", "dynamic.example"]);
      return server !== undefined;
    },
  },
  {
    name: "edit a zone on the primaries",
    run(world, dice) {
      world.model.primarySerial += dice.pick([1, 1, 1000, -500]);
      world.model.primarySerial = Math.abs(world.model.primarySerial) || 1;
      world.note(`the primaries have serial ${world.model.primarySerial}`);
      publishPrimaries(world);
      if (dice.chance(0.5)) notifyAll(world, "second", ["received.example", ...ROLE_ZONES]);
      return true;
    },
  },
  {
    name: "change the members of a catalog",
    run(world, dice) {
      const zone = dice.pick(ROLE_ZONES);
      if (!world.model.members.delete(zone)) world.model.members.add(zone);
      publishCatalog(world);
      if (dice.chance(0.5)) notifyAll(world, "steady", ["catalog.example"]);
      return true;
    },
  },
];
