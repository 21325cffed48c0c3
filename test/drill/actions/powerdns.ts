// SPDX-License-Identifier: Apache-2.0
/** A client of the PowerDNS API, which changes a record, its comment and a dynamic record at once. */
import {
  dynamicContent,
  poolOf,
  replace,
  SERVER,
} from "../../support/migration/powerdns-client.ts";
import { ask, askText, show } from "../dns.ts";
import { Broken, eventually, forAll, type Objection } from "../patience.ts";
import { outcomeOf, record, serversBoundBy } from "../records.ts";
import type { Row } from "../row.ts";
import { api, type Reply, type Server } from "../server.ts";
import { deciders, type World } from "../world.ts";

export const POWERDNS_ZONE = "pdns.example";
const TEXT = `text.${POWERDNS_ZONE}`;
const DYNAMIC = `dynamic.${POWERDNS_ZONE}`;

/** The text of a request tells its address. */
const addressOf = (text: string): string => `192.0.2.${1 + (Number(text.slice(1)) % 250)}`;

/** As octoDNS does, it creates the zone if that is missing. */
async function sync(server: Server, text: string): Promise<Reply> {
  const dynamic = dynamicContent("A", { only: poolOf(addressOf(text)) }, [{ pool: "only" }]);
  const rrsets = [
    { ...replace(`${TEXT}.`, "TXT", `"${text}"`), comments: [{ account: "", content: text }] },
    replace(`${DYNAMIC}.`, "LUA", dynamic),
  ];
  const name = `${POWERDNS_ZONE}.`;
  const reply = await api(server, "PATCH", `${SERVER}/zones/${name}`, { rrsets });
  if (reply.status !== 404) return reply;
  const zone = { name, kind: "Master", nameservers: ["ns1.example.org."], rrsets };
  return api(server, "POST", `${SERVER}/zones`, zone);
}

async function hasAllParts({ name, host }: Server): Promise<Objection> {
  const text = await askText(host.v4, TEXT);
  const address = show(await ask(host.v4, DYNAMIC, "A"));
  if ([text, address].includes("TIMEOUT")) return null;
  const expected = text === "REFUSED" ? text : addressOf(text);
  return address === expected ? null : `${name} has "${text}" with ${address}, not ${expected}`;
}

/** When the troubles have ended. The model checks the text. */
export async function patchesAreWhole({ model, servers }: World): Promise<void> {
  if (!model.records.has(TEXT)) return;
  await eventually("D1", "a PATCH is made as a whole or not at all", () =>
    forAll(servers, hasAllParts),
  );
}

export const powerDnsActions: readonly Row[] = [
  {
    name: "sync by the PowerDNS API",
    async run(world, dice) {
      const server = dice.pick(deciders(world));
      if (server === undefined) return false;
      const text = `p${dice.seed()}`;
      const reply = await sync(server, text);
      world.note(`${server.name}: sync with "${text}" → ${reply.status}: ${reply.text}`);
      // This API cannot name the servers that were not reached.
      const writes = [{ server, text, result: outcomeOf(reply).result }];
      await record(world, TEXT, writes, "REFUSED");
      if (world.model.records.get(TEXT)!.size > 1) return true;
      const objection = await forAll(serversBoundBy(world, writes), hasAllParts);
      if (objection === null) return true;
      throw new Broken("D2", "all parts of an acknowledged PATCH are served", objection);
    },
  },
];
