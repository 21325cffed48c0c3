// SPDX-License-Identifier: Apache-2.0
/**
 * Compares the answers before and after a change for a dry run, as `azimuth what-if` does: by networks, and with all
 * endpoints up. Only some of the policies that the change affects are planned.
 */

import { getOrCompute, indexById } from "../../base/common/remembered.ts";
import { sameLargeValues } from "../../base/common/same-value.ts";
import type { Pair } from "../../steering/planning/moves/compare.ts";
import type { PlanSet, SteeringCore } from "../../steering/planning/state.ts";
import { collectPolicyReach, findChangedPolicies } from "../../steering/resource/chain.ts";
import { findResource } from "../../steering/resource/changes.ts";
import { applyPeriods } from "../../steering/resource/periods.ts";
import { sampleNames } from "../../steering/resource/steered-names.ts";
import type { DesiredState, SteeredName } from "../../steering/resource/types.ts";
import type { PreparedMap, PreparedMaps } from "../impact/maps.ts";
import { planVersion } from "../impact/plan-version.ts";
import { type Case, findCases, listSteeredOnlyIn, type NamedVersion } from "../what-if/cases.ts";
import { type Clients, groupClients, weighRegions } from "../what-if/clients.ts";
import { createCaseComparer } from "../what-if/compare.ts";
import { sampleClients } from "../what-if/samples.ts";
import { showPolicy } from "./shown-policy.ts";
import type { TrialReport } from "./types.ts";

/** Some steered names, and only the resources that they depend on. */
interface Excerpt extends NamedVersion {
  readonly state: DesiredState;
}

export interface Affected {
  readonly versions: Pair<Excerpt>;
  /** The number of affected names that are not compared. */
  readonly leftOut: number;
}

/** The most cases that are compared. A case is all names with the same policies before and after. */
const CASES_MAX = 20;
/** Of the unchanged names of one zone that have the same policies and types, the most that are sampled. */
const ALIKE_MAX = 10_000;

/** `shownPolicy` is the policy whose destinations the report is to show. Throws if a map cannot be read. */
export function compareAnswers(
  { versions }: Affected,
  maps: Pair<PreparedMaps>,
  { scores }: Pick<SteeringCore, "scores">,
  now: number,
  shownPolicy?: string,
): TrialReport {
  const plan = (side: 0 | 1) => {
    const { state } = applyPeriods(versions[side].state, Date.now());
    const allUp = { state, forced: [], judged: new Map() };
    return planVersion(allUp, { now, maps: maps[side], facts: { scores } });
  };
  const sets = [plan(0), plan(1)] as const;
  const compare = createCaseComparer(sets);

  const findClients = createClientFinder(sets, maps);
  return {
    gone: listSteeredOnlyIn(versions[0], versions[1]),
    added: listSteeredOnlyIn(versions[1], versions[0]),
    cases: findCases(versions).map((compared) => compare(compared, findClients(compared))),
    ...(shownPolicy && showPolicy(sets[1], shownPolicy)),
  };
}

/** Returns a function that gives the clients of a case, by their regions in its old and its new map. */
function createClientFinder(sets: Pair<PlanSet>, maps: Pair<PreparedMaps>) {
  const byOldMap = new Map<PreparedMap, Map<PreparedMap, readonly Clients[]>>();
  const findMap = (side: 0 | 1, name: SteeredName | null) =>
    name && maps[side].get(sets[side].policies.get(name.policy)!.structure.policy.map)!;

  return ({ names }: Case): readonly Clients[] => {
    const [old, next] = [findMap(0, names[0]), findMap(1, names[1])];
    if (old === null || next === null || old === next) return weighRegions((old ?? next)!.regions);

    const byNewMap = getOrCompute(byOldMap, old, () => new Map());
    return getOrCompute(byNewMap, next, () => {
      // A count of 0 gives one sample for each pair of regions.
      const samples = sampleClients([old.readNetworks(), next.readNetworks()], 0);
      return groupClients(samples, ({ regions }) => regions);
    });
  };
}

