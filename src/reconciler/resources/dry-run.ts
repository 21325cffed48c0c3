// SPDX-License-Identifier: Apache-2.0
/**
 * What a change would move, by the comparison of `azimuth what-if`. That compiles maps and asks for
 * thousands of clients, so it runs in a thread of its own, which gets only what the change concerns.
 */

import { indexById } from "../../base/common/remembered.ts";
import { sameLargeValues } from "../../base/common/same-value.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { runOnce } from "../../runtime/threads/run-once.ts";
import type { NodeConfig } from "../../state/config/node.ts";
import { findChangedPolicies, reachOf } from "../../steering/resource/chain.ts";
import { resourceOf } from "../../steering/resource/changes.ts";
import { dnssecOf } from "../../steering/resource/signing.ts";
import { sampleNames } from "../../steering/resource/steered-names.ts";
import type { DesiredState, SteeredName } from "../../steering/resource/types.ts";
import type { SigningZone } from "../offline/to-be-signed.ts";
import type { TrialReport } from "./types.ts";

type States = readonly [before: DesiredState, after: DesiredState];

/** For workers/trial.ts. The states have no zones. */
export interface TrialJob {
  readonly node: NodeConfig;
  readonly versions: readonly {
    state: DesiredState;
    names: readonly SteeredName[];
    homes: readonly SigningZone[];
  }[];
  readonly shownPolicy?: string | undefined;
}

/** Combinations of policies that are compared. Each takes a part of a second. */
const CASES_MAX = 20;
/** Unchanged names of one zone and policy that the report lists. */
const ALIKE_MAX = 10_000;
/** The thread gives way to all others, so a busy server makes it slow. Milliseconds. */
const DEADLINE_MS = 300_000;

/** Null if no steered name is concerned. `leftOut`: the number of concerned names that it lacks. */
export function trialJob(
  node: NodeConfig,
  states: States,
): (TrialJob & { leftOut: number }) | null {
  const reaches = states.map(createReach);
  const [old, next] = states.map(({ pops, maps, loads = [] }) => [pops, maps, loads]);
  const changed = sameLargeValues(old!, next!) ? findChangedPolicies(...states) : null;
  const sample = sampleNames(states[0].zones, states[1].zones, ALIKE_MAX, (steering) =>
    steering.some(({ policy }) => changed?.has(policy) ?? true),
  );
  const byOwner = sample.names.map((names) => Map.groupBy(names, ({ owner }) => owner));
  const namesOf = (owner: string) => byOwner.map((names) => names.get(owner) ?? []);
  const owners = [...new Set(byOwner.flatMap((names) => [...names.keys()]))];
  const cases = Map.groupBy(owners, (owner) =>
    JSON.stringify(
      namesOf(owner).map((names) => names.map(({ policy, types }) => [policy, types])),
    ),
  );
  const concerned = [...cases.values()].filter(([owner]) => {
    const [before, after] = namesOf(owner!).map((names, i) => {
      const { pops, loads = [], policies, maps, pools } = reaches[i]!(names);
      return [names, pops, loads, policies, ...maps, ...pools];
    });
    return !sameLargeValues(before!, after!);
  });
  if (concerned.length === 0) return null;
  const compared = concerned.slice(0, CASES_MAX).flat();
  const versions = byOwner.map((all, i) => {
    const names = compared.flatMap((owner) => all.get(owner) ?? []);
    const homes = Array.from(states[i]!.zones, (zone) => ({ apex: zone.apex, ...dnssecOf(zone) }));
    return { names, state: reaches[i]!(names), homes };
  });
  const all = concerned.flat().reduce((sum, owner) => sum + 1 + (sample.more.get(owner) ?? 0), 0);
  return { node, versions, leftOut: all - compared.length };
}

/** Gives the part of a state that answers for some names. */
function createReach(state: DesiredState): (names: readonly SteeredName[]) => DesiredState {
  const byId = indexById(state.policies);
  const pick = <T extends { readonly id: string }>(list: readonly T[], ids: readonly string[]) =>
    [...new Set(ids)].sort().map((id) => resourceOf(list, id)!);
  return (names) => {
    const reaches = [...new Set(names.map(({ policy }) => policy))].map((id) =>
      reachOf(byId.get(id)!, byId),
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

export async function runTrial(
  entry: URL,
  job: TrialJob,
  stop: AbortSignal,
): Promise<TrialReport | Refusal> {
  const signal = AbortSignal.any([stop, AbortSignal.timeout(DEADLINE_MS)]);
  const result = await runOnce<TrialReport | Refusal>(entry, "trial", job, signal);
  return "value" in result ? result.value : result;
}
