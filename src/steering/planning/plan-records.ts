// SPDX-License-Identifier: Apache-2.0
/**
 * Brings the plans of policies up to date. A plan is computed again only if a group that it depends on
 * has changed, or its own time has come. That holds for a change of health and of the configuration alike.
 */

import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { Region } from "../geo/types.ts";
import { describeRules } from "../resource/equal-policies.ts";
import type { Policy } from "../resource/types.ts";
import { listWithBranches } from "../rules/branches.ts";
import { createStructureMaker } from "../rules/compose.ts";
import { markWithheld } from "../rules/denials.ts";
import type { Group, GroupTable } from "../rules/groups.ts";
import type { PolicyStructure } from "../rules/lines.ts";
import { createPlanners } from "../rules/planner.ts";
import type { RegionPlan } from "../rules/region-plan.ts";
import { listPolicyRegions } from "../rules/site-region.ts";
import type { Strength } from "../rules/strength.ts";
import type { PlannedWith, PolicyRecord } from "./state.ts";

/**
 * Bits for how a group has changed. CHANGED: in any way. SERVES_OTHERWISE: in the families that it
 * serves, or how healthy it is in them.
 */
const CHANGED = 1;
const SERVES_OTHERWISE = 2;
/**
 * It has fallen below `minUpRatio`. That also affects plans which have considered only one POP of
 * the pool.
 */
const BECAME_THIN = 4;

export function classifyChange(old: Strength, next: Strength): number {
  if (next.thin && !old.thin) return CHANGED | SERVES_OTHERWISE | BECAME_THIN;

  const servesAlike =
    next.thin === old.thin &&
    next.steady === old.steady &&
    next.partlyDown === old.partlyDown &&
    next.serves.every((flags, way) => flags === old.serves[way]) &&
    sameValue(next.absent, old.absent);
  return servesAlike ? CHANGED : CHANGED | SERVES_OTHERWISE;
}

/** By group: how it differs in the next configuration. Null if no plan can be kept, as when groups have other numbers. */
export function compareGroups(old: PlannedWith, next: PlannedWith): Uint8Array | null {
  if (old.overloadedSince !== next.overloadedSince) return null;
  if (!sameValue(old.endpoints.pops, next.endpoints.pops)) return null;

  // Plans refer to groups by number, so each number must still mean the same pool, POP and kind of
  // group.
  const identify = ({ groups, endpoints: index }: PlannedWith) =>
    groups.map(({ pool, pop, families, slowStartMs, endpoints }: Group) => {
      const isStandby = index.endpoints[endpoints[0]!]!.endpoint.weight === 0;
      return [pool, pop?.id, families, slowStartMs, isStandby];
    });
  if (!sameValue(identify(old), identify(next))) return null;

  return Uint8Array.from(next.strengths, (strength, group) => {
    const before = old.strengths[group]!;
    return sameValue(before, strength) ? 0 : classifyChange(before, strength);
  });
}

/** A policy or a branch of the next configuration. */
interface Match {
  readonly policy: Policy;
  /** Its next structure. If there is a record `before`, it may be that of another policy with the same lines. */
  readonly model: PolicyStructure;
  /** Its record in force, if that has the same rules. */
  readonly before: PolicyRecord | undefined;
}

/**
 * Finds the record in force for each policy and branch. Unchanged policies that shared their lines
 * still do, so a structure is built only for the first of them. Building it adds all their groups
 * to `table`.
 */
