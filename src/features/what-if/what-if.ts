// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth what-if`: shows what a new configuration would change for clients, before it is in
 * force.
 *
 * Both configurations are compiled as in a server, and their answers to the same clients are
 * compared. So the effects of a new geographic database, another weight or another pool are all
 * found in the same way.
 *
 * A client moves if it gets another endpoint, other data or no answer, for any of the steered types.
 *
 * Names with the same policies before and after are one case, because their results would be equal;
 * but see asked-names.ts.
 */

import type { WhatIfCase, WhatIfMove, WhatIfReport } from "../../control/databases.ts";
import { lookupWarnings } from "../../desired/stored-lookups.ts";
import { SITE_REGION } from "../../geo/location.ts";
import { reachOf } from "../../resource/chain.ts";
import type { SteeredName } from "../../resource/types.ts";
import type { MapNetworks } from "../../table/map-networks.ts";
import type { Refusal } from "../../terminal/actions.ts";
import { asksSite } from "./expectations.ts";
import { fullness, loadsOf, type Mix, mixOf } from "./fullness.ts";
import { readQueryList } from "./query-list.ts";
import { compareRoundTrips, type MeasuredNetwork, readRoundTrips } from "./round-trips.ts";
import { createSampler, type SampleClient } from "./samples.ts";
import { type Refused, type Trial, type Tried, tryConfig } from "./trial.ts";
import { answersOf, changedPart, moveTexts, placesOf, plainAnswer } from "./trial-answers.ts";

/** Two configurations that are to be compared. */
export interface WhatIfRequest {
  readonly before: string;
  readonly after: string;
  /** A list of clients; null: networks of the maps stand for them. */
  readonly queries: string | null;
  /** A list of measured round trips. */
  readonly roundTrips?: string;
  /** Of all clients together, in the unit of the capacities; null: load is ignored. */
  readonly load: number | null;
  /** What they use of further resources at that load, by name. */
  readonly resources?: Mix;
  /** POPs, pools and endpoints that are down in both. */
  readonly down: readonly string[];
  /** UNIX time in milliseconds at which both are evaluated; null: now. */
  readonly atMs: number | null;
  /** Files that stand for databases of `after`, by the path that its maps name. */
  readonly databases?: ReadonlyMap<string, string>;
}

/** Clients that ask in each case: shares are then right to about half a percent. */
const SAMPLES = 20_000;
/** Moves that are listed; of more the number is given. */
const MOVES_MAX = 20;
/** In the place of a policy where a name is not steered. */
const NO_POLICY = "(none)";

export async function whatIf(request: WhatIfRequest): Promise<WhatIfReport | Refusal> {
  const at = request.atMs ?? undefined;
  const { databases } = request;
  const before = tryConfig(request.before, at, true, databases && new Map());
  // With other databases it is the same configuration, and in a cluster the same shared sections count.
  const isServed = databases !== undefined;
  const stateFolder = before.trial?.compiled.loaded.node.stateFolder;
  return compareTried(
    before,
    tryConfig(request.after, at, isServed, databases, stateFolder),
    request,
  );
}

/** The same for two versions of some steered names, from `trySteered`. */
export function whatIfSteered(before: Tried, after: Tried): Promise<WhatIfReport | Refusal> {
  const titles = { before: "before the change", after: "after the change" };
  return compareTried(before, after, {
    ...titles,
    queries: null,
    load: null,
    down: [],
    atMs: null,
  });
}

