// SPDX-License-Identifier: Apache-2.0
/**
 * `azimuth what-if`: shows what a new configuration would change for clients, before it is in
 * force.
 *
 * Both configurations are compiled as in a server, and their plans for the same clients are compared. So the effects of a
 * new geographic database, another weight or another pool are all found in the same way.
 *
 * A client moves if it gets another endpoint, other data, no answer or a refusal, for any of the
 * steered types.
 */

import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import type { Distrust } from "../../state/config/bounds.ts";
import type { WhatIfReport } from "../../state/documents/databases.ts";
import type { Pair } from "../../steering/planning/moves/compare.ts";
import { pickLookupWarnings } from "../desired/stored-lookups.ts";
import { findAccessHarms } from "../review/zone-settings.ts";
import { createAdmittedFinder } from "./admitted.ts";
import { type Case, findCases, listSteeredOnlyIn, type NamedVersion, policyOf } from "./cases.ts";
import { type Clients, groupClients } from "./clients.ts";
import { createCaseComparer, divideLoad } from "./compare.ts";
import { computePopFullness, computeResourceMix, type Mix } from "./fullness.ts";
import { readQueryList } from "./query-list.ts";
import {
  compareCaseRoundTrips,
  compareSitePops,
  measureScopes,
  resolveUnsteered,
  thinOut,
} from "./real-answers.ts";
import { readRoundTrips } from "./round-trips.ts";
import { createSampler, type SampleClient } from "./samples.ts";
import { type Refused, type Trial, type Tried, tryConfig } from "./trial.ts";