export function matchRecords(
  inForce: ReadonlyMap<string, PolicyRecord>,
  policies: readonly Policy[],
  regionsOf: (map: string) => readonly Region[],
  table: GroupTable,
): Match[] {
  const makeStructure = createStructureMaker(policies, regionsOf, table);
  const models = new Map<PolicyStructure["lines"], PolicyStructure>();
  const matches: Match[] = [];

  for (const policy of policies) {
    const before = inForce.get(policy.id);
    const regions = listPolicyRegions(policy, regionsOf(policy.map));
    if (before !== undefined && hasSameRules(before.structure, { policy, regions })) {
      const model = getOrCompute(models, before.structure.lines, () => makeStructure(policy));
      matches.push({ policy, model, before });
      continue;
    }

    // A policy that refers to others, or has shares, always comes here: the test above passes no
    // `named`, while its structure has one.
    for (const model of listWithBranches(makeStructure(policy))) {
      const record = inForce.get(model.policy.id);
      const isSame = record !== undefined && hasSameRules(record.structure, model);
      matches.push({ policy: model.policy, model, before: isSame ? record : undefined });
    }
  }
  return matches;
}

type Rules = Pick<PolicyStructure, "policy" | "regions" | "named">;

function hasSameRules(a: Rules, b: Rules): boolean {
  return a.regions === b.regions && sameValue(a.policy, b.policy) && sameValue(a.named, b.named);
}

type Plans = PolicyRecord["plans"];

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
  const createPlanner = createPlanners(strengths, now, overloadedSince);
  // By `describeRules`: the plans that were made in this run, which equal policies share.
  const byRules = new Map<string, Omit<PolicyRecord, "structure">>();
  /** Records that needed no visit, and are not in `byRules` yet: one for each list of plans. */
  const kept = new Map<Plans, PolicyRecord>();

  const areUnchanged = remembered((groups: readonly number[]) =>
    groups.every((group) => changed![group] === 0),
  );
  /** None of its pools has changed, so its plans need no visit. */
  const isUntouched = remembered(
    (lines: PolicyStructure["lines"]): boolean =>
      changed !== null &&
      lines.every(
        ({ own, others, beside = [] }) =>
          beside.every((group) => changed[group] === 0) &&
          [...own, ...others].every(({ groups }) => areUnchanged(groups)),
      ),
  );

  // Any change of a `considered` group makes a plan stale. A group in `gates` does so only if it
  // serves otherwise.
  const isStale = ({ considered, gates, nextChangeAt }: RegionPlan): boolean => {
    for (const group of considered) if (changed![group] !== 0) return true;
    for (const group of gates) if ((changed![group]! & SERVES_OTHERWISE) !== 0) return true;
    return nextChangeAt <= now;
  };

  const hasNewThinPool = ({ lines }: PolicyStructure): boolean =>
    lines.some(({ own, others }) =>
      [...own, ...others].some(({ whole }) => (changed![whole]! & BECAME_THIN) !== 0),
    );

  const updatePlans = (structure: PolicyStructure, old: Plans | undefined): Plans => {
    const plan = createPlanner(structure);
    if (old === undefined || changed === null || hasNewThinPool(structure))
      return structure.regions.map((_, region) => plan(region));
    return old.some(isStale)
      ? old.map((kept, region) => (isStale(kept) ? plan(region) : kept))
      : old;
  };

  return (structure, before) => {
    if (before !== undefined && before.nextChangeAt > now && isUntouched(structure.lines)) {
      // Only a record whose rows are its plans (`moved` is null) can be lent to a new policy.
      if (before.moved === null && !kept.has(before.plans)) kept.set(before.plans, before);
      return before.structure === structure ? before : { ...before, structure };
    }

    // A new policy takes the plans of an equal one. Their rows in plan memory are then found once for both.
    if (before === undefined) {
      for (const record of kept.values())
        getOrCompute(byRules, describeRules(record.structure.policy), () => record);
      kept.clear();
    }

    const shared = getOrCompute(byRules, describeRules(structure.policy), () => {
      const plans = markWithheld(structure.policy, updatePlans(structure, before?.plans));
      let nextChangeAt = Number.POSITIVE_INFINITY;
      for (const plan of plans) nextChangeAt = Math.min(nextChangeAt, plan.nextChangeAt);
      return { plans, rows: plans, moved: null, nextChangeAt };
    });
    return { ...shared, structure };
  };
}