async function compareTried(
  before: Tried,
  after: Tried,
  request: WhatIfRequest,
): Promise<WhatIfReport | Refusal> {
  for (const { trial, faults } of [before, after]) {
    const file = trial === before.trial ? request.before : request.after;
    if (trial === null) return { error: `${file} has errors`, faults };
  }
  const trials = [before.trial!, after.trial!] as const;
  const list = request.queries === null ? null : readQueryList(request.queries);
  if (list !== null && "error" in list) return list;
  const pops = new Set(
    trials.flatMap(({ compiled }) => compiled.loaded.state.pops.map(({ id }) => id)),
  );
  const trips = request.roundTrips === undefined ? null : readRoundTrips(request.roundTrips, pops);
  if (trips !== null && trips.error !== undefined) return { error: trips.error };
  // A POP may be in one of the two alone.
  const unknown = request.down.filter((one) => trials.every((trial) => trial.refuse(one) !== null));
  if (unknown.length > 0) return { error: after.trial!.refuse(unknown[0]!)! };
  const found = findCases(trials);
  for (const [i, { faults }] of [before, after].entries()) {
    const policies = found.flatMap(({ names }) => names[i]?.policy ?? []);
    const isBuilt = policies.every((policy) => trials[i]!.networks(policy) !== null);
    const file = [request.before, request.after][i]!;
    if (!isBuilt) return { error: `${file}: a map cannot be built`, faults };
  }
  const sample = createSampler(SAMPLES);
  const compared = found.map((one): Case => {
    const maps = trials.flatMap((trial, i) => trial.networks(one.names[i]?.policy ?? "") ?? []);
    const isByName = one.names.some((name, i) => name !== null && trials[i]!.isByName(name.policy));
    const ask = (name: SteeredName | null) =>
      name && isByName ? { ...name, among: one.owners } : name;
    const names = [ask(one.names[0]), ask(one.names[1])] as const;
    return { ...one, names, maps, clients: list?.clients ?? sample(maps) };
  });
  let full: ReadonlyMap<string, number> = new Map();
  const loaded = compared.filter(({ names }) => !names.includes(null));
  for (const [i, trial] of trials.entries()) {
    const own = loaded.map(({ names, clients }) => ({ name: names[i]!, clients }));
    const down = request.down.filter((one) => trial.refuse(one) === null);
    const set = await setLoad(trial, own, request, down);
    await trial.close();
    if ("refusal" in set) return { error: `${[request.before, request.after][i]}: ${set.refusal}` };
    full = set.full;
  }
  const { warnings: ofLookups = [] } = lookupWarnings([...before.faults, ...after.faults]);
  const warnings = [...ofLookups, ...(trips?.warnings ?? [])];
  return {
    clients: list === null ? "networks" : "list",
    skippedLines: list?.skipped ?? 0,
    gone: steeredOnlyIn(trials[0], trials[1]),
    added: steeredOnlyIn(trials[1], trials[0]),
    cases: compared.map((one) => ({
      ...compare(trials, one, full),
      ...roundTripsOf(trials, one, trips?.networks),
    })),
    ...(warnings.length > 0 && { warnings }),
  };
}

function roundTripsOf(
  trials: Pair<Trial>,
  { names, owners, types }: Case,
  networks?: readonly MeasuredNetwork[],
) {
  if (networks === undefined || names.includes(null)) return {};
  const sides = trials.map((trial, i) => {
    const { policies, pools } = trial.compiled.core.desired;
    const byId = new Map(policies.map((one) => [one.id, one]));
    const used = reachOf(byId.get(names[i]!.policy)!, byId).pools;
    const endpoints = pools.flatMap(({ id, endpoints }) => (used.has(id) ? endpoints : []));
    const ask = answersOf(trial, owners[0]!, names[i]!, types[0]!);
    return { ask, pops: new Set(endpoints.map(({ pop }) => pop)) };
  });
  return { roundTrips: compareRoundTrips(networks, sides) };
}

function steeredOnlyIn(trial: Trial, other: Trial): readonly string[] {
  const others = new Set(other.names.map(({ owner }) => owner));
  return [...new Set(trial.names.map(({ owner }) => owner))].filter((one) => !others.has(one));
}

/** Those that are steered before and after come first. */
function findCases(trials: Pair<Trial>): readonly Names[] {
  const steered = trials.map(({ names }) => Map.groupBy(names, ({ owner }) => owner));
  const cases = new Map<string, Names & { readonly owners: string[] }>();
  for (const owner of new Set(steered.flatMap((one) => [...one.keys()]))) {
    const own = steered.map((one) => one.get(owner) ?? []);
    const namesOf = (type: string): Names["names"] => {
      const [old, next] = own.map((all) => all.find(({ types }) => types.includes(type)));
      return [old ?? null, next ?? null];
    };
    const sourceOf = (type: string): string =>
      JSON.stringify(
        namesOf(type).map((name, i) => name?.policy ?? plainAnswer(trials[i]!, owner, type)),
      );
    // No client had an answer that it could lose.
    const isNew = (type: string): boolean =>
      namesOf(type)[0] === null && trials[0].records(owner, type).data.length === 0;
    const types = [...new Set(own.flat().flatMap((one) => one.types))].filter((one) => !isNew(one));
    for (const [source, alike] of Map.groupBy(types, sourceOf)) {
      const key = `${source} ${alike.join()}`;
      const entry = cases.get(key) ?? { names: namesOf(alike[0]!), types: alike, owners: [] };
      cases.set(key, entry);
      entry.owners.push(owner);
    }
  }
  const isUneven = ({ names }: Names): number => Number(names.includes(null));
  return [...cases.values()].sort((a, b) => isUneven(a) - isUneven(b));
}

/** Puts the clients of all names there, and gives how full the POPs are then. */
async function setLoad(
  trial: Trial,
  asking: Parameters<typeof loadsOf>[1],
  { load, resources }: WhatIfRequest,
  down: readonly string[],
): Promise<{ readonly full: ReadonlyMap<string, number> } | Refused> {
  const mix = mixOf(load, resources);
  const refused = await trial.setScene([]);
  if (refused !== null) return refused;
  const usual = load === null ? undefined : loadsOf(trial, asking, load);
  const refusedNow = await trial.setScene(down, usual, mix);
  if (refusedNow !== null) return refusedNow;
  return { full: load === null ? new Map() : fullness(trial, loadsOf(trial, asking, load), mix) };
}

type Pair<T> = readonly [T, T];

