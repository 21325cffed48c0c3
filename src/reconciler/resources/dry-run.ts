// SPDX-License-Identifier: Apache-2.0
/**
 * Builds and runs the trial of a dry run: the comparison of `azimuth what-if`, which shows whose
 * answers a change would alter. It answers queries for thousands of clients, and may have to compile
 * a map, so it runs in a separate thread. That thread gets only the part of the state that the
 * change affects.
 */

import { hasError } from "../../base/common/faults.ts";
import { indexById } from "../../base/common/remembered.ts";
import { sameLargeValues } from "../../base/common/same-value.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { runOnce } from "../../runtime/threads/run-once.ts";
import { sameDigest } from "../../serving/table/patch-draft.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import { collectPolicyReach, findChangedPolicies } from "../../steering/resource/chain.ts";
import { findResource } from "../../steering/resource/changes.ts";
import { pickDnssec } from "../../steering/resource/signing.ts";
import { sampleNames } from "../../steering/resource/steered-names.ts";
import type { DesiredState, SteeredName } from "../../steering/resource/types.ts";
import type { MapRecord } from "../core/state.ts";
import type { SigningZone } from "../offline/to-be-signed.ts";
import type { Host } from "../service-host/service.ts";
import type { TrialReport } from "./types.ts";

type States = readonly [before: DesiredState, after: DesiredState];

/**
 * The input of workers/trial.ts. Each version has some steered `names`, and a `state` with only the
 * resources that they depend on. That state has no zones: `homes` has the apex and DNSSEC settings
 * of each zone.
 */
export interface TrialJob {
  readonly node: NodeConfig;
  /** Two entries: before the change, and after it. */
  readonly versions: readonly {
    state: DesiredState;
    names: readonly SteeredName[];
    homes: readonly SigningZone[];
  }[];
  /** By id: the served maps that the versions use, with their octets. */
  readonly maps?: ReadonlyMap<string, MapRecord>;
  /** The policy that the report is to show, if the caller has named one. */
  readonly shownPolicy?: string | undefined;
}

/**
 * The most cases that are compared. A case is all names with the same policies before and after.
 * Each takes a fraction of a second.
 */
const CASES_MAX = 20;
/**
 * Of the names that keep their steering, the most that are sampled for one zone and one kind of
 * steering.
 */
const ALIKE_MAX = 10_000;
/** The thread has the lowest priority, so it is slow on a busy server. */
const DEADLINE_MS = 300_000;

/**
 * Returns null if no steered name is affected. `leftOut` is the number of affected names that are
 * not compared.
 */
export function createTrialJob(
  node: NodeConfig,
  states: States,
): (TrialJob & { leftOut: number }) | null {
  // One function for the state before the change, and one for the state after it.
  const extractors = states.map(createStateExtractor);
  // If POPs, maps or loads differ, any policy may be affected, and `changedPolicies` is null.
  const [old, next] = states.map(({ pops, maps, loads = [] }) => [pops, maps, loads]);
  const changedPolicies = sameLargeValues(old!, next!) ? findChangedPolicies(...states) : null;
  // A zone may have a huge number of names, so a sample is taken: all names whose steering changes,
  // and some of those that use a changed policy, which the callback selects. `sample.names` has two
  // lists: before and after. `sample.more` counts, for a sampled owner, the further names that it
  // stands for.
  const sample = sampleNames(states[0].zones, states[1].zones, ALIKE_MAX, (steering) =>
    steering.some(({ policy }) => changedPolicies?.has(policy) ?? true),
  );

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
  const versions = byOwner.map((namesByOwner, i) => {
    const names = compared.flatMap((owner) => namesByOwner.get(owner) ?? []);
    const homes = Array.from(states[i]!.zones, (zone) => ({
      apex: zone.apex,
      ...pickDnssec(zone),
    }));
    return { names, state: extractors[i]!(names), homes };
  });

  const affectedCount = affectedCases
    .flat()
    .reduce((sum, owner) => sum + 1 + (sample.more.get(owner) ?? 0), 0);
  return { node, versions, leftOut: affectedCount - compared.length };
}

/**
 * Returns a function that extracts from a state the resources that some steered names depend on.
 */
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

/**
 * Finds the maps of a job in the table, since a city database takes many seconds to compile. Their
 * octets are the table's own, and are valid only while the maps stay in it.
 */
function findServedMaps({ core, publisher: { image } }: Host["loop"], { versions }: TrialJob) {
  const maps = new Map<string, MapRecord>();
  const placed = image.maps.filter(({ id }) =>
    versions.some(({ state }) => findResource(state.maps, id)),
  );
  for (const map of placed) {
    const record = core.maps.get(map.id);
    if (!record?.built || !sameDigest(map, record.built)) continue;
    // These have a map that was not made from their `source`.
    if (record.compiling || record.bare || record.isSetAside || hasError(record.faults)) continue;

    const octets = image.views.u8.subarray(map.ref, map.ref + map.size);
    maps.set(map.id, { ...record, built: { ...record.built, octets } });
  }
  return { maps, placed };
}

/** A trial is repeated if one of its maps was replaced meanwhile. */
export async function runTrial(
  { entries, loop }: Pick<Host, "entries" | "loop">,
  job: TrialJob,
  stop: AbortSignal,
): Promise<TrialReport | Refusal> {
  const signal = AbortSignal.any([stop, AbortSignal.timeout(DEADLINE_MS)]);
  for (;;) {
    const { maps, placed } = findServedMaps(loop, job);
    const result = await runOnce<TrialReport | Refusal>(
      entries.trial,
      "trial",
      { ...job, maps },
      signal,
    );
    if (signal.aborted && "error" in result) return result;
    if (placed.every((map) => loop.publisher.image.maps.includes(map)))
      return "value" in result ? result.value : result;
  }
}
