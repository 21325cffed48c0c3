// SPDX-License-Identifier: Apache-2.0
/**
 * Applies the result of load sharing to the plans of policies. The outcome is `PolicyRecord.rows`:
 * the plans that the table gets.
 */
import { getOrCompute } from "../../base/common/remembered.ts";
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
import type { RegionPlan } from "../rules/region-plan.ts";
import type { Strength } from "../rules/strength.ts";
import { ways } from "../rules/ways.ts";
import type { PlannedWith, PolicyRecord } from "./state.ts";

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
  const byRules = new Map<string, Pick<PolicyRecord, "rows" | "nextChangeAt">>();

  const sharePlan = ({ structure, plans }: PolicyRecord, region: number, sharing: Sharing) => {
    const plan = plans[region]!;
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

  const sharePlans = (record: PolicyRecord, moved: NonNullable<PolicyRecord["moved"]>) => {
    let { nextChangeAt } = record;
    const rows = record.plans.map((plan, region) => {
      const sharing = moved[record.structure.lineOf[region]!]?.get(region);
      if (sharing === undefined) return plan;

      const row = sharePlan(record, region, sharing);
      nextChangeAt = Math.min(nextChangeAt, row.nextChangeAt);
      return row;
    });
    return { rows, nextChangeAt };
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
    const key = balance!.rows.merging?.ids.has(policy.id) ? describeRules(policy) : policy.id;
    return { ...record, moved, ...getOrCompute(byRules, key, () => sharePlans(record, moved)) };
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
