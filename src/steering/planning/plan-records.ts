// SPDX-License-Identifier: Apache-2.0
/**
 * Brings the records of policies up to date, after a change of health or of the configuration. A
 * policy whose rules and pools are the same keeps its lines, and is not planned.
 */

import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { Region } from "../geo/types.ts";
import { listReferencedPolicyIds } from "../resource/chain.ts";
import { createPolicyFinder } from "../resource/changes.ts";
import { describeRules } from "../resource/equal-policies.ts";
import type { Policy } from "../resource/types.ts";
import { listWithBranches } from "../rules/branches.ts";
import { createStructureMaker } from "../rules/compose.ts";
import { markWithheld } from "../rules/denials.ts";
import type { EndpointIndex } from "../rules/endpoints.ts";
import { createGroups, type Group, type GroupTable } from "../rules/groups.ts";
import { addPolicyGroups, type PolicyStructure } from "../rules/lines.ts";
import { findNextChange, type RegionPlans, withVectors } from "../rules/plan-vectors.ts";
import { compareStrengths, Planner } from "../rules/planner.ts";
import { listPolicyRegions } from "../rules/site-region.ts";
import type { PlannedWith, PolicyRecord } from "./state.ts";

/** Makes the groups of all policies. Their numbers follow from the configuration alone. */
export function buildGroups(policies: readonly Policy[], index: EndpointIndex): GroupTable {
  const table = createGroups(index);
  const byId = createPolicyFinder(policies);
  const seen = new Set<string>();
  const add = (policy: Policy): void => {
    const rules = describeRules(policy);
    if (seen.has(rules)) return;
    seen.add(rules);
    addPolicyGroups(policy, table);
    for (const id of listReferencedPolicyIds(policy)) add(byId.get(id)!);
  };
  for (const policy of policies) add(policy);
  return table;
}

/** By group: how it differs in the next configuration. Null if no plan can be kept, as when groups have other numbers. */
export function compareGroups(old: PlannedWith, next: PlannedWith): Uint8Array | null {
  if (old.overloadedSince !== next.overloadedSince) return null;
  if (!sameValue(old.endpoints.pops, next.endpoints.pops)) return null;
  if (old.groups.length !== next.groups.length) return null;

  const isStandby = ({ endpoints }: EndpointIndex, group: Group): boolean =>
    endpoints[group.endpoints[0]!]!.endpoint.weight === 0;
  // Plans refer to groups by number, so each number must still mean the same pool, POP and kind of
  // group.
  const isAlike = (a: Group, b: Group): boolean =>
    a.pool === b.pool &&
    a.pop?.id === b.pop?.id &&
    a.families === b.families &&
    a.slowStartMs === b.slowStartMs &&
    isStandby(old.endpoints, a) === isStandby(next.endpoints, b);
  if (!old.groups.every((group, i) => isAlike(group, next.groups[i]!))) return null;
  return compareStrengths(old.strengths, next.strengths);
}

/** A policy or a branch of the next configuration. */
interface Match {
  readonly structure: PolicyStructure;
  /** Its record in force, if that has the same rules. */
  readonly before: PolicyRecord | undefined;
}

/**
 * Finds the structure of each policy and branch. `inForce` are the records that may be kept: their
 * groups have the numbers of those in `table`.
 */
export function matchRecords(
  inForce: ReadonlyMap<string, PolicyRecord>,
  policies: readonly Policy[],
  regionsOf: (map: string) => readonly Region[],
  table: GroupTable,
): Match[] {
  const byId = createPolicyFinder(policies);
  const isCurrent = (policy: Policy): boolean => sameValue(policy, byId.get(policy.id));
  const hasSameMembers = remembered((groups: readonly Group[]) => sameValue(groups, table.groups));
  let makeStructure: ReturnType<typeof createStructureMaker> | undefined;

  return policies.flatMap((policy): Match[] => {
    const old = inForce.get(policy.id)?.structure;
    const isKept =
      old?.regions === listPolicyRegions(policy, regionsOf(policy.map)) &&
      sameValue(old.policy, policy) &&
      (old.named?.every(isCurrent) ?? true);
    if (isKept) {
      const kept = hasSameMembers(old.groups) ? old : withGroups(old, table.groups);
      return listWithBranches(kept).map((structure) => ({
        structure,
        before: inForce.get(structure.policy.id),
      }));
    }

    makeStructure ??= createStructureMaker(policies, regionsOf, table);
    const structures = listWithBranches(makeStructure(policy));
    return structures.map((structure) => ({ structure, before: undefined }));
  });
}

function withGroups(structure: PolicyStructure, groups: readonly Group[]): PolicyStructure {
  if (structure.branches === undefined) return { ...structure, groups };
  const branches = Array.from(
    structure.branches,
    ([id, branch]) => [id, withGroups(branch, groups)] as const,
  );
  return { ...structure, groups, branches: new Map(branches) };
}

/**
 * Returns a function that computes the record of a policy, before load sharing. `before` is its
 * previous record, of which the plans are kept that no group in `changed` affects. If `changed` is
 * null, all plans are new.
 */
export function createRecordUpdater(
  { strengths, overloadedSince }: Pick<PlannedWith, "strengths" | "overloadedSince">,
  changed: Uint8Array | null,
  now: number,
): (structure: PolicyStructure, before?: PolicyRecord) => PolicyRecord {
  const planner = new Planner(strengths, now, overloadedSince, changed);
  // By `describeRules`: the plans that equal policies share.
  const byRules = new Map<string, RegionPlans>();
  /** Records that needed no visit, and are not in `byRules` yet: one for each set of plans. */
  const kept = new Map<RegionPlans, PolicyStructure>();
  const isUntouched = remembered((lines: PolicyStructure["lines"]): boolean =>
    lines.every((line) => planner.isUntouched(line)),
  );

  return (structure, before) => {
    if (before !== undefined && before.nextChangeAt > now && isUntouched(structure.lines)) {
      kept.set(before.plans, structure);
      return before.structure === structure ? before : { ...before, structure };
    }

    // A new policy takes the plans of an equal one, or the vectors of equal lines.
    if (before === undefined) {
      for (const [plans, { policy }] of kept) {
        getOrCompute(byRules, describeRules(policy), () => plans);
        planner.offer(plans);
      }
      kept.clear();
    }

    const plans = getOrCompute(byRules, describeRules(structure.policy), () => {
      const next = markWithheld(structure.policy, planner.planPolicy(structure, before?.plans));
      return before === undefined ? next : withVectors(before.plans, next.vectors);
    });
    return { structure, plans, rows: plans, moved: null, nextChangeAt: findNextChange(plans) };
  };
}
