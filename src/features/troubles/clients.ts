// SPDX-License-Identifier: Apache-2.0
/** Whom a trouble of steering affects: countries, where they go now, and steered names. */

import { isHidden } from "../../base/common/alias-id.ts";
import { planStates } from "../../base/layout/plan.ts";
import type { CoreView } from "../../reconciler/core/state.ts";
import type { Symptom } from "../../state/documents/symptom.ts";
import { rowsInForce } from "../../steering/planning/destinations.ts";
import {
  listDrainedEntries,
  listLostEntries,
  listPassedPools,
} from "../../steering/planning/in-service.ts";
import { type PlannedWith, type PolicyRecord, served } from "../../steering/planning/state.ts";
import { roundRate, type Traffic } from "../../steering/planning/traffic.ts";
import { policyOfBranch } from "../../steering/resource/shares.ts";
import { namesIn } from "../../steering/resource/steered-names.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import type { RegionPlan } from "../../steering/rules/region-plan.ts";
import { countryOf } from "./earlier.ts";
import { NAMED_MAX } from "./list.ts";
import type { Noted } from "./onsets.ts";
import { createParts, findRegions, movedFrom, surveyOf } from "./plans.ts";
import type { Clients } from "./schemas.ts";

const POPS_MAX = 3;

interface Country {
  rate: number;
  addresses: number;
  /** Weights of the POPs that serve it now. */
  readonly pops: Map<string, number>;
}

interface Plans {
  readonly partsOf: ReturnType<typeof createParts>;
  readonly planned: PlannedWith;
}

/** Regions of a policy, each with the part of its clients that is affected. */
type Finder = (
  record: PolicyRecord,
  subjects: ReadonlySet<string>,
  plans: Plans,
) => Iterable<readonly [region: number, part: number]>;

const whole = (regions: Iterable<number>) => new Map(Array.from(regions, (one) => [one, 1]));

/**
 * The regions that would get the failed endpoints at these POPs. Other pools at the same POPs do not count, and
 * neither do drains. A group that still serves loses only the part of its failed members.
 */
const findClientsOfFailed: Finder = function* (record, pops, { planned }) {
  const { endpoints: index, verdicts, strengths } = planned;
  const hasFailed = (at: number): boolean => {
    const { status, forced } = verdicts[at]!;
    return status === "down" && forced === null && pops.has(index.endpoints[at]!.pop.id);
  };

  for (const [group, regions] of surveyOf(record).concerned) {
    const { endpoints } = record.structure.groups[group]!;
    const failedCount = endpoints.filter(hasFailed).length;
    if (failedCount === 0) continue;

    const isWorking = strengths[group]!.weight > 0;
    for (const region of regions) {
      const isServing = record.plans[region]!.entries.some((entry) => entry.group === group);
      yield [region, isWorking && isServing ? failedCount / endpoints.length : 1];
    }
  }
};

/** The regions of the named policies whose plan has something of `list`. */
function createPlanFinder(list: (plan: RegionPlan, planned: PlannedWith) => unknown[]): Finder {
  return ({ structure, plans }, ids, { planned }) => {
    if (!ids.has(structure.policy.id)) return [];
    return whole(findRegions(plans, (plan) => list(plan, planned).length > 0));
  };
}

const FINDERS: Partial<Record<Symptom["kind"], Finder>> = {
  "pop-down": findClientsOfFailed,
  "pop-degraded": findClientsOfFailed,
  "policy-drained": createPlanFinder(listDrainedEntries),
  "policy-family-down": createPlanFinder(listLostEntries),
  "policy-passes-pool": createPlanFinder(listPassedPools),
  "pop-full": (record, pops, { partsOf }) =>
    [...pops].flatMap((pop) => [...movedFrom(record, pop, partsOf)]),
  "pop-overloaded": ({ rows }, pops, { partsOf }) =>
    rows.flatMap((row, region) =>
      [...(row.branches ? [] : partsOf(row))].flatMap(([pop, part]) =>
        pops.has(pop) ? [[region, part] as const] : [],
      ),
    ),
  "policy-down": (record, ids) =>
    whole(ids.has(record.structure.policy.id) ? surveyOf(record).allDown : []),
  "policy-last-resort": (record, ids) =>
    whole(ids.has(record.structure.policy.id) ? surveyOf(record).lastResort : []),
};