/** Returns null if no steered name is affected. Each list of two has the side before the change, and that after it. */
export function findAffectedNames(states: Pair<DesiredState>): Affected | null {
  const extractors = states.map(createStateExtractor);
  const sample = sampleCandidateNames(states);
  const byOwner = sample.names.map((names) => Map.groupBy(names, ({ owner }) => owner));
  const listNameVersions = (owner: string) => byOwner.map((names) => names.get(owner) ?? []);
  const owners = [...new Set(byOwner.flatMap((names) => [...names.keys()]))];
  // Owners with the same policies and types, before and after, form one case.
  const cases = Map.groupBy(owners, (owner) =>
    JSON.stringify(
      listNameVersions(owner).map((names) => names.map(({ policy, types }) => [policy, types])),
    ),
  );

  // A case is affected if anything that its names depend on differs. Its first owner stands for
  // all.
  const affectedCases = [...cases.values()].filter(([owner]) => {
    const [before, after] = listNameVersions(owner!).map((names, i) => {
      const { pops, loads = [], policies, maps, pools } = extractors[i]!(names);
      return [names, pops, loads, policies, ...maps, ...pools];
    });
    return !sameLargeValues(before!, after!);
  });
  if (affectedCases.length === 0) return null;

  const compared = affectedCases.slice(0, CASES_MAX).flat();
  const excerpt = (side: 0 | 1): Excerpt => {
    const names = compared
      .toSorted()
      .flatMap((owner): readonly SteeredName[] => byOwner[side]!.get(owner) ?? []);
    // No zone is read, so a name counts as having no records on a side where it is not steered.
    return { names, state: extractors[side]!(names), resolve: () => ({ data: [] }) };
  };
  // `sample.more` counts the names beyond ALIKE_MAX, under a sampled owner with the same steering.
  const affectedCount = affectedCases
    .flat()
    .reduce((sum, owner) => sum + 1 + (sample.more.get(owner) ?? 0), 0);
  return { versions: [excerpt(0), excerpt(1)], leftOut: affectedCount - compared.length };
}

/** A zone may have a huge number of names. This takes all whose steering changes, and some that use a changed policy. */
function sampleCandidateNames(states: Pair<DesiredState>) {
  // If POPs, maps or loads differ, any policy may be affected.
  const [old, next] = states.map(({ pops, maps, loads = [] }) => [pops, maps, loads]);
  const changedPolicies = sameLargeValues(old!, next!) ? findChangedPolicies(...states) : null;
  return sampleNames(states[0].zones, states[1].zones, ALIKE_MAX, (steering) =>
    steering.some(({ policy }) => changedPolicies === null || changedPolicies.has(policy)),
  );
}

/** Returns a function that extracts from a state the resources that some steered names depend on. */
function createStateExtractor(
  state: DesiredState,
): (names: readonly SteeredName[]) => DesiredState {
  const byId = indexById(state.policies);
  const pick = <T extends { readonly id: string }>(list: readonly T[], ids: readonly string[]) =>
    [...new Set(ids)].sort().map((id) => findResource(list, id)!);

  // A policy's reach is the policy itself, those that it refers to, and their pools.
  return (names) => {
    const reaches = [...new Set(names.map(({ policy }) => policy))].map((id) =>
      collectPolicyReach(byId.get(id)!, byId),
    );
    const reached = reaches.flatMap(({ policies }) => [...policies]);
    const ids = {
      policies: reached.map(({ id }) => id),
      maps: reached.map(({ map }) => map),
      pools: reaches.flatMap(({ pools }) => [...pools]),
    };

    return {
      pops: state.pops,
      loads: state.loads ?? [],
      policies: pick(state.policies, ids.policies),
      maps: pick(state.maps, ids.maps),
      pools: pick(state.pools, ids.pools),
      probes: [],
      keys: [],
      remotes: [],
      zones: [],
    };
  };
}
