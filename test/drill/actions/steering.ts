// SPDX-License-Identifier: Apache-2.0
/** Actions that change the endpoints of managed.calm.example by API, and steer new names. No edit of the files touches them. */
import { ask, show } from "../dns.ts";
import { MANAGED } from "../endpoints.ts";
import type { Model } from "../model.ts";
import { Broken, eventually, forAll, type Objection } from "../patience.ts";
import { outcomeOf, serversBoundBy, valuesAfter, type Write } from "../records.ts";
import type { Row } from "../row.ts";
import { api, command, type Server } from "../server.ts";
import { deciders, type World } from "../world.ts";

async function servesManaged(
  { managed }: Model,
  server: Server,
  ...more: string[]
): Promise<Objection> {
  const allowed = [...managed.active].flatMap((id) =>
    id === "one" ? [...managed.addresses] : MANAGED.two,
  );
  const served = show(await ask(server.host.v4, "managed.calm.example", "A"));
  return [...allowed, ...more].includes(served)
    ? null
    : `${server.name} gives out ${served}, not ${allowed}`;
}

function servesNewNames({ steered }: Model, server: Server, ...more: string[]): Promise<Objection> {
  return forAll([...steered], async ([name, allowed]) => {
    const served = show(await ask(server.host.v4, name, "A"));
    return [...allowed, ...more].includes(served)
      ? null
      : `${server.name} gives ${name} ${served}, not ${[...allowed]}`;
  });
}

export function steeringIsServed({ model, servers }: World): Promise<void> {
  return eventually("D1", "the steering that was acknowledged is served", () =>
    forAll(
      servers,
      async (server) => (await servesManaged(model, server)) ?? servesNewNames(model, server),
    ),
  );
}

async function record(world: World, part: "addresses" | "active", write: Write): Promise<void> {
  const { model } = world;
  model.managed[part] = valuesAfter(world, part, model.managed[part], [write]);
  const asked = serversBoundBy(world, [write]);
  const objection = await forAll(asked, (one) => servesManaged(model, one, "TIMEOUT"));
  if (objection !== null) throw new Broken("D2", "acknowledged steering is served", objection);
}

export const steeringActions: readonly Row[] = [
  {
    name: "steer a new name",
    async run(world, dice) {
      const server = dice.pick(deciders(world));
      if (server === undefined) return false;
      const { model } = world;
      const { size } = model.steered;
      const [name, address] = [`new${size}.calm.example`, `203.0.113.${200 + (size % 50)}`];
      const addresses = [{ address, place: dice.pick(["Frankfurt", "SIN", "Lima"]) }];
      const reply = await api(server, "POST", "/api/v1/steered-names", { name, addresses });
      world.note(`${server.name}: steer ${name} → ${reply.status}: ${reply.text}`);
      const write = { server, text: address, ...outcomeOf(reply) };
      model.steered.set(name, valuesAfter(world, name, ["NXDOMAIN"], [write]));
      const asked = serversBoundBy(world, [write]);
      const objection = await forAll(asked, (one) => servesNewNames(model, one, "TIMEOUT"));
      if (objection !== null) throw new Broken("D2", "a steered name is served", objection);
      return true;
    },
  },
  {
    name: "set an address by API",
    async run(world, dice) {
      const server = dice.pick(deciders(world));
      if (server === undefined) return false;
      const { managed } = world.model;
      managed.changes += 1;
      const v4 = `203.0.113.${100 + (managed.changes % 100)}`;
      const path = "/api/v1/resources/endpoints/managed/one";
      const reply = await api(server, "PATCH", path, { set: { v4 } });
      world.note(`${server.name}: set the address ${v4} → ${reply.status}: ${reply.text}`);
      await record(world, "addresses", { server, text: v4, ...outcomeOf(reply) });
      return true;
    },
  },
  {
    name: "set weights by command",
    async run(world, dice) {
      const server = dice.pick(deciders(world));
      if (server === undefined) return false;
      const { managed } = world.model;
      const [active, standby] = dice.some(["one", "two"], 2);
      // A new weight each time: a request that writes nothing would not rule out an earlier one that has failed.
      managed.changes += 1;
      const fields = [
        `endpoints.${active}.weight=${managed.changes}`,
        `endpoints.${standby}.weight=0`,
      ];
      // An operator repeats what has failed, and the second reply has to be as true as the first.
      for (let tries = 0, result = ""; tries < 2 && result !== "done"; tries += 1) {
        const { code, text } = await command(world, server, ["pool", "set", "managed", ...fields]);
        const absent = [/^Not reached: (.*)\.$/m, /^(.*) (?:is|are) late, /m].flatMap(
          (line) => line.exec(text)?.[1]?.split(", ") ?? [],
        );
        result = code === 0 ? "done" : "failed";
        await record(world, "active", { server, text: active!, result, absent });
      }
      return true;
    },
  },
];
