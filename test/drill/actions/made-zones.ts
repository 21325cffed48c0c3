// SPDX-License-Identifier: Apache-2.0
/** Actions that create and delete zones by API, on any server that takes changes. */
import type { Dice } from "../dice.ts";
import { ask } from "../dns.ts";
import { Broken, eventually, forAll } from "../patience.ts";
import { outcomeOf, record } from "../records.ts";
import type { Row } from "../row.ts";
import { api, type Reply, type Server } from "../server.ts";
import { deciders, type World } from "../world.ts";

export const MADE_ZONES = ["made1.example", "made2.example"];
/** A zone is made with one of these names. The others must not be left of an earlier zone. */
const LABELS = ["a", "b", "c"];

/** Tells the model what each name of the zone is, or may be. */
async function recordZone(
  world: World,
  server: Server,
  zone: string,
  textOf: (label: string) => string,
  reply: Reply,
): Promise<void> {
  for (const label of LABELS) {
    const write = { server, text: textOf(label), ...outcomeOf(reply) };
    await record(world, `${label}.${zone}`, [write], "REFUSED");
  }
}

/** A refusal must fit one of the states that are possible. */
function expectPossible({ model }: World, zone: string, exists: boolean): void {
  const texts = [...(model.records.get(`${LABELS[0]}.${zone}`) ?? ["REFUSED"])];
  if (texts.some((text) => (text !== "REFUSED") === exists)) return;
  const seen = `${zone} ${exists ? "exists" : "does not exist"}, says the API`;
  throw new Broken("D1", "the API knows of every acknowledged zone, and of no deleted one", seen);
}

function aimed(
  run: (world: World, server: Server, zone: string, dice: Dice) => Promise<void>,
): Row["run"] {
  return async (world, dice) => {
    const servers = deciders(world);
    if (servers.length > 0) await run(world, dice.pick(servers), dice.pick(MADE_ZONES), dice);
    return servers.length > 0;
  };
}

/** With these a request waits for its turn in the budget of memory, and is on record while it runs. */
const LARGE_ZONE_NAMES = 3000;

async function create(
  world: World,
  server: Server,
  zone: string,
  dice: Dice,
  moreNames = 0,
): Promise<void> {
  const [own, text] = [dice.pick(LABELS), `z${dice.seed()}`];
  const records = [{ name: `${own}.${zone}`, type: "TXT", ttl: 60, data: [text] }];
  for (let i = 0; i < moreNames; i++)
    records.push({ name: `h${i}.${zone}`, type: "A", ttl: 60, data: ["192.0.2.1"] });
  const settings = { allowTransfer: ["192.0.2.0/24"] };
  const body = { zone, nameservers: ["ns1.example.org"], records, settings };
  const reply = await api(server, "POST", "/api/v1/zones", body);
  world.note(
    `${server.name}: create ${zone} with ${own} "${text}" → ${reply.status}: ${reply.text}`,
  );
  if (reply.status === 409) return expectPossible(world, zone, true);
  if (reply.status === 201) expectPossible(world, zone, false);
  await recordZone(world, server, zone, (label) => (label === own ? text : "NXDOMAIN"), reply);
}

async function remove(world: World, server: Server, zone: string): Promise<void> {
  const reply = await api(server, "DELETE", `/api/v1/zones/${zone}`);
  world.note(`${server.name}: delete ${zone} → ${reply.status}: ${reply.text}`);
  if (reply.status === 404) return expectPossible(world, zone, false);
  await recordZone(world, server, zone, () => "REFUSED", reply);
}

const [PARENT, CHILD] = ["parent.example", "child.parent.example"];
/** A DS is added only when caches have forgotten the unsigned zone. */
const QUICK_APEX =
  "$TTL 1\n@ SOA ns.invalid. admin.invalid. 1 3600 600 86400 1\n@ NS ns.invalid.\n";

/** The troubles come between the two, so the DS must still be known as Azimuth's own after them. */
async function addOrRemoveChild(world: World, dice: Dice): Promise<boolean> {
  if (world.broken.size > 0) return false;
  const server = dice.pick(deciders(world));
  const add = (zone: string) =>
    api(server, "POST", "/api/v1/zones", {
      zone,
      text: QUICK_APEX,
      settings: { dnssec: "nested" },
    });

  const parent = await add(PARENT);
  if (parent.status !== 201 && parent.status !== 409) return false;
  const added = await add(CHILD);
  const reply =
    added.status === 409 ? await api(server, "DELETE", `/api/v1/zones/${CHILD}`) : added;
  world.note(`${server.name}: add or remove ${CHILD} → ${reply.status}: ${reply.text}`);
  if (reply.status < 200 || reply.status >= 300) return false;

  await eventually("D1", "a delegation and its DS come and go with their zone", () =>
    forAll(world.servers, async ({ name, host }) => {
      const { rcode, values } = await ask(host.v4, CHILD, "DS");
      const isRight = reply === added ? values.length === 1 : rcode === "NXDOMAIN";
      return isRight ? null : `${name} answers ${rcode} with ${values.length} DS`;
    }),
  );
  return true;
}

export const madeZoneActions: readonly Row[] = [
  {
    name: "add or remove a signed child zone",
    fits: ({ isSigned }) => isSigned === true,
    run: addOrRemoveChild,
  },
  { name: "create a zone", run: aimed(create) },
  {
    name: "replace a zone by a large one",
    run: aimed(async (world, server, zone, dice) => {
      await remove(world, server, zone);
      await create(world, server, zone, dice, LARGE_ZONE_NAMES);
    }),
  },
  { name: "delete a zone", run: aimed(remove) },
  {
    name: "delete a zone and create it again",
    run: aimed(async (world, server, zone, dice) => {
      await remove(world, server, zone);
      await create(world, dice.pick([server, ...deciders(world)]), zone, dice);
    }),
  },
];