/** Names with the same policies before and after, for the same types. */
interface Names {
  /** Of the first owner; null where it is not steered. */
  readonly names: Pair<SteeredName | null>;
  readonly types: readonly string[];
  readonly owners: readonly string[];
}

interface Case extends Names {
  /** Of those of the two that are steered. */
  readonly maps: readonly MapNetworks[];
  readonly clients: readonly SampleClient[];
}

function compare(trials: Pair<Trial>, one: Case, full: ReadonlyMap<string, number>): WhatIfCase {
  const { names, owners, types, clients } = one;
  const { endpoints } = trials[0].compiled.core.endpoints;
  const hadV6 = names[0] === null || endpoints.some(({ endpoint }) => endpoint.v6 !== null);
  // Half of the work is saved where no client can lose an IPv6 address.
  const asked = types.filter((type, i) => i === 0 || type !== "AAAA" || hadV6);
  const byType = asked.map((type) => askAll(trials, one, type));
  const { shares, scopes } = byType.find(({ isAnswered }) => isAnswered) ?? byType[0]!;
  const moves = new Map<string, WhatIfMove & { part: number; regions: Set<string> }>();
  let moved = 0;
  for (const [client, { part }] of clients.entries()) {
    // A client counts once, by the type in which it loses most.
    const own = byType.flatMap(({ changes }) => changes.get(client) ?? []);
    const [change] = own.sort((a, b) => b.part - a.part);
    if (change === undefined) continue;
    const { from, to, region } = change;
    const move = moves.get(`${from} ${to}`) ?? { from, to, part: 0, regions: new Set<string>() };
    moves.set(`${from} ${to}`, move);
    move.part += part * change.part;
    move.regions.add(region);
    moved += part * change.part;
  }
  const [siteBefore, siteAfter] = trials.map((trial, i) => siteText(trial, names[i] ?? null));
  const all = [...moves.values()].sort((a, b) => b.part - a.part || (a.from < b.from ? -1 : 1));
  return {
    names: owners,
    policies: [names[0]?.policy ?? NO_POLICY, names[1]?.policy ?? NO_POLICY],
    // A sum of parts may be a little more than all of them.
    moved: Math.min(1, moved),
    scopeBits: [scopes[0]!, scopes[1]!],
    pops: popRows(shares, full),
    moves: all.slice(0, MOVES_MAX).map((move) => ({ ...move, regions: [...move.regions].sort() })),
    moreMoves: Math.max(0, all.length - MOVES_MAX),
    ...(siteBefore === siteAfter ? {} : { site: [siteBefore!, siteAfter!] as const }),
  };
}

/** What all clients get for one type. `changes` are by the index of the client. */
function askAll(trials: Pair<Trial>, { names, owners, types, maps, clients }: Case, type: string) {
  const asks = trials.map((trial, i) => answersOf(trial, owners[0]!, names[i] ?? null, type));
  const shares = [new Map<string, number>(), new Map<string, number>()] as const;
  const scopes = [0, 0];
  const changes = new Map<number, WhatIfMove & { part: number; region: string }>();
  const isMain = type === types[0] && !names.includes(null);
  const label = (text: string): string => (isMain ? text : `${text} (${type})`);
  for (const [client, { address, part }] of clients.entries()) {
    const answers = asks.map((ask) => ask(address));
    for (const [i, { parts, scope }] of answers.entries()) {
      scopes[i]! += part * scope;
      for (const { pop } of parts) {
        if (pop !== null) shares[i]!.set(pop, (shares[i]!.get(pop) ?? 0) + part / parts.length);
      }
    }
    const [old, next] = [answers[0]!.parts, answers[1]!.parts];
    // To get IPv6 in addition is no move.
    const changed = old.length === 0 && !isMain ? 0 : changedPart(old, next);
    if (changed === 0) continue;
    const [from, to] = moveTexts(old, next);
    const { region } = answers[names[1] === null ? 0 : 1]!;
    const name = maps.at(-1)!.regions[region] ?? SITE_REGION;
    changes.set(client, { from: label(from), to, part: changed, region: name });
  }
  return { shares, scopes, changes, isAnswered: shares.some(({ size }) => size > 0) };
}

/** The POPs of resolvers that are placed by the server that they ask; null if none are. */
function siteText(trial: Trial, name: SteeredName | null): string | null {
  if (name === null || !asksSite(trial, name)) return null;
  const { parts } = answersOf(trial, name.owner, name, name.types[0]!)(null);
  return placesOf(parts).join(", ") || "nobody";
}

/** Shares by POP, and how full each is afterwards. */
function popRows(
  shares: Pair<ReadonlyMap<string, number>>,
  full: ReadonlyMap<string, number>,
): WhatIfCase["pops"] {
  const ids = [...new Set([...shares[0].keys(), ...shares[1].keys()])].sort();
  return ids.map((pop) => {
    const [before, after] = [shares[0].get(pop) ?? 0, shares[1].get(pop) ?? 0];
    return { pop, before, after, filled: full.get(pop) ?? null };
  });
}
