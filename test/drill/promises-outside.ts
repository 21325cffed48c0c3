// SPDX-License-Identifier: Apache-2.0
/** D8: servers follow what is outside, and its troubles take nothing away. */
import { ask, show } from "./dns.ts";
import { CLIENTS, FIXED, latest, type OutsideModel, OWN_PERCENT } from "./model.ts";
import { FORBIDDEN } from "./network.ts";
import { Broken, eventually, forAll, type Objection, PATIENCE_MS } from "./patience.ts";
import type { Server } from "./server.ts";
import type { World } from "./world.ts";

export const MADE_ALIAS = "made.outside.example";

/** These have no probes, which a busy machine could fail, and answer with all their addresses. */
const NAMES = {
  listed: "listed.outside.example",
  host: "host.outside.example",
  alias: "outside.example",
};
type Kind = keyof typeof NAMES;
const KINDS = Object.keys(NAMES) as Kind[];

const SHARED_CLIENTS = Array.from({ length: 16 }, (_, i) => `10.1.${i}.0`);
/** A failed name is asked again after up to a minute. */
const NAME_PATIENCE_MS = 5 * PATIENCE_MS;

function trueAddresses({ listed, moving }: OutsideModel, kind: Kind): string[] {
  if (kind !== "listed") return [FIXED[kind], moving[kind]].sort();
  return [...listed.keys().filter((address) => listed.get(address) === "serving")].sort();
}

const askFor = ({ host }: Server, name: string, client = CLIENTS.fra) =>
  ask(host.v4, name, "A", client);

async function serves(server: Server, name: string, ...texts: string[]): Promise<Objection> {
  const served = show(await askFor(server, name));
  return texts.includes(served) ? null : `${server.name}: ${name} is ${served}, not ${texts}`;
}

export function servesMadeAlias(outside: OutsideModel, server: Server, ...more: string[]) {
  return serves(server, MADE_ALIAS, ...outside.madeAlias, ...more);
}

function isFollowed({ model }: World, servers: readonly Server[], kind: Kind): Promise<Objection> {
  const text = trueAddresses(model.outside, kind).join(", ");
  return forAll(servers, (server) => serves(server, NAMES[kind], text));
}

/** At every moment. `given`: the addresses that this process has given out. */
export async function nobodyIsRemoved(
  { shape, model, endpoints }: World,
  server: Server,
  round: number,
  given: Set<string>,
): Promise<void> {
  if (shape.outside === undefined) return;
  const kind = KINDS[round % KINDS.length]!;
  const answer = await askFor(server, NAMES[kind]);
  if (answer.rcode === "TIMEOUT") return;
  const seen = `${server.name}: ${NAMES[kind]} is ${show(answer)}`;
  if (answer.values.includes(FORBIDDEN))
    throw new Broken("D8", "no private address is served", seen);
  if (endpoints.asked.has(FORBIDDEN))
    throw new Broken("D8", "no private address is probed", FORBIDDEN);
  const lost = [...model.outside.lasting[kind].intersection(given)].filter(
    (address) => !answer.values.includes(address),
  );
  for (const address of answer.values) given.add(address);
  if (lost.length > 0) throw new Broken("D8", "nobody is removed", `${seen}, without ${lost}`);
}

/** `servers`: those that have a configuration. */
export async function outsideDuringTroubles(world: World, servers: Server[]): Promise<void> {
  const { shape, model, broken } = world;
  if (shape.outside === undefined) return;
  await eventually("D8", "the last addresses survive, also a restart", () =>
    forAll(servers, (server) =>
      forAll(KINDS, async (kind) => {
        const answer = await askFor(server, NAMES[kind]);
        const isWhole = model.outside.lasting[kind].isSubsetOf(new Set(answer.values));
        return isWhole ? null : `${server.name}: ${NAMES[kind]} is ${show(answer)}`;
      }),
    ),
  );
  // In a cluster other troubles may separate a server from all that can look up, or sign.
  const isHarmless = (thing: string) =>
    shape.kind === "single" ? !/ (descriptors|typo)$/.test(thing) : /^outside | log$/.test(thing);
  if (broken.has("outside source") || ![...broken].every(isHarmless)) return;
  const check = () => isFollowed(world, servers, "listed");
  await eventually("D8", "a source that works is followed", check, 2 * PATIENCE_MS);
}

export async function outsideIsServed(world: World): Promise<void> {
  const { shape, servers, model } = world;
  const { outside } = model;
  if (shape.outside === undefined) return;
  for (const kind of KINDS) {
    const check = () => isFollowed(world, servers, kind);
    await eventually("D8", "all serve what source and resolver say", check, NAME_PATIENCE_MS);
    outside.lasting[kind] = new Set(trueAddresses(outside, kind));
  }
  const hasAlias = () => allAlike(servers, MADE_ALIAS, [...outside.madeAlias]);
  await eventually("D1", "the ALIAS that was acknowledged is served", hasAlias, NAME_PATIENCE_MS);
  const probed = [...outside.verdict].map((verdict) =>
    trueAddresses(outside, "listed")
      .filter((address) => verdict === "none" || address !== FIXED.judged)
      .join(", "),
  );
  await eventually("D8", "a verdict counts for its lease", () =>
    allAlike(servers, "probed.outside.example", probed),
  );
  await eventually("D8", "clients are shared as configured", () => sharesHold(world));
}

/** All servers give the same one of these answers. */
async function allAlike(servers: Server[], name: string, texts: string[]): Promise<Objection> {
  const first = show(await askFor(servers[0]!, name));
  return forAll(servers, (one) => serves(one, name, ...(texts.includes(first) ? [first] : texts)));
}

async function sharesHold({ servers, model }: World): Promise<Objection> {
  const { ownPercent = OWN_PERCENT } = latest(model);
  const branchOf = async (server: Server, client: string) => {
    const address = show(await askFor(server, "shared.outside.example", client));
    return KINDS.find((kind) => trueAddresses(model.outside, kind).includes(address)) ?? address;
  };
  const [first, ...others] = await Promise.all(
    servers.map((server) => Promise.all(SHARED_CLIENTS.map((one) => branchOf(server, one)))),
  );
  const wanted = [...(ownPercent < 100 ? ["host"] : []), ...(ownPercent > 0 ? ["listed"] : [])];
  if ([...new Set(first)].sort().join() !== wanted.join()) {
    return `with a share of ${ownPercent} %, the clients of ns1 get ${first}`;
  }
  const odd = others.findIndex((branches) => branches.join() !== first!.join());
  return odd < 0 ? null : `ns1 gives ${first}, and ${servers[odd + 1]!.name} ${others[odd]}`;
}
