// SPDX-License-Identifier: Apache-2.0
/** Secondaries that come and go by API: a catalog, and a zone whose signatures are replaced. */
import { askSigned, keysOf, validate } from "../../support/dnssec/validate.ts";
import { ask } from "../dns.ts";
import { PEERS } from "../network.ts";
import { eventually, forAll } from "../patience.ts";
import { API_CATALOG, API_MEMBER, RESIGNED } from "../primaries.ts";
import type { Row } from "../row.ts";
import { api } from "../server.ts";
import { deciders, type World } from "../world.ts";

const toggle =
  (zone: string, settings: object): Row["run"] =>
  async (world, dice) => {
    const servers = deciders(world);
    if (servers.length === 0) return false;
    const server = dice.pick(servers);
    const body = { zone, settings: { primaries: [PEERS.steady], ...settings } };
    const { status, text } = dice.chance(0.7)
      ? await api(server, "POST", "/api/v1/zones", body)
      : await api(server, "DELETE", `/api/v1/zones/${zone}`);
    world.note(`${server.name}: add or delete ${zone} → ${status}: ${text}`);
    return true;
  };

export const secondaryActions: readonly Row[] = [
  { name: "add or delete a catalog by API", run: toggle(API_CATALOG, { catalog: true }) },
  {
    name: "add or delete a secondary that replaces signatures",
    fits: (shape) => shape.isSigned === true,
    run: toggle(RESIGNED, { dnssec: "takeover" }),
  },
];

/** When the troubles have ended. */
export async function secondariesAreServed(world: World): Promise<void> {
  const exists = async (zone: string) =>
    (await api(world.servers[0]!, "GET", `/api/v1/zones/${zone}`)).status === 200;
  await eventually("D1", "all servers serve the secondaries that the API has", () =>
    forAll(world.servers, async ({ name, host }) => {
      for (const [zone, served] of [
        [API_CATALOG, API_MEMBER],
        [RESIGNED, RESIGNED],
      ]) {
        const isServed = (await ask(host.v4, `source.${served}`, "TXT")).values.length > 0;
        if (isServed !== (await exists(zone)))
          return `${name}: ${served} is ${isServed ? "" : "not "}served`;
      }
      if (!(await exists(RESIGNED))) return null;
      const at = { host: host.v4, port: 53 };
      const reply = await askSigned(at, `source.${RESIGNED}`, "TXT");
      const objection = reply === null ? "no answer" : validate(reply, await keysOf(at, RESIGNED));
      return objection === null ? null : `${name}: ${RESIGNED}: ${objection}`;
    }),
  );
}
