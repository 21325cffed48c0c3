// SPDX-License-Identifier: Apache-2.0
/**
 * Finds how well a policy or a zone file would answer one address type of a name, given the present
 * health and forced states. lost-addresses.ts compares these sources for two configurations.
 */

import { getOrCompute, indexById } from "../../base/common/remembered.ts";
import { sameLargeValues, sameValue } from "../../base/common/same-value.ts";
import { endpointFlags } from "../../base/layout/table.ts";
import type { Region } from "../geo/types.ts";
import { planTargets, type TargetPlan } from "../health/targets.ts";
import { newTrack, type Track } from "../health/track.ts";
import type { ProbeTarget } from "../health/types.ts";
import { createEndpointJudge, type ForcedState, type JudgedStatus } from "../health/verdict.ts";
import { collectPolicyReach } from "../resource/chain.ts";
import { createPolicyFinder, findResource } from "../resource/changes.ts";
import { describeRules } from "../resource/equal-policies.ts";
import type { DesiredState, Policy, Pool } from "../resource/types.ts";
import { buildPolicyStructures } from "../rules/compose.ts";
import { indexEndpoints } from "../rules/endpoints.ts";
import { createGroups, getOrCreateSection } from "../rules/groups.ts";
import { createPlanner } from "../rules/planner.ts";
import { computeGroupStrength, type Strength } from "../rules/strength.ts";
import { buildForcedTable } from "./forced.ts";
import { overlayForced } from "./forced-verdicts.ts";
import { believedTracks } from "./judge.ts";
import { findFamilyServiceLevel, serviceLevels } from "./served.ts";
import type { SteeringCore } from "./state.ts";

export type AddressType = "A" | "AAAA";

/**
 * The id of the policy that finally answers a name. If no policy does, whether the name has plain
 * records of the type.
 */
export type Answer = string | boolean;

/** What is known of endpoints now. */
export interface PresentHealth {
  statusOf(target: ProbeTarget): JudgedStatus;
  /** The states forced by commands and agents. Those of the configuration are in each version. */
  readonly forced: readonly ForcedState[];
  /** The probe targets in force, so that they need not be derived again. */
  readonly targets?: TargetPlan;
}

export function readPresentHealth(
  core: Pick<
    SteeringCore,
    "agreed" | "tracks" | "vantages" | "desired" | "forced" | "drains" | "targets"
  >,
): PresentHealth {
  const tracks = believedTracks(core);
  const forced = [...buildForcedTable(core.desired, core.forced, core.drains).values()];
  return {
    targets: core.targets,
    statusOf: ({ key }) => tracks.get(key)?.status ?? "unknown",
    forced: forced.filter(({ source }) => source !== "configuration"),
  };
}

const FLAGS = { A: endpointFlags.V4, AAAA: endpointFlags.V6, CNAME: endpointFlags.OTHER } as const;

/** The source of the answers for one type of a name: a policy, or the zone file. */
export interface Source {
  /** Equal for sources with the same type and rules, so that they are compared once. */
  readonly key: string;
  /** The locations of its rows of `match`, and of those of the policies that it refers to. */
  locations(): readonly string[];
  /** Not all of its endpoints are known yet. */
  readonly isPending?: boolean | undefined;
  /** All that its answers depend on. */
  inputs(): readonly object[];
  /** For each region, how well it is served: a value of `serviceLevels`. */
  levels(regions: readonly Region[]): readonly number[];
}

/** Returns a function that turns an answer of this configuration into a `Source`. */
export function createSourceFinder(state: DesiredState, health: PresentHealth) {
  const policies = createPolicyFinder(state.policies);
  const pools = indexById(state.pools);
  /** Equal policies are compared once, by the id of the first. */
  const firstIds = new Map<string, string>();
  const findLevels = createLevelFinder(state, health);

  return (asked: keyof typeof FLAGS, id: Answer): Source => {
    if (typeof id === "boolean") return id ? plainSource(true) : NO_RECORDS;
    const policy = policies.get(id);
    // In a dry run, the policy may not exist yet.
    if (policy === undefined) return { ...NO_RECORDS, key: "", isPending: true };

    const reach = () => collectPolicyReach(policy, policies);
    return {
      key: `${asked}:${getOrCompute(firstIds, describeRules(policy), () => id)}`,
      isPending: policy.isPending,
      locations: () =>
        [...reach().policies].flatMap(({ match }) => match.map((row) => row.location)),
      inputs() {
        const used = reach();
        return [
          ...used.policies,
          ...[...used.pools].map((pool) => pools.get(pool)!),
          state.pops,
          state.probes,
        ];
      },
      levels: (regions) => findLevels([...reach().policies], regions, FLAGS[asked]),
    };
  };
}

