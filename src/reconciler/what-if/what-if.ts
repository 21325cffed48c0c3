// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth what-if`: shows what a new configuration would change for clients, before it is in
 * force.
 *
 * Both configurations are compiled as in a server, and their answers to the same clients are
 * compared. So the effects of a new geographic database, another weight or another pool are all
 * found in the same way.
 *
 * A client moves if it gets another endpoint, other data, no answer or a refusal, for any of the
 * steered types.
 */

import { indexById } from "../../base/common/remembered.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import type { Distrust } from "../../state/config/bounds.ts";
import type { WhatIfReport } from "../../state/documents/databases.ts";
import { collectPolicyReach } from "../../steering/resource/chain.ts";
import { pickLookupWarnings } from "../desired/stored-lookups.ts";
import { findAccessHarms } from "../review/zone-settings.ts";
import { createCase, findCases } from "./cases.ts";
import { type Case, createComparer, type Names, type Pair } from "./compare.ts";
import {
  computeEndpointLoads,
  computePopFullness,
  computeResourceMix,
  type Mix,
} from "./fullness.ts";
import { readQueryList } from "./query-list.ts";
import { compareRoundTrips, type MeasuredNetwork, readRoundTrips } from "./round-trips.ts";
import { createSampler } from "./samples.ts";
import { type Refused, type Trial, type Tried, tryConfig } from "./trial.ts";
import { createTrialAnswerer } from "./trial-answers.ts";

/** Two configurations that are to be compared. */
export interface WhatIfRequest {
  /**
   * The paths of the configuration files. For `whatIfSteered`, they are only titles for messages.
   */
  readonly before: string;
  readonly after: string;
  /** The file with a list of clients. If null, sample addresses from the maps are used. */
  readonly queries: string | null;
  /** The file with measured round-trip times. */
  readonly roundTrips?: string;
  /** The load of all clients together, in the unit of the capacities. If null, load is ignored. */
  readonly load: number | null;
  /** Further measures of load, such as bandwidth, with the total of each at that load. */
  readonly resources?: Mix;
  /** POPs, pools and endpoints that are down in both. */
  readonly down: readonly string[];
  /** UNIX time in milliseconds at which both are evaluated; null: now. */
  readonly atMs: number | null;
  /** Replacement files for the databases of `after`, by the path that its maps name. */
  readonly databases?: ReadonlyMap<string, string>;
  /** The command's reasons to limit the files that the configurations may read. */
  readonly distrust?: Distrust | undefined;
}

/** The sample clients of each case. With this many, shares are accurate to about half a percent. */
const SAMPLES = 20_000;
/**
 * From this many cases on, they share results (shared-samples.ts). Fewer take only a few seconds.
 * The real clients of a list are never shared.
 */
const SHARED_CASES_MIN = 16;

export async function whatIf(request: WhatIfRequest): Promise<WhatIfReport | Refusal> {
  const atMs = request.atMs ?? undefined;
  const { databases, distrust } = request;
  // If `after` has replaced databases, `before` gets an empty map. It replaces nothing, but
  // likewise compiles only the zones with steered names.
  const before = tryConfig(request.before, atMs, {
    served: true,
    databases: databases && new Map(),
    distrust,
  });
  // `served` also loads the sections that the servers of a cluster share. `after` normally has its
  // own. But with replaced databases both sides are the same configuration, so both load them.
  const isServed = databases !== undefined;
  // Both sides get the same changes made through the API: those in the state folder of `before`.
  const stateFolder = before.trial?.compiled.loaded.node.stateFolder;
  return compareTried(
    before,
    tryConfig(request.after, atMs, { served: isServed, databases, stateFolder, distrust }),
    request,
  );
}

/** Like `whatIf`, for two versions of some steered names that `trySteered` has compiled. */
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

/**
 * Compares two compiled configurations: it groups their names into cases, picks the clients of
 * each, simulates the outage and the load in both, and compares the answers.
 */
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

  const inputs = readInputs(trials, request);
  if ("error" in inputs) return inputs;
  const { queryList, trips: roundTrips } = inputs;

  // A new database concerns the users behind the listed resolvers too, who can be anywhere.
  const nameSets = findCases(trials, request.databases === undefined);
  const mapRefusal = refuseUnbuiltMaps([before, after], nameSets, request);
  if (mapRefusal !== null) return mapRefusal;

  const sample = createSampler(SAMPLES);
  const cases = nameSets.map((nameSet) =>
    createCase(trials, nameSet, (maps) => queryList?.clients ?? sample(maps, nameSet.admitted)),
  );
  const reusesResults = queryList === null && cases.length >= SHARED_CASES_MIN;

  // Both trials get the outage and the load. The report shows the utilisation of the second.
  let popFullness: ReadonlyMap<string, number> = new Map();
  const steeredInBoth = cases.filter(({ names }) => !names.includes(null));
  for (const [i, trial] of trials.entries()) {
    const queried = steeredInBoth.map(({ names, clients }) => ({ name: names[i]!, clients }));
    const down = request.down.filter((subject) => hasSubject(trial, subject));
    const result = await simulateOutage(
      trial,
      (load) => computeEndpointLoads(trial, queried, load, reusesResults),
      request,
      down,
    );
    await trial.close();
    if ("refusal" in result)
      return { error: `${[request.before, request.after][i]}: ${result.refusal}` };
    popFullness = result.full;
  }

  const { warnings: lookupLines = [] } = pickLookupWarnings([...before.faults, ...after.faults]);
  // The cases show neither names without steering, nor rules with keys.
  const [old, next] = trials.map(({ compiled }) => compiled.loaded.state);
  const accessLines = findAccessHarms(old!, next!.zones);
  const warnings = [...lookupLines, ...accessLines, ...(roundTrips?.warnings ?? [])];
  const compare = createComparer(trials, popFullness, reusesResults);
  return {
    clients: queryList === null ? "networks" : "list",
    skippedLines: queryList?.skipped ?? 0,
    gone: listSteeredOnlyIn(trials[0], trials[1]),
    added: listSteeredOnlyIn(trials[1], trials[0]),
    cases: cases.map((compareCase) => ({
      ...compare(compareCase),
      ...compareCaseRoundTrips(trials, compareCase, roundTrips?.networks),
    })),
    ...(warnings.length > 0 && { warnings }),
  };
}

