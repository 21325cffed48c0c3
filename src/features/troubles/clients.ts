// SPDX-License-Identifier: Apache-2.0
/**
 * Works out which clients a steering trouble affects: their countries and query rates, the POPs
 * that serve them instead, and the steered names. The functions are generators that yield between
 * steps, so that a long computation does not block the control thread. A plan lists the groups of
 * endpoints that one region's clients get.
 */

import { isHidden } from "../../base/common/alias-id.ts";
import { type Cache, createCache } from "../../base/common/cache.ts";
import { remembered } from "../../base/common/remembered.ts";
import { planStates } from "../../base/layout/plan.ts";
import type { CoreView } from "../../reconciler/core/state.ts";
import type { Symptom } from "../../state/documents/symptom.ts";
import { findRowsInForce } from "../../steering/planning/destinations.ts";
import {
  listDrainedEntries,
  listLostEntries,
  listPassedPools,
} from "../../steering/planning/in-service.ts";
import {
  type PlannedWith,
  type PolicyRecord,
  servingConfiguration,
} from "../../steering/planning/state.ts";
import { roundRate, type Traffic } from "../../steering/planning/traffic.ts";
import { policyOfBranch } from "../../steering/resource/shares.ts";
import { iterateSteeredNames } from "../../steering/resource/steered-names.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import { createRegionFinder, outlineAt, planAt } from "../../steering/rules/plan-vectors.ts";
import type { RegionPlan } from "../../steering/rules/region-plan.ts";
import { countryOf } from "./earlier.ts";
import { NAMED_MAX } from "./list.ts";
import type { DatedSymptom } from "./onsets.ts";
import { createPopFractions, findTroubledRegions, listRegionsMovedFrom } from "./plans.ts";
import type { Clients } from "./schemas.ts";

const POPS_MAX = 3;

interface Country {
  /** Queries per second of the affected clients. */
  rate: number;
  /** Client addresses in its affected regions. They rank countries of equal rate. */
  addresses: number;
  /** Weights of the POPs that serve it now. */
  readonly pops: Map<string, number>;
}

interface Plans {
  readonly partsOf: ReturnType<typeof createPopFractions>;
  /** The endpoints, their health and the strengths of the groups that the plans were made with. */
  readonly planned: PlannedWith;
}

/**
 * Lists the regions of a policy that a trouble affects, each with the fraction of its clients.
 * `subjects` are the ids of the POPs or policies in trouble.
 */
type Finder = (
  record: PolicyRecord,
  subjects: ReadonlySet<string>,
  plans: Plans,
) => Iterable<readonly [region: number, part: number]>;

const markFullyAffected = (regions: Iterable<number>) =>
  new Map(Array.from(regions, (region) => [region, 1]));

/**
 * Finds the regions that would be sent to the failed endpoints at these POPs. Other pools at the
 * same POPs do not count, and neither do drains. A group that still serves loses only the fraction
 * of its failed members.
 */
const findClientsOfFailed: Finder = function* (record, pops, { planned }) {
  const { endpoints: index, verdicts, strengths } = planned;
  const hasFailed = (endpoint: number): boolean => {
    const { status, forced } = verdicts[endpoint]!;
    // A state that an operator has forced is no failure.
    return status === "down" && forced === null && pops.has(index.endpoints[endpoint]!.pop.id);
  };

  // `concerned` has, for each group, the regions in trouble that it serves or would serve.
  for (const [group, regions] of findTroubledRegions(record).concerned) {
    const { endpoints } = record.structure.groups[group]!;
    const failedCount = endpoints.filter(hasFailed).length;
    if (failedCount === 0) continue;

    const isWorking = strengths[group]!.weight > 0;
    for (const region of regions) {
      const isServing = planAt(record.plans, region).entries.some((entry) => entry.group === group);
      yield [region, isWorking && isServing ? failedCount / endpoints.length : 1];
    }
  }
};

function createPlanFinder(list: (plan: RegionPlan, planned: PlannedWith) => unknown[]): Finder {
  const findRegions = remembered((planned: PlannedWith) =>
    createRegionFinder((plan) => list(plan, planned).length > 0),
  );
  return ({ structure, plans }, ids, { planned }) =>
    ids.has(structure.policy.id) ? markFullyAffected(findRegions(planned)(plans)) : [];
}