/** `noted` are of one kind. With `mayRead` it has only names, and only those in such zones. */
export function* clientsOf(
  core: CoreView,
  traffic: () => Traffic,
  noted: readonly Noted[],
  mayRead: ((zone: string) => boolean) | null,
): Generator<void, Clients | null> {
  const { kind } = noted[0]!.symptom;
  const find = FINDERS[kind];
  if (find === undefined) return null;
  const subjects = new Set(noted.map(({ symptom }) => symptom.subject));
  if (mayRead !== null) {
    const names = yield* namesOf(served(core).desired, subjects, mayRead);
    return { queriesPerSecond: null, regions: [], regionCount: 0, ...names };
  }
  const { countries, policies } = yield* countriesOf(core, traffic(), subjects, find);
  if (policies.size === 0) return null;
  const before = kind === "pop-down" ? earlierRates(noted, countries) : null;
  if (before !== null) for (const [name, one] of countries) one.rate = before.get(name) ?? 0;
  const all = before?.values() ?? countries.values().map(({ rate }) => rate);
  const total = all.reduce((sum, rate) => sum + rate, 0);
  // Answers without an endpoint are not counted, so no traffic is no proof of no clients.
  const isKnown = total > 0;
  const regions = [...countries]
    .filter(([, { rate }]) => rate > 0 || !isKnown)
    .sort(([, a], [, b]) => b.rate - a.rate || b.addresses - a.addresses)
    .slice(0, NAMED_MAX)
    .map(([region, { rate, pops }]) => ({
      region,
      queriesPerSecond: isKnown ? roundRate(rate) : null,
      pops: [...pops]
        .filter(([pop]) => kind !== "pop-full" || !subjects.has(pop))
        .sort((a, b) => b[1] - a[1])
        .slice(0, POPS_MAX)
        .map(([pop]) => pop),
    }));
  const names = yield* knownNames(served(core).desired, policies);
  const queriesPerSecond = isKnown ? roundRate(total) : null;
  return { queriesPerSecond, regions, regionCount: countries.size, ...names };
}

/** POPs that failed one after the other had the same clients, so their rates are not added. */
function earlierRates(
  noted: readonly Noted[],
  countries: ReadonlyMap<string, Country>,
): ReadonlyMap<string, number> {
  // If some failed while the server did not run, the rates of the others alone would be far too low.
  const known = noted.filter(({ onset }) => onset.before !== undefined).length;
  const isPartial = known > 0 && known < noted.length;
  const rates = new Map(isPartial ? Array.from(countries, ([id, { rate }]) => [id, rate]) : []);
  for (const { onset } of noted) {
    for (const [country, rate] of Object.entries(onset.before ?? {})) {
      rates.set(country, Math.max(rate, rates.get(country) ?? 0));
    }
  }
  return rates;
}

function* countriesOf(
  core: CoreView,
  traffic: Traffic,
  subjects: ReadonlySet<string>,
  find: Finder,
) {
  const countries = new Map<string, Country>();
  const policies = new Set<string>();
  // The plans may change between two steps, so all is read from those of one moment.
  const records = new Map(core.policies);
  const plans = { partsOf: createParts(core), planned: core.planned };
  for (const [policy, ids] of Map.groupBy(records.keys(), policyOfBranch)) {
    if (isHidden(policy)) continue;
    yield;
    const hits = new Map<number, number>();
    for (const [region, part] of ids.flatMap((id) => [
      ...find(records.get(id)!, subjects, plans),
    ])) {
      hits.set(region, Math.min(1, part + (hits.get(region) ?? 0)));
    }
    if (hits.size === 0) continue;
    policies.add(policy);
    const record = records.get(policy)!;
    const [rows, rates] = [rowsInForce(records, record), traffic.byRegion(policy)];
    for (const [region, part] of hits) {
      const { name, addresses = 0 } = record.structure.regions[region]!;
      const own = countries.get(countryOf(name)) ?? { rate: 0, addresses: 0, pops: new Map() };
      countries.set(countryOf(name), own);
      own.rate += part * (rates?.[region] ?? 0);
      own.addresses += addresses;
      const row = rows[region]!;
      for (const [pop, share] of row.state === planStates.ALL_DOWN ? [] : plans.partsOf(row)) {
        own.pops.set(pop, (own.pops.get(pop) ?? 0) + share * (1 + addresses));
      }
    }
  }
  return { countries, policies };
}

type Names = Pick<Clients, "names" | "nameCount" | "zones" | "zoneCount">;

/** By the ids of policies. A million names are not read for each request. */
const namesKnown = new WeakMap<DesiredState["zones"], Map<string, Names>>();
const KNOWN_MAX = 32;

function* knownNames(state: DesiredState, policies: ReadonlySet<string>): Generator<void, Names> {
  const known = namesKnown.get(state.zones) ?? new Map<string, Names>();
  namesKnown.set(state.zones, known);
  const key = [...policies].join(" ");
  const names = known.get(key) ?? (yield* namesOf(state, policies, () => true));
  if (known.size >= KNOWN_MAX) known.clear();
  known.set(key, names);
  return names;
}

/** Zones and names between two pauses. */
const STEP = 1000;

function* namesOf(
  state: DesiredState,
  policies: ReadonlySet<string>,
  mayRead: (zone: string) => boolean,
): Generator<void, Names> {
  const [names, zones] = [[] as string[], [] as string[]];
  let [nameCount, zoneCount, steps] = [0, 0, 0];
  for (const { apex, steered } of state.zones) {
    let last = "";
    if (++steps % STEP === 0) yield;
    for (const { owner, policy } of namesIn(steered)) {
      if (++steps % STEP === 0) yield;
      if (owner === last || !policies.has(policy)) continue;
      if (last === "" && !mayRead(apex)) break;
      if (last === "" && ++zoneCount <= NAMED_MAX) zones.push(apex);
      if (++nameCount <= NAMED_MAX) names.push(owner);
      last = owner;
    }
  }
  return { names, nameCount, zones, zoneCount };
}
