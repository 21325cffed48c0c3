// SPDX-License-Identifier: Apache-2.0
/** A client of the PowerDNS API, which changes a record, its comment and a dynamic record at once. */
import { dynamicContent, poolOf, replace, SERVER } from "../support/powerdns-client.ts";
import { ask, askText } from "./dns.ts";
import { Broken } from "./patience.ts";
import type { Row } from "./row.ts";
import { api, type Server } from "./server.ts";
import { deciders, running, type World } from "./world.ts";

const ZONE = "pdns.example";
const TEXT = `text.${ZONE}`;
const DYNAMIC = `dynamic.${ZONE}`;

/** As octoDNS does, it creates the zone if that is missing. */
async function sync(server: Server, text: string, address: string): Promise<number> {
  const dynamic = dynamicContent("A", { only: poolOf(address) }, [{ pool: "only" }]);
  const rrsets = [
    { ...replace(`${TEXT}.`, "TXT", `"${text}"`), comments: [{ account: "", content: text }] },
    replace(`${DYNAMIC}.`, "LUA", dynamic),
  ];
  const { status } = await api(server, "PATCH", `${SERVER}/zones/${ZONE}.`, { rrsets });
  if (status !== 404) return status;
  const zone = { name: `${ZONE}.`, kind: "Master", nameservers: ["ns1.example.org."], rrsets };
  return (await api(server, "POST", `${SERVER}/zones`, zone)).status;
}

async function expectServed({ name, host }: Server, text: string, address: string): Promise<void> {
  const served = await askText(host.v4, TEXT);
  const { rcode, values } = await ask(host.v4, DYNAMIC, "A");
  if (served === "TIMEOUT" || rcode === "TIMEOUT") return;
  if (served === text && values.join() === address) return;
  const seen = `${name} has "${served}" and ${values}, not "${text}" and ${address}`;
  throw new Broken("D2", "all parts of an acknowledged PATCH are served", seen);
}

export const powerDnsActions: readonly Row[] = [
  {
    name: "sync by the PowerDNS API",
    async run(world: World, dice) {
      const servers = deciders(world);
      if (servers.length === 0) return false;
      const [server, seed] = [dice.pick(servers), dice.seed()];
      const [text, address] = [`p${seed}`, `192.0.2.${1 + (seed % 250)}`];
      const status = await sync(server, text, address);
      world.note(`${server.name}: sync ${ZONE} with "${text}" and ${address} → ${status}`);
      const isDone = status === 201 || status === 204;
      const before = isDone ? [] : (world.model.records.get(TEXT) ?? ["REFUSED"]);
      world.model.records.set(TEXT, new Set([...before, text]));
      // Without troubles success speaks for all servers and followers.
      const servedBy = world.broken.size === 0 ? running(world) : [server];
      for (const one of isDone ? servedBy : []) await expectServed(one, text, address);
      return true;
    },
  },
];