/**
 * The kinds of symptoms that affect clients. A POP is "full" if load sharing has moved clients away
 * from it, and "overloaded" if its load exceeds its capacity.
 */
const FINDERS: Partial<Record<Symptom["kind"], Finder>> = {
  "pop-down": findClientsOfFailed,
  "pop-degraded": findClientsOfFailed,
  "policy-drained": createPlanFinder(listDrainedEntries),
  "policy-family-down": createPlanFinder(listLostEntries),
  "policy-passes-pool": createPlanFinder(listPassedPools),
  "pop-full": (record, pops, { partsOf }) =>
    [...pops].flatMap((pop) => [...listRegionsMovedFrom(record, pop, partsOf)]),
  /**
   * `rows` are the plans after load sharing. A row with branches is skipped, because each branch
   * has its own record.
   */
  "pop-overloaded": ({ rows }, pops, { partsOf }) =>
    [...rows.lineOf.keys()].flatMap((region) => {
      const row = outlineAt(rows, region);
      return [...(row.branches ? [] : partsOf(row))].flatMap(([pop, part]) =>
        pops.has(pop) ? [[region, part] as const] : [],
      );
    }),
  "policy-down": (record, ids) =>
    markFullyAffected(
      ids.has(record.structure.policy.id) ? findTroubledRegions(record).allDown : [],
    ),
  "policy-last-resort": (record, ids) =>
    markFullyAffected(
      ids.has(record.structure.policy.id) ? findTroubledRegions(record).lastResort : [],
    ),
};

/**
 * Describes the clients that symptoms of one kind affect; null if the kind affects none. `noted`
 * are those symptoms, with their onsets. A caller who is limited by `mayRead` gets only the steered
 * names in the zones that it may read.
 */
export function* findAffectedClients(
  core: CoreView,
  traffic: () => Traffic,
  noted: readonly DatedSymptom[],
  mayRead: ((zone: string) => boolean) | null,
): Generator<void, Clients | null> {
  const { kind } = noted[0]!.symptom;
  const find = FINDERS[kind];
  if (find === undefined) return null;

  const subjects = new Set(noted.map(({ symptom }) => symptom.subject));
  if (mayRead !== null) {
    const names = yield* listSteeredNames(servingConfiguration(core).desired, subjects, mayRead);
    return { queriesPerSecond: null, regions: [], regionCount: 0, ...names };
  }

  const { countries, policies } = yield* sumAffectedByCountry(core, traffic(), subjects, find);
  if (policies.size === 0) return null;

  // A POP that is down gets no traffic any more, so the rates from before its failure are used.
  const ratesBefore = kind === "pop-down" ? findRatesBeforeFailure(noted, countries) : null;
  if (ratesBefore !== null)
    for (const [name, country] of countries) country.rate = ratesBefore.get(name) ?? 0;
  const rates = ratesBefore?.values() ?? countries.values().map(({ rate }) => rate);
  const total = rates.reduce((sum, rate) => sum + rate, 0);

  // The busiest countries and then the largest, since a few queries do not show who is affected.
  // Each has the POPs that serve most of it now. A full POP is not listed as a replacement of itself.
  const regions = [...countries]
    .sort(([, a], [, b]) => b.rate - a.rate || b.addresses - a.addresses)
    .slice(0, NAMED_MAX)
    .map(([region, { rate, pops }]) => ({
      region,
      queriesPerSecond: rate > 0 ? roundRate(rate) : null,
      pops: [...pops]
        .filter(([pop]) => kind !== "pop-full" || !subjects.has(pop))
        .sort((a, b) => b[1] - a[1])
        .slice(0, POPS_MAX)
        .map(([pop]) => pop),
    }));

  const names = yield* listNamesCached(servingConfiguration(core).desired, policies);
  // Answers without an endpoint are not counted, so zero traffic does not prove that there are no
  // clients.
  const queriesPerSecond = total > 0 ? roundRate(total) : null;
  return { queriesPerSecond, regions, regionCount: countries.size, ...names };
}

/**
 * Returns the query rate of each country before the failures. POPs that failed one after the other
 * had the same clients, so it takes the largest rate and not the sum.
 */
