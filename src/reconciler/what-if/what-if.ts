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

import { indexById } from "../../base/common/remembered.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { type Distrust } from "../../state/config/bounds.ts";
import type { WhatIfReport } from "../../state/documents/databases.ts";
import { reachOf } from "../../steering/resource/chain.ts";
import type { SteeredName } from "../../steering/resource/types.ts";
import { lookupWarnings } from "../desired/stored-lookups.ts";
import { type Case, createComparer, type Names, type Pair } from "./compare.ts";
import { fullness, loadsOf, type Mix, mixOf } from "./fullness.ts";
import { readQueryList } from "./query-list.ts";
import { compareRoundTrips, type MeasuredNetwork, readRoundTrips } from "./round-trips.ts";
import { createSampler } from "./samples.ts";
import { type Refused, type Trial, type Tried, tryConfig } from "./trial.ts";
import { answersOf, plainAnswer } from "./trial-answers.ts";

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
  readonly distrust?: Distrust | undefined;
}

/** Clients that ask in each case: shares are then right to about half a percent. */
const SAMPLES = 20_000;
/** Fewer cases take a few seconds, and each is asked by itself. So are the clients of a list, who are real. */
const SHARED_CASES_MIN = 16;

export async function whatIf(request: WhatIfRequest): Promise<WhatIfReport | Refusal> {
  const at = request.atMs ?? undefined;
  const { databases, distrust } = request;
  const before = tryConfig(request.before, at, {
    served: true,
    databases: databases && new Map(),
    distrust,
  });
  // With other databases it is the same configuration, and in a cluster the same shared sections count.
  const isServed = databases !== undefined;
  const stateFolder = before.trial?.compiled.loaded.node.stateFolder;
  return compareTried(
    before,
    tryConfig(request.after, at, { served: isServed, databases, stateFolder, distrust }),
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
  const isShared = list === null && compared.length >= SHARED_CASES_MIN;
  let full: ReadonlyMap<string, number> = new Map();
  const loaded = compared.filter(({ names }) => !names.includes(null));
  for (const [i, trial] of trials.entries()) {
    const own = loaded.map(({ names, clients }) => ({ name: names[i]!, clients }));
    const down = request.down.filter((one) => trial.refuse(one) === null);
    const set = await setLoad(trial, (load) => loadsOf(trial, own, load, isShared), request, down);
    await trial.close();
    if ("refusal" in set) return { error: `${[request.before, request.after][i]}: ${set.refusal}` };
    full = set.full;
  }
  const { warnings: ofLookups = [] } = lookupWarnings([...before.faults, ...after.faults]);
  const warnings = [...ofLookups, ...(trips?.warnings ?? [])];
  const compare = createComparer(trials, full, isShared);
  return {
    clients: list === null ? "networks" : "list",
    skippedLines: list?.skipped ?? 0,
    gone: steeredOnlyIn(trials[0], trials[1]),
    added: steeredOnlyIn(trials[1], trials[0]),
    cases: compared.map((one) => ({
      ...compare(one),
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
    const byId = indexById(policies);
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
  divideLoad: (load: number) => ReadonlyMap<string, number>,
  { load, resources }: WhatIfRequest,
  down: readonly string[],
): Promise<{ readonly full: ReadonlyMap<string, number> } | Refused> {
  const mix = mixOf(load, resources);
  const refused = await trial.setScene([]);
  if (refused !== null) return refused;
  const usual = load === null ? undefined : divideLoad(load);
  const refusedNow = await trial.setScene(down, usual, mix);
  if (refusedNow !== null) return refusedNow;
  return { full: load === null ? new Map() : fullness(trial, divideLoad(load), mix) };
}
