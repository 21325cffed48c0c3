// SPDX-License-Identifier: Apache-2.0
/** Actions on outside.example: of its source, of the CDN that it uses, and of its operator. */

import type { Dice } from "../dice.ts";
import { CALM } from "../endpoints.ts";
import { FIXED, latest, type OutsideModel, OWN_PERCENT } from "../model.ts";
import { Broken, forAll } from "../patience.ts";
import { MADE_ALIAS, servesMadeAlias } from "../promises-outside.ts";
import { outcomeOf, serversBoundBy, valuesAfter } from "../records.ts";
import { hasOutside, type Row } from "../row.ts";
import { api } from "../server.ts";
import { deciders, type World } from "../world.ts";
import { change } from "./config.ts";

/** With the two that always stay, no change is so large that the servers hold it back. */
const LISTED_MAX = 5;
/** Servers follow a name only a few times a minute. */
const MOVES_MAX = { host: 1, alias: 2 };
/** With their answers: elsewhere, static, steered. */
const ALIAS_TARGETS = [
  ["other.cdn.test.", FIXED.other],
  ["static.outside.example.", FIXED.static],
  ["www.calm.example.", CALM.ams],
] as const;

function newAddress(outside: OutsideModel): string {
  outside.changes += 1;
  return `198.51.100.${110 + outside.changes}`;
}

function withdraw({ model }: World, dice: Dice, how: "removed" | "drained"): boolean {
  const { listed, lasting } = model.outside;
  const address = dice.pick([...listed.keys()].slice(2));
  if (address === undefined) return false;
  lasting.listed.delete(address);
  if (how === "drained") listed.set(address, how);
  else listed.delete(address);
  return true;
}

/** In a full list it replaces another one. */
export function listEndpoint(world: World, dice: Dice): boolean {
  const { outside } = world.model;
  if (outside.listed.size === LISTED_MAX) withdraw(world, dice, "removed");
  outside.listed.set(newAddress(outside), "serving");
  return true;
}

function move({ model: { outside } }: World, name: "host" | "alias"): boolean {
  if (outside.moves[name] === MOVES_MAX[name]) return false;
  outside.moves[name] += 1;
  outside.lasting[name].delete(outside.moving[name]);
  outside.moving[name] = newAddress(outside);
  return true;
}

async function setAlias(world: World, dice: Dice): Promise<boolean> {
  const server = dice.pick(deciders(world));
  if (server === undefined) return false;
  const { outside } = world.model;
  const isRemoval = dice.chance(0.3) && !outside.madeAlias.has("NXDOMAIN");
  const [target, text] = isRemoval ? ["", "NXDOMAIN"] : dice.pick(ALIAS_TARGETS);
  const path = `/api/v1/zones/outside.example/records/${MADE_ALIAS}/ALIAS`;
  // A new TTL each time: a request that writes nothing would not rule out an earlier one that has failed.
  outside.changes += 1;
  const reply = await (isRemoval
    ? api(server, "DELETE", path)
    : api(server, "PUT", path, { ttl: outside.changes, data: [target] }));
  world.note(`${server.name}: ALIAS "${target}" → ${reply.status}: ${reply.text}`);
  const writes = [{ server, text, ...outcomeOf(reply) }];
  outside.madeAlias = valuesAfter(world, MADE_ALIAS, outside.madeAlias, writes);
  const bound = serversBoundBy(world, writes);
  // A trouble may keep a new target from being resolved, and a busy machine may fail a probe.
  const excuses = ["TIMEOUT", CALM.sjc, ...(world.broken.size > 0 ? ["SERVFAIL"] : [])];
  const objection = await forAll(bound, (one) => servesMadeAlias(outside, one, ...excuses));
  if (objection !== null) throw new Broken("D2", "an acknowledged ALIAS is served", objection);
  return true;
}

async function sendVerdict(world: World, dice: Dice): Promise<boolean> {
  const server = dice.pick(deciders(world));
  if (server === undefined) return false;
  const { outside } = world.model;
  // The long lease is longer than the error of any clock. Each one differs, so none is a renewal.
  outside.changes += 1;
  const long = `${24 * 60 + outside.changes}m`;
  const [state, lease, text] = outside.verdict.has("down")
    ? dice.pick([
        ["down", "3s", "none"],
        ["none", long, "none"],
      ])
    : ["down", long, "down"];
  const body = { for: lease, verdicts: [{ subject: FIXED.judged, state }] };
  const reply = await api(server, "POST", "/api/v1/verdicts/monitor", body);
  world.note(`${server.name}: verdict ${state} for ${lease} → ${reply.status}: ${reply.text}`);
  const writes = [{ server, text: text!, ...outcomeOf(reply) }];
  outside.verdict = valuesAfter(world, "verdict", outside.verdict, writes);
  return true;
}

function changeShares(world: World, dice: Dice): Promise<boolean> {
  const { ownPercent = OWN_PERCENT } = latest(world.model);
  const others = [0, OWN_PERCENT, 100].filter((one) => one !== ownPercent);
  return change(world, dice, { ownPercent: dice.pick(others) });
}

export const outsideActions: readonly Row[] = Object.entries<Row["run"]>({
  "a source lists an endpoint": listEndpoint,
  "a source removes an endpoint": (world, dice) => withdraw(world, dice, "removed"),
  "a source drains an endpoint": (world, dice) => withdraw(world, dice, "drained"),
  "a host moves": (world) => move(world, "host"),
  "the target of an ALIAS moves": (world) => move(world, "alias"),
  "set an ALIAS by API": setAlias,
  "send a verdict": sendVerdict,
  "change shares": changeShares,
}).map(([name, run]) => ({ name, fits: hasOutside, run }));