export const NO_RECORDS = plainSource(false);

function plainSource(hasRecords: boolean): Source {
  return {
    key: String(hasRecords),
    locations: () => [],
    inputs: () => [],
    levels: (regions) =>
      regions.map(() => (hasRecords ? serviceLevels.HEALTHY : serviceLevels.NONE)),
  };
}

/**
 * Returns a function that gives how well the first of `policies` serves each region in one family,
 * after all slow starts.
 */
function createLevelFinder(state: DesiredState, health: PresentHealth) {
  let judged: ReturnType<typeof judgeEndpoints> | undefined;
  let strengths: readonly Strength[] = [];

  return (policies: readonly Policy[], regions: readonly Region[], family: number): number[] => {
    judged ??= judgeEndpoints(state, health);
    const { table, verdicts } = judged;
    const structure = buildPolicyStructures(policies, () => regions, table)[0]!;
    // Each policy may add groups to the table. Only the new ones need a strength.
    if (strengths.length < table.groups.length)
      strengths = table.groups.map(
        (group, i) => strengths[i] ?? computeGroupStrength(group, table.index, verdicts, 0),
      );

    const planOf = createPlanner(structure, strengths, 0);
    return regions.map((_, region) =>
      findFamilyServiceLevel(family, structure, planOf(region), strengths),
    );
  };
}

/**
 * Returns `after` with the old version of each changed pool that serves as well as before at each
 * POP, as with another weight or one more machine. No policy needs a new look for such a pool.
 */
export function ignoreHarmlessChanges(
  before: DesiredState,
  after: DesiredState,
  health: PresentHealth,
): DesiredState {
  if (before.pools === after.pools) return after;
  if (!sameLargeValues([before.pops, before.probes], [after.pops, after.probes])) return after;

  const describe = (state: DesiredState, pool: Pool) => {
    const { table, verdicts } = judgeEndpoints({ ...state, pools: [pool] }, health);
    const sections = [false, true].map((standby) => getOrCreateSection(table, pool.id, standby, 0));
    const groups = table.groups.map((group) => {
      const { serves, partlyDown, thin } = computeGroupStrength(group, table.index, verdicts, 0);
      return [group.pop?.id, group.families, serves, partlyDown, thin];
    });
    return [sections.map((section) => section?.whole), groups];
  };
  const pools = after.pools.map((pool) => {
    const old = findResource(before.pools, pool.id);
    if (old === undefined || old === pool) return pool;
    return sameValue(old, pool) || sameValue(describe(before, old), describe(after, pool))
      ? old
      : pool;
  });
  return { ...after, pools };
}

/**
 * A separate judge, so that these tracks without a history do not evict the cached verdicts in
 * force.
 */
const judgeEndpoint = createEndpointJudge();

function judgeEndpoints(state: DesiredState, { statusOf, forced, targets }: PresentHealth) {
  const index = indexEndpoints(state);
  const plan = planTargets(state, targets);

  const byStatus = new Map<JudgedStatus, Track>();
  const findTrack = (status: JudgedStatus) =>
    getOrCompute(byStatus, status, () => ({ ...newTrack(0), status }));
  const tracks = new Map(plan.targets.map((target) => [target.key, findTrack(statusOf(target))]));

  const judged = index.endpoints.map(({ id }) => judgeEndpoint(plan.endpoints.get(id)!, tracks));
  const verdicts = overlayForced(index, judged, buildForcedTable(state, forced), null);
  return { table: createGroups(index), verdicts };
}