function findRatesBeforeFailure(
  noted: readonly DatedSymptom[],
  countries: ReadonlyMap<string, Country>,
): ReadonlyMap<string, number> {
  // If some POPs failed while the server did not run, the rates of the others alone would be far
  // too low. The current rates then serve as a minimum.
  const countWithRates = noted.filter(({ onset }) => onset.before !== undefined).length;
  const isPartial = countWithRates > 0 && countWithRates < noted.length;
  const rates = new Map(isPartial ? Array.from(countries, ([id, { rate }]) => [id, rate]) : []);
  for (const { onset } of noted) {
    for (const [country, rate] of Object.entries(onset.before ?? {})) {
      rates.set(country, Math.max(rate, rates.get(country) ?? 0));
    }
  }
  return rates;
}

function* sumAffectedByCountry(
  core: CoreView,
  traffic: Traffic,
  subjects: ReadonlySet<string>,
  find: Finder,
) {
  const countries = new Map<string, Country>();
  const policies = new Set<string>();
  // The plans may change while the generator is paused, so it works on a snapshot.
  const records = new Map(core.policies);
  const plans = { partsOf: createPopFractions(core), planned: core.planned };

  // A policy with shares has a record for each of its branches. `ids` are the policy's own id and
  // theirs.
  for (const [policy, ids] of Map.groupBy(records.keys(), policyOfBranch)) {
    // A hidden policy exists only for ALIAS records.
    if (isHidden(policy)) continue;
    yield;

    // The affected fraction of each region's clients, summed over the branches, and at most 1.
    const affectedParts = new Map<number, number>();
    for (const [region, part] of ids.flatMap((id) => [
      ...find(records.get(id)!, subjects, plans),
    ])) {
      affectedParts.set(region, Math.min(1, part + (affectedParts.get(region) ?? 0)));
    }
    if (affectedParts.size === 0) continue;

    policies.add(policy);
    const record = records.get(policy)!;
    const [rows, rates] = [findRowsInForce(records, record), traffic.byRegion(policy)];
    for (const [region, part] of affectedParts) {
      const { name, addresses = 0 } = record.structure.regions[region]!;
      const country = countries.get(countryOf(name)) ?? { rate: 0, addresses: 0, pops: new Map() };
      countries.set(countryOf(name), country);
      country.rate += part * (rates?.[region] ?? 0);
      country.addresses += addresses;

      const row = planAt(rows, region);
      // Large regions weigh more. The 1 gives a weight to regions whose size is unknown.
      for (const [pop, share] of row.state === planStates.ALL_DOWN ? [] : plans.partsOf(row)) {
        country.pops.set(pop, (country.pops.get(pop) ?? 0) + share * (1 + addresses));
      }
    }
  }
  return { countries, policies };
}

type Names = Pick<Clients, "names" | "nameCount" | "zones" | "zoneCount">;

/** A cache by the ids of the policies, so that a million names are not scanned for each request. */
const namesCache = new WeakMap<DesiredState["zones"], Cache<Names>>();
const CACHED_MAX = 32;

function* listNamesCached(
  state: DesiredState,
  policies: ReadonlySet<string>,
): Generator<void, Names> {
  const cache = namesCache.get(state.zones) ?? createCache<Names>(CACHED_MAX);
  namesCache.set(state.zones, cache);
  const key = [...policies].join(" ");
  const names = cache.get(key) ?? (yield* listSteeredNames(state, policies, () => true));
  cache.set(key, names);
  return names;
}

/** Zones and names that are scanned between two yields. */
const STEP = 1000;

function* listSteeredNames(
  state: DesiredState,
  policies: ReadonlySet<string>,
  mayRead: (zone: string) => boolean,
): Generator<void, Names> {
  const [names, zones] = [[] as string[], [] as string[]];
  let [nameCount, zoneCount, steps] = [0, 0, 0];

  for (const { apex, steered } of state.zones) {
    // The last name that was counted in this zone; "" before the first. A name may come several
    // times in a row, and counts once.
    let lastOwner = "";
    if (++steps % STEP === 0) yield;
    for (const { owner, policy } of iterateSteeredNames(steered)) {
      if (++steps % STEP === 0) yield;
      if (owner === lastOwner || !policies.has(policy)) continue;
      if (lastOwner === "" && !mayRead(apex)) break;
      if (lastOwner === "" && ++zoneCount <= NAMED_MAX) zones.push(apex);
      if (++nameCount <= NAMED_MAX) names.push(owner);
      lastOwner = owner;
    }
  }
  return { names, nameCount, zones, zoneCount };
}