/** Two configurations that are to be compared. */
export interface WhatIfRequest {
  /** The paths of the configuration files. */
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

/** The sample clients of a map. */
const SAMPLES = 20_000;

/** The queries that measure the scope of answers, in all cases together, and at least in each. */
const SCOPE_QUERIES = 50_000;
const SCOPE_QUERIES_MIN = 24;

export async function whatIf(request: WhatIfRequest): Promise<WhatIfReport | Refusal> {
  const atMs = request.atMs ?? undefined;
  const { databases, distrust } = request;
  // With the option `databases`, only the zones with steered names are compiled. So if `after` has
  // it, `before` gets an empty one, which replaces no file.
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
  const after = tryConfig(request.after, atMs, {
    served: isServed,
    databases,
    stateFolder,
    distrust,
  });

  if (before.trial === null)
    return { error: `${request.before} has errors`, faults: before.faults };
  if (after.trial === null) return { error: `${request.after} has errors`, faults: after.faults };
  return compareTried(before, after, request);
}

async function compareTried(
  before: Tried,
  after: Tried,
  request: WhatIfRequest,
): Promise<WhatIfReport | Refusal> {
  const trials = [before.trial!, after.trial!] as const;
  const inputs = readInputs(trials, request);
  if ("error" in inputs) return inputs;
  const { queryList, roundTrips } = inputs;

  const [old, next] = trials.map(({ compiled }) => compiled.loaded.state);
  const versions = [toNamedVersion(trials[0]), toNamedVersion(trials[1])] as const;
  // A comparison of databases treats all zones as public, because the users behind the resolvers in `allowQuery` can be
  // anywhere.
  const findAdmitted = createAdmittedFinder(request.databases === undefined ? [old!, next!] : []);
  const cases = findCases(versions, findAdmitted);
  const mapRefusal = refuseUnbuiltMaps([before, after], cases, request);
  if (mapRefusal !== null) return mapRefusal;

  const findClients = createClientFinder(trials, queryList?.clients);
  const steeredInBoth = cases.filter(({ names }) => !names.includes(null));
  const clientsByCase = new Map(
    steeredInBoth.map((compared) => [compared, findClients(compared).grouped]),
  );
  // Both trials get the outage and the load. The report shows the utilisation of the second.
  let popFullness: ReadonlyMap<string, number> = new Map();
  for (const side of [0, 1] as const) {
    const trial = trials[side];
    const divide = (load: number) => divideLoad(trial.compiled.core, side, clientsByCase, load);
    const result = await simulateOutage(trial, divide, request);
    await trial.close();
    if ("refusal" in result) return { error: `${fileOfSide(request, side)}: ${result.refusal}` };
    popFullness = result.fullness;
  }

  const { warnings: lookupLines = [] } = pickLookupWarnings([...before.faults, ...after.faults]);
  // The cases show a changed `allowQuery` only for steered names and rules with addresses, so it gets warnings too.
  const accessLines = findAccessHarms(old!, next!.zones);
  const warnings = [...lookupLines, ...accessLines, ...(roundTrips?.warnings ?? [])];

  const compare = createCaseComparer(
    [trials[0].compiled.core, trials[1].compiled.core],
    popFullness,
  );
  const scopeQueries = Math.max(SCOPE_QUERIES_MIN, Math.ceil(SCOPE_QUERIES / cases.length));
  const pickScopeClients = remembered((all: readonly SampleClient[]) => thinOut(all, scopeQueries));
  return {
    clients: queryList === null ? "networks" : "list",
    skippedLines: queryList?.skipped ?? 0,
    gone: listSteeredOnlyIn(versions[0], versions[1]),
    added: listSteeredOnlyIn(versions[1], versions[0]),
    cases: cases.map((compared) => {
      const { all, grouped } = findClients(compared);
      return {
        ...compare(compared, grouped),
        scopeBits: measureScopes(trials, compared, pickScopeClients(all)),
        ...compareSitePops(trials, compared),
        ...compareCaseRoundTrips(trials, compared, roundTrips?.networks),
      };
    }),
    ...(warnings.length > 0 && { warnings }),
  };
}

const fileOfSide = ({ before, after }: WhatIfRequest, side: number): string =>
  side === 0 ? before : after;

const toNamedVersion = (trial: Trial): NamedVersion => ({
  names: trial.names,
  resolve: (owner, type) => resolveUnsteered(trial, owner, type),
});

/** Returns a function that gives the clients of a case: those of the list, or else samples of its maps. */
function createClientFinder(trials: Pair<Trial>, listed?: readonly SampleClient[]) {
  type Found = { readonly all: readonly SampleClient[]; readonly grouped: readonly Clients[] };
  const sample = createSampler(SAMPLES);
  const known = new Map<unknown, Map<string, Found>>();

  return ({ sources, types, admitted }: Case): Found => {
    const policies = sources.map((source, i) => {
      const id = policyOf(source);
      return id === null ? undefined : trials[i]!.compiled.core.policies.get(id)!.structure.policy;
    });
    const byMaps = getOrCompute(known, admitted, () => new Map());
    const key = JSON.stringify(policies.map((policy) => [policy?.map, policy?.client]));
    return getOrCompute(byMaps, key, (): Found => {
      if (listed === undefined) {
        const maps = policies.flatMap((policy, i) =>
          policy ? trials[i]!.networks(policy.id)! : [],
        );
        const all = sample(maps, admitted);
        return { all, grouped: groupClients(all, ({ regions }) => regions, admitted) };
      }

      const locateIn = (side: 0 | 1, address: Uint8Array): number => {
        const source = sources[side];
        return "data" in source ? 0 : (trials[side].select(source, address, types[0])?.region ?? 0);
      };
      const locate = ({ address }: SampleClient) =>
        [locateIn(0, address), locateIn(1, address)] as const;
      return { all: listed, grouped: groupClients(listed, locate, admitted) };
    });
  };
}

const hasSubject = (trial: Trial, subject: string): boolean => trial.refuse(subject) === null;

interface Inputs {
  readonly queryList: Exclude<ReturnType<typeof readQueryList>, Refusal> | null;
  readonly roundTrips: ReturnType<typeof readRoundTrips> | null;
}

/** Reads the files that the request names, and checks its subjects in `down`. */
function readInputs(trials: Pair<Trial>, request: WhatIfRequest): Inputs | Refusal {
  const queryList = request.queries === null ? null : readQueryList(request.queries);
  if (queryList !== null && "error" in queryList) return queryList;

  const pops = new Set(
    trials.flatMap(({ compiled }) => compiled.loaded.state.pops.map(({ id }) => id)),
  );
  const roundTrips =
    request.roundTrips === undefined ? null : readRoundTrips(request.roundTrips, pops);
  if (roundTrips !== null && roundTrips.error !== undefined) return { error: roundTrips.error };

  // A subject in `down` need only exist in one of the two configurations.
  const unknown = request.down.find(
    (subject) => !trials.some((trial) => hasSubject(trial, subject)),
  );
  if (unknown !== undefined) return { error: trials[1].refuse(unknown)! };

  return { queryList, roundTrips };
}

/** Refuses the comparison if a policy of either configuration has a map that cannot be built. */
function refuseUnbuiltMaps(
  sides: Pair<Tried>,
  cases: readonly Case[],
  request: WhatIfRequest,
): Refusal | null {
  for (const [i, { trial, faults }] of sides.entries()) {
    const policies = cases.flatMap(({ sources }) => policyOf(sources[i]!) ?? []);
    const isBuilt = policies.every((policy) => trial!.networks(policy) !== null);
    if (!isBuilt) return { error: `${fileOfSide(request, i)}: a map cannot be built`, faults };
  }
  return null;
}

/**
 * Simulates the outage with the load of all names, and returns the utilisation of the POPs. The
 * load is first divided with everything up, because that is what the endpoints reported before the
 * failure.
 */
async function simulateOutage(
  trial: Trial,
  divide: (load: number) => ReadonlyMap<string, number>,
  { load, resources, down: subjects }: WhatIfRequest,
): Promise<{ readonly fullness: ReadonlyMap<string, number> } | Refused> {
  const down = subjects.filter((subject) => hasSubject(trial, subject));
  const mix = computeResourceMix(load, resources);
  const refused = await trial.setScene([]);
  if (refused !== null) return refused;

  const loadsBeforeOutage = load === null ? undefined : divide(load);
  const refusedInOutage = await trial.setScene(down, loadsBeforeOutage, mix);
  if (refusedInOutage !== null) return refusedInOutage;
  return { fullness: load === null ? new Map() : computePopFullness(trial, divide(load), mix) };
}
