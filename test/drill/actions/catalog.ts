// SPDX-License-Identifier: Apache-2.0
/** Zones that come and go by API, and the produced catalog that has to list them. */
import { createHash } from "node:crypto";
import { ask } from "../dns.ts";
import { PRODUCED_CATALOG } from "../files.ts";
import { eventually, forAll } from "../patience.ts";
import type { Row } from "../row.ts";
import { api } from "../server.ts";
import { deciders, type World } from "../world.ts";

const ZONES = ["listed0.example", "listed1.example", "listed2.example"];

export const catalogActions: readonly Row[] = [
  {
    name: "add or delete a member of the produced catalog",
    fits: (shape) => shape.hasManyZones,
    async run(world, dice) {
      const servers = deciders(world);
      if (servers.length === 0) return false;
      const [server, zone] = [dice.pick(servers), dice.pick(ZONES)];
      const { status } = dice.chance(0.6)
        ? await api(server, "POST", "/api/v1/zones", { zone, nameservers: ["ns.invalid"] })
        : await api(server, "DELETE", `/api/v1/zones/${zone}`);
      world.note(`${server.name}: add or delete ${zone} → ${status}`);
      return true;
    },
  },
];

function memberName(zone: string): string {
  const labels = zone.split(".").map((label) => String.fromCharCode(label.length) + label);
  const id = createHash("sha1").update(`${labels.join("")}\0`);
  return `${id.digest("hex")}.zones.${PRODUCED_CATALOG}`;
}

/** When the troubles have ended. */
export async function catalogListsTheZones(world: World): Promise<void> {
  if (!world.shape.hasManyZones) return;
  await eventually("D1", "the produced catalog lists the zones, with one serial", async () => {
    const serials = new Set<string>();
    const objection = await forAll(world.servers, async ({ name, host }) => {
      serials.add(String((await ask(host.v4, PRODUCED_CATALOG, "SOA")).values));
      for (const zone of [...ZONES, "calm.example"]) {
        const isServed = (await ask(host.v4, zone, "SOA")).values.length > 0;
        const isListed = (await ask(host.v4, memberName(zone), "PTR")).values[0] === zone;
        if (isServed !== isListed) return `${name}: ${zone} is ${isListed ? "" : "not "}listed`;
      }
      return null;
    });
    return objection ?? (serials.size === 1 ? null : `the serials are ${[...serials]}`);
  });
}