const hasSubject = (trial: Trial, subject: string): boolean => trial.refuse(subject) === null;

interface Inputs {
  readonly queryList: Exclude<ReturnType<typeof readQueryList>, Refusal> | null;
  readonly trips: ReturnType<typeof readRoundTrips> | null;
}

/** Reads the files that the request names, and checks its subjects in `down`. */
function readInputs(trials: Pair<Trial>, request: WhatIfRequest): Inputs | Refusal {
  const queryList = request.queries === null ? null : readQueryList(request.queries);
  if (queryList !== null && "error" in queryList) return queryList;

  const pops = new Set(
    trials.flatMap(({ compiled }) => compiled.loaded.state.pops.map(({ id }) => id)),
  );
  const trips = request.roundTrips === undefined ? null : readRoundTrips(request.roundTrips, pops);
  if (trips !== null && trips.error !== undefined) return { error: trips.error };

  // A subject in `down` need only exist in one of the two configurations.
  const unknown = request.down.filter((subject) =>
    trials.every((trial) => !hasSubject(trial, subject)),
  );
  if (unknown.length > 0) return { error: trials[1].refuse(unknown[0]!)! };

  return { queryList, trips };
}

/** Refuses the comparison if a policy of either configuration has a map that cannot be built. */
function refuseUnbuiltMaps(
  sides: Pair<Tried>,
  nameSets: readonly Names[],
  request: WhatIfRequest,
): Refusal | null {
  for (const [i, { trial, faults }] of sides.entries()) {
    const policies = nameSets.flatMap(({ names }) => names[i]?.policy ?? []);
    const isBuilt = policies.every((policy) => trial!.networks(policy) !== null);
    const file = [request.before, request.after][i]!;
    if (!isBuilt) return { error: `${file}: a map cannot be built`, faults };
  }
  return null;
}

function compareCaseRoundTrips(
  trials: Pair<Trial>,
  { names, owners, types }: Case,
  networks?: readonly MeasuredNetwork[],
) {
  if (networks === undefined || names.includes(null)) return {};
  const sides = trials.map((trial, i) => {
    const { policies, pools } = trial.compiled.core.desired;
    const byId = indexById(policies);
    const used = collectPolicyReach(byId.get(names[i]!.policy)!, byId).pools;
    const endpoints = pools.flatMap(({ id, endpoints }) => (used.has(id) ? endpoints : []));
    const ask = createTrialAnswerer(trial, owners[0]!, names[i]!, types[0]!);
    return { ask, pops: new Set(endpoints.map(({ pop }) => pop)) };
  });
  return { roundTrips: compareRoundTrips(networks, sides) };
}

function listSteeredOnlyIn(trial: Trial, other: Trial): readonly string[] {
  const others = new Set(other.names.map(({ owner }) => owner));
  return [...new Set(trial.names.map(({ owner }) => owner))].filter((owner) => !others.has(owner));
}

/**
 * Simulates the outage with the load of all names, and returns the utilisation of the POPs. The
 * load is first divided with everything up, because that is what the endpoints reported before the
 * failure.
 */
async function simulateOutage(
  trial: Trial,
  divideLoad: (load: number) => ReadonlyMap<string, number>,
  { load, resources }: WhatIfRequest,
  down: readonly string[],
): Promise<{ readonly full: ReadonlyMap<string, number> } | Refused> {
  const mix = computeResourceMix(load, resources);
  const refused = await trial.setScene([]);
  if (refused !== null) return refused;

  const loadsBeforeOutage = load === null ? undefined : divideLoad(load);
  const refusedInOutage = await trial.setScene(down, loadsBeforeOutage, mix);
  if (refusedInOutage !== null) return refusedInOutage;
  return { full: load === null ? new Map() : computePopFullness(trial, divideLoad(load), mix) };
}
