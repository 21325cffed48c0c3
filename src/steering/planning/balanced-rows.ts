// SPDX-License-Identifier: Apache-2.0
/**
 * Applies the result of load sharing to the plans of policies. The outcome is `PolicyRecord.rows`:
 * the plans that the table gets.
 */
import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { planStates } from "../../base/layout/plan.ts";
import { describeRules } from "../resource/equal-policies.ts";
import { applyAbsences, findAbsentGroups, markDegraded } from "../rules/absent.ts";
import type { Balance } from "../rules/balance.ts";
import { computePlanLease } from "../rules/lease.ts";
import type { PolicyStructure } from "../rules/lines.ts";
import { findBalancedId } from "../rules/merged-lines.ts";
import {
  overlayShares,
  overlayTrials,
  replaceSkippedEntries,
  type Sharing,
} from "../rules/overlay.ts";
import {
  buildVector,
  findNextChange,
  type PlanVector,
  withVectors,
} from "../rules/plan-vectors.ts";
import type { RegionPlan } from "../rules/region-plan.ts";
import type { Strength } from "../rules/strength.ts";
import { ways } from "../rules/ways.ts";
import type { PlannedWith, PolicyRecord } from "./state.ts";

type Moved = NonNullable<PolicyRecord["moved"]>;

/**
 * Returns a function that gives a policy's record with its rows. That returns `before` if nothing
 * differs. `strengthsChanged` forces shared rows to be made again, since their parts depend on the
 * weights.
 */
export function createRowSharer(
  { balance, strengths, overloadedSince }: PlannedWith,
  now: number,
  strengthsChanged = true,
): (record: PolicyRecord, before?: PolicyRecord) => PolicyRecord {
  const bySharing = new Map<Sharing, Map<RegionPlan, RegionPlan>>();
  // Merged lines have the same moved regions, and equal policies the same plans too.
  const findShared = remembered((_: object) => new Map<PlanVector, PlanVector>());
  const byRules = new Map<string, PolicyRecord["rows"]>();

  const sharePlan = (
    structure: PolicyStructure,
    plan: RegionPlan,
    region: number,
    sharing: Sharing,
  ) => {
    if (plan.state === planStates.ALL_DOWN) return plan;

    const { policy, regions } = structure;
    const seen = applyAbsences(
      strengths,
      findAbsentGroups(regions[region]!, strengths, plan.despite),
    );
    // A region for which some groups are down has a row of its own.
    const byPlan =
      seen === strengths ? getOrCompute(bySharing, sharing, () => new Map()) : new Map();
    return getOrCompute<RegionPlan, RegionPlan>(byPlan, plan, () => {
      const row = overlayTrials(shareRow(plan, sharing, seen), sharing, seen);
      const next = {
        ...row,
        ...computePlanLease(plan.asked ?? [policy], row, seen, now, overloadedSince),
      };
      return plan.despite === undefined ? next : markDegraded(policy, next);
    });
  };

  const sharePlans = ({ structure, plans }: PolicyRecord, moved: Moved, isMerged: boolean) => {
    const vectors = plans.vectors.map((vector, line) => {
      const sharings = moved[line];
      // The clients of a line with shares are moved in its branches.
      if (sharings === undefined || vector.fork !== undefined) return vector;

      return getOrCompute(findShared(sharings), vector, () =>
        buildVector(vector.regions, (position) => {
          const region = vector.regions[position]!;
          const plan = vector.plans[vector.planOf[position]!]!;
          // Unless lines are merged, `sharings` has the regions of all lines of the policy.
          const sharing = isMerged || plans.lineOf[region] === line ? sharings.get(region) : null;
          return sharing ? sharePlan(structure, plan, region, sharing) : plan;
        }),
      );
    });
    return withVectors(plans, vectors);
  };

  return (record, before) => {
    const moved = balance && findMoved(balance, record.structure);
    const isMovedAlike =
      moved?.every((regions, line) => regions === before?.moved?.[line]) ?? !before?.moved;
    const isAlike = before?.plans === record.plans && isMovedAlike;
    if (isAlike && before.nextChangeAt > now && (moved === null || !strengthsChanged))
      return before;
    if (moved === null) return { ...record, rows: record.plans, moved };

    const { policy } = record.structure;
    const isMerged = balance!.rows.merging?.ids.has(policy.id) === true;
    const rows = getOrCompute(byRules, isMerged ? describeRules(policy) : policy.id, () =>
      sharePlans(record, moved, isMerged),
    );
    const nextChangeAt = Math.min(findNextChange(record.plans), findNextChange(rows));
    return { ...record, moved, rows, nextChangeAt };
  };
}

/** By line of the policy: the regions that load sharing has moved. Null if there are none. */
function findMoved({ moved, rows }: Balance, { policy, lines }: PolicyStructure) {
  const byLine = lines.map((_, line) => moved.get(findBalancedId(rows.merging, policy.id, line)));
  return byLine.some(Boolean) ? byLine : null;
}

function shareRow(plan: RegionPlan, sharing: Sharing, strengths: readonly Strength[]): RegionPlan {
  const groups = sharing.shares.map(({ group }) => group);
  const canServe = (group: number): boolean =>
    strengths[group]!.serves[ways.up] !== 0 && (sharing.scored || plan.left?.has(group) !== true);
  if (groups.every(canServe)) return overlayShares(plan, sharing, strengths);
  // A group has failed or been skipped since the shares were computed. The plain plan applies until
  // the next balance.
  const entries = replaceSkippedEntries(plan.entries, sharing);
  const considered = [...new Set([...plan.considered, ...groups, ...sharing.missed])];
  return { ...plan, entries, considered };
}
