// SPDX-License-Identifier: Apache-2.0
/**
 * Deduplicates the plans of a large configuration. A plan describes how one policy answers one
 * region, and takes a row of plan memory. Equal plans share one row
 * (src/serving/table/shared-rows.ts), and this file finds the rows of a vector, or appends them.
 */

import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import type { RowContent } from "../../steering/planning/effect.ts";
import { describeRow } from "../../steering/planning/plan-contents.ts";
import type { PlanVector, RegionPlans } from "../../steering/rules/plan-vectors.ts";
import type { PlanRule } from "../../steering/rules/row-values.ts";
import { regionTally, type TallyShape } from "./tally-layout.ts";

interface PolicyWithRule {
  /** The settings that are stored in each row of the policy, beside the row's own content. */
  readonly rule: PlanRule;
  /** How the answer counters are divided (tallies.ts); null if nothing is counted. */
  readonly tallies: TallyShape | null;
}

/** The rows appended so far: by rule, then by tally (the row's answer counters), then by content. */
export type KnownRows = Map<string, Map<number, Map<string, number>>>;

/** Appends a shared row and returns its number, or null if there is no room. */
type AppendRow<Policy> = (policy: Policy, content: RowContent, tally: number) => number | null;

/** Returns a key that is equal for equal rules. */
const describeRule = remembered((rule: object): string => JSON.stringify(rule));

/** Cached, because most vectors survive a change of the configuration. */
const describeRows = remembered(({ plans }: PlanVector) => plans.map(describeRow));

/**
 * Returns a function that gives the shared rows of a vector, by position; 0 where there is no room.
 * Policies with the same rule get the same list.
 */
export function createRowFinder<Policy extends PolicyWithRule>(
  known: KnownRows,
  append: AppendRow<Policy>,
) {
  const findRows = (policy: Policy, vector: PlanVector, regionCount: number): Int32Array => {
    const { rule, tallies } = policy;
    const { regions, plans, planOf } = vector;
    const keys = describeRows(vector);
    const byTally = getOrCompute(known, describeRule(rule), () => new Map());
    const findRow = (plan: number, region: number): number => {
      const tally = regionTally(tallies, rule.tally, region, regionCount);
      const byContent = byTally.get(tally) ?? byTally.set(tally, new Map()).get(tally)!;
      const row = byContent.get(keys[plan]!);
      if (row !== undefined) return row;

      const appended = append(policy, plans[plan]!, tally);
      if (appended !== null) byContent.set(keys[plan]!, appended);
      return appended ?? 0;
    };

    // If regions have separate counters, one plan may need several rows.
    const byPlan = (tallies?.parts ?? 1) > 1 ? null : plans.map((_, plan) => findRow(plan, 0));
    const rows = new Int32Array(regions.length);
    for (let i = 0; i < rows.length; i += 1)
      rows[i] = byPlan === null ? findRow(planOf[i]!, regions[i]!) : byPlan[planOf[i]!]!;
    return rows;
  };

  const findVectors = remembered((_: PlanRule) => new Map<PlanVector, Int32Array>());
  return (policy: Policy, { vectors, lineOf }: RegionPlans, line: number): Int32Array =>
    getOrCompute(findVectors(policy.rule), vectors[line]!, (vector) =>
      findRows(policy, vector, lineOf.length),
    );
}

/** A policy that uses shared rows, with its plans. */
export interface SharingPolicy {
  /**
   * The policy's rule and counters. It is named after the run of rows that plan-layout.ts passes
   * here.
   */
  readonly run: PolicyWithRule;
  readonly rows: RegionPlans;
}

/** Returns the number of distinct rows that the policies need. */
export function countSharedRows(policies: readonly SharingPolicy[]): number {
  let count = 0;
  // Appending a row only counts it.
  const findRows = createRowFinder(new Map(), () => ++count);
  for (const { run, rows } of policies)
    for (let line = 0; line < rows.vectors.length; line += 1) findRows(run, rows, line);
  return count;
}
