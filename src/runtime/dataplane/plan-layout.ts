// SPDX-License-Identifier: Apache-2.0
/**
 * Allocates plan memory for a configuration: it chooses the rows for each group of endpoints and
 * for each policy, and plan-writer.ts fills them. A policy has one plan for each region. Normally
 * it gets a run of consecutive rows. In a large configuration it gets an index into rows that equal
 * plans share. A tally is a set of answer counters (tallies.ts).
 */

import { type Fault, fault } from "../../base/common/faults.ts";
import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { sameValue } from "../../base/common/same-value.ts";
import { PLAN_INDEX_BASE } from "../../base/layout/limits.ts";
import type { BuiltSteering } from "../../serving/table/build/build-steering.ts";
import { formGroup, type GroupForm, groupWords, shapeGroup } from "../../serving/table/groups.ts";
import {
  allocateRows,
  PLAN_ROW_WORDS,
  type Plans,
  type RowRun,
  releaseRows,
} from "../../serving/table/plans.ts";
import {
  createSharedRows,
  findSharedRows,
  isRowIndex,
  type SharedRows,
} from "../../serving/table/shared-rows.ts";
import type { GroupContent, PlansChange, PolicyPlans } from "../../steering/planning/effect.ts";
import { countPlanRows, isLargeConfiguration } from "../../steering/resource/equal-policies.ts";
import { isBranch, policyOfBranch } from "../../steering/resource/shares.ts";
import { isFixed } from "../../steering/rules/bundles.ts";
import { type PlanRule } from "../../steering/rules/row-values.ts";
import { countSharedRows, type SharingPolicy } from "./plan-index.ts";
import { noteRows, type Unsaved } from "./saved/unsaved.ts";
import { allocateTallyRun, releaseTallies, type Tallies } from "./tallies.ts";
import {
  findPolicyTally,
  findTallyShape,
  type TalliedPolicy,
  type TallyRun,
  type TallyShape,
} from "./tally-layout.ts";

/** Holds only plain values, so that it can be sent to the thread that writes the plans. */
export interface PlanLayout {
  readonly groups: GroupRows;
  /** The configured part of each group, which does not depend on health. */
  readonly forms: readonly GroupForm[];
  /** By id. */
  readonly policies: ReadonlyMap<string, PolicyRows>;
  /** The rows that policies share; null unless the configuration is large. */
  readonly shared: SharedRows | null;
  /** The answer counters of the whole configuration; null if it has none. */
  readonly tally: TallyRun | null;
  /** The rows of the policies are those of a saved table, and belong to it. */
  readonly isAdopted: boolean;
}

/**
 * The rows of one policy. `row` is the value stored in the table's directory. It is either the
 * first of the policy's own rows, or PLAN_INDEX_BASE plus the word at which its index begins.
 * `isRowIndex` tells them apart. An index has one word per region, with the number of a shared row.
 */
export interface PolicyRows extends RowRun {
  readonly rule: PlanRule;
  /**
   * The number of every policy in the table, by id. It is null unless this policy has shares or is
   * one of their branches. Shares split a policy's answers by weight among branches, which are
   * stored as policies of their own.
   */
  readonly numbers: ReadonlyMap<string, number> | null;
  readonly tallies: TallyShape | null;
}

/** The one run of rows that holds all groups. */
interface GroupRows extends RowRun {
  /** First row of each group. */
  readonly rows: readonly number[];
}

export const NO_LAYOUT: PlanLayout = {
  groups: { row: 0, count: 0, rows: [] },
  forms: [],
  policies: new Map(),
  shared: null,
  tally: null,
  isAdopted: false,
};

interface Allocator {
  readonly plans: Plans;
  readonly tallies: Tallies;
  /** The layout in force. */
  readonly layout: PlanLayout;
  readonly unsaved: Unsaved;
}

/**
 * Builds the layout for new plans. It keeps the rows in force where they still fit, and allocates
 * the rest. After a fault nothing stays allocated. `adopted` has the first row of each policy in a
 * saved table. If it is given, the policies keep those rows, and only groups and tallies are
 * allocated.
 */
export function allocatePlans(
  allocator: Allocator,
  { groups, policies }: PlansChange,
  steering: BuiltSteering | null | undefined,
  adopted?: ReadonlyMap<string, number>,
): PlanLayout | Fault {
  const forms = formGroups(groups, steering?.endpointSeeds ?? []);
  const groupRows = allocateGroups(allocator, forms);
  if (groupRows === null)
    return createPlansFullFault(`the groups of ${groups.length} pools and POPs`);

  const numbers = steering?.policyIndex ?? numberPolicies(policies);
  // A saved table has already decided whether rows are shared. Otherwise the size decides. A policy
  // with `hasTurns` uses weighted round robin, which counts turns by row, so it never shares rows.
  const isShared =
    adopted?.values().some(isRowIndex) ??
    isLargeConfiguration(
      policies.filter(({ hasTurns }) => !hasTurns),
      ({ rows }) => rows.lineOf.length,
    );

  const talliedPolicies: TalliedPolicy[] = [];
  const policiesWithBranches = new Set<string>();
  for (const { policy: id, rows, copyOf } of policies) {
    const tallied = {
      id,
      regions: rows.lineOf.length,
      copyOf,
      number: isShared ? numbers.get(id)! : undefined,
    };
    // A fixed policy stands for an ALIAS with fixed addresses. Its answers are not counted.
    if (!isFixed(tallied)) talliedPolicies.push(tallied);
    if (isBranch(id)) policiesWithBranches.add(policyOfBranch(id));
  }
  const tally = allocateTallyRun(allocator.tallies, talliedPolicies, [
    ...(steering?.popIndex.keys() ?? []),
  ]);

  const tallies = tally && findTallyShape(tally);
  const findRule = createRuleFinder(numbers);
  // Describes the rows that a policy needs. Unless it is adopted, `row` is a placeholder:
  // PLAN_INDEX_BASE asks for an index, and 0 for rows of its own.
  const requestRows = ({ policy, rows, hasTurns, rule }: PolicyPlans): PolicyRows => ({
    row: adopted?.get(policy) ?? (isShared && !hasTurns ? PLAN_INDEX_BASE : 0),
    count: rows.lineOf.length,
    rule: findRule(rule, findPolicyTally(tally, policy)),
    tallies,
    numbers:
      policiesWithBranches.size > 0 && policiesWithBranches.has(policyOfBranch(policy))
        ? numbers
        : null,
  });

  const layout = { ...NO_LAYOUT, groups: groupRows, forms, tally };
  if (adopted === undefined) return placePolicies(allocator, layout, policies, requestRows);

  const runs = new Map(policies.map((plans) => [plans.policy, requestRows(plans)]));
  const shared = findSharedRows(allocator.plans.words, [...runs.values()]);
  return { ...layout, policies: runs, shared, isAdopted: true };
}

/** Numbers the policies in the order of their ids, as the table does. */
function numberPolicies(policies: readonly PolicyPlans[]): ReadonlyMap<string, number> {
  const ids = policies.map(({ policy }) => policy).sort();
  return new Map(ids.map((id, i) => [id, i]));
}

/**
 * Returns a function that completes the rule of a policy. It adds the tally, and turns `staged`,
 * which names another policy by id, into `stage`, which names it by number. Equal rules are one
 * object, so what follows from them is computed once.
 */
function createRuleFinder(numbers: ReadonlyMap<string, number>) {
  const findByTally = remembered((_: PolicyPlans["rule"]) => new Map<number, PlanRule>());
  return (rule: PolicyPlans["rule"], tally: number): PlanRule => {
    return getOrCompute(findByTally(rule), tally, () => {
      const { staged, ...baseRule } = rule;
      const stage = staged && { policy: numbers.get(staged.policy)!, share: staged.share };
      return { ...baseRule, tally, ...(stage && { stage }) };
    });
  };
}

/**
 * Allocates the rows for the policies of a layout. `requestRows` describes what each needs; its
 * `row` only shows whether the policy uses an index.
 */
export function placePolicies(
  allocator: Allocator,
  wanted: PlanLayout,
  plans: readonly PolicyPlans[],
  requestRows = ({ policy }: PolicyPlans): PolicyRows => wanted.policies.get(policy)!,
): PlanLayout | Fault {
  const runs = new Map<string, PolicyRows>();
  const layout = { ...wanted, policies: runs, shared: null, isAdopted: false };
  const releaseAndFail = (subject: string): Fault => {
    releasePlans(allocator, layout);
    return createPlansFullFault(subject);
  };

  // Rows can be kept only with the same groups: readers of the old table still use the old groups,
  // whose endpoints have other numbers.
  const mayKeep = wanted.groups === allocator.layout.groups && !allocator.layout.isAdopted;
  // The policies that use an index. They are placed together, after the others.
  const sharing: (SharingPolicy & { readonly policy: string; readonly run: PolicyRows })[] = [];
  for (const policyPlans of plans) {
    const { policy, rows } = policyPlans;
    const run = requestRows(policyPlans);
    if (isRowIndex(run.row)) {
      sharing.push({ policy, run, rows });
      continue;
    }

    const runInForce = allocator.layout.policies.get(policy);
    if (mayKeep && runInForce !== undefined && canKeepRows(runInForce, run)) {
      runs.set(policy, runInForce);
      continue;
    }
    const row = takeRows(allocator, run.count);
    if (row === null) return releaseAndFail(`the plan rows of policy ${policy}`);
    runs.set(policy, { ...run, row });
  }

  if (sharing.length === 0) return layout;

  // The two counts are the words of all indices (one per policy and region), and the distinct rows.
  const shared = createSharedRows(
    allocator.plans.words,
    countPlanRows(sharing, ({ rows }) => rows.lineOf.length),
    countSharedRows(sharing),
    (count, filled) => takeRows(allocator, count, filled),
  );
  if (shared === null) return releaseAndFail(`the plan rows of ${sharing.length} policies`);

  // The indices lie one after another at the start of the shared run.
  let index = PLAN_INDEX_BASE + shared.row * PLAN_ROW_WORDS;
  for (const { policy, run, rows } of sharing) {
    const { count, rule, tallies, numbers } = run;
    runs.set(policy, { row: index, count, rule, tallies, numbers });
    index += rows.lineOf.length;
  }
  return { ...layout, shared };
}

/**
 * Whether the new plans of a policy may be written over its rows in force, while readers use them.
 */
function canKeepRows(
  runInForce: PolicyRows,
  { count, tallies, numbers, rule }: PolicyRows,
): boolean {
  if (isRowIndex(runInForce.row) || runInForce.count !== count) return false;
  // Rows with shares refer to other rows, and may not become plain ones in place (layout/plan.ts O4).
  if (runInForce.numbers !== null || numbers !== null) return false;
  // A `tally` of 0 means that the policy is not counted, so the shape of the counters does not
  // matter.
  return (runInForce.tallies === tallies || rule.tally === 0) && sameValue(runInForce.rule, rule);
}

/**
 * Drops the tally from a layout for a thread that only writes plans, since it would be most of the
 * message.
 */
export function omitTally(layout: PlanLayout): PlanLayout {
  return { ...layout, tally: null };
}

/** Also drops the members of groups, for a thread that has planned them itself. */
export function omitForms(layout: PlanLayout): PlanLayout {
  return { ...omitTally(layout), forms: [] };
}

/** Undoes `omitForms`, as far as a writer needs it: the seeds of members are in plan memory already. */
export function withForms(layout: PlanLayout, groups: readonly GroupContent[]): PlanLayout {
  if (layout.forms.length === groups.length) return layout;
  return { ...layout, forms: formGroups(groups, []) };
}

/** Frees what was allocated for a layout that did not come into force. */
export function releasePlans(allocator: Allocator, layout: PlanLayout): void {
  releaseTallies(allocator.tallies, layout.tally);
  const inForce = new Set(listAllocatedRuns(allocator.layout));
  for (const run of listAllocatedRuns(layout))
    if (!inForce.has(run)) releaseRows(allocator.plans, run.row, run.count);
}

/** Lists the runs of rows that were allocated for a layout. */
export function listAllocatedRuns({
  groups,
  policies,
  shared,
  isAdopted,
}: PlanLayout): readonly RowRun[] {
  const taken = isAdopted ? [] : [...listOwnRuns(policies), ...(shared ? [shared] : [])];
  return [groups, ...taken].filter(({ count }) => count > 0);
}

/**
 * Cached, because every save and cleanup needs it, and few of a large configuration's many policies
 * have their own rows.
 */
const listOwnRuns = remembered((policies: PlanLayout["policies"]) =>
  [...policies.values()].filter(({ row }) => !isRowIndex(row)),
);

/** The first row of each policy, in the order of the table. */
export function listFirstRows({ policies }: PlanLayout): number[] {
  return [...policies.keys()].sort().map((id) => policies.get(id)!.row);
}

export function countGroupRows(form: GroupForm): number {
  return Math.ceil(groupWords(form) / PLAN_ROW_WORDS);
}

/**
 * Returns the groups in force if their members are unchanged, or else allocates new ones without
 * weights. Returns null if plan memory is full.
 */
function allocateGroups(allocator: Allocator, forms: readonly GroupForm[]): GroupRows | null {
  if (sameValue(forms, allocator.layout.forms)) return allocator.layout.groups;

  const sizes = forms.map(countGroupRows);
  const count = sizes.reduce((sum, size) => sum + size, 0);

  const row = count === 0 ? 0 : takeRows(allocator, count);
  if (row === null) return null;

  let nextRow = row;
  // The first row of each group: sizes [2, 3] from row 10 give [10, 12].
  const rows = sizes.map((size) => (nextRow += size) - size);
  forms.forEach((form, i) => {
    shapeGroup(allocator.plans.words, rows[i]! * PLAN_ROW_WORDS, form);
  });
  return { row, count, rows };
}

export function formGroups(groups: readonly GroupContent[], seeds: readonly number[]): GroupForm[] {
  return groups.map(({ members, seed }) =>
    formGroup(
      members.map(({ endpoint, weight, own, next }) => {
        return { endpoint, weight, own, next, seed: (seeds[endpoint] ?? 0) | 0 };
      }),
      seed,
    ),
  );
}

/**
 * Allocates `count` rows, marks them as unsaved and returns the first; null if plan memory is full.
 * The rows are cleared, except the first `filled`, which the caller will overwrite.
 */
function takeRows(allocator: Allocator, count: number, filled = 0): number | null {
  const row = allocateRows(allocator.plans, count, filled);
  if (row !== null) noteRows(allocator.unsaved, row, count);
  return row;
}

function createPlansFullFault(subject: string): Fault {
  return fault(
    "TABLE_FULL",
    { file: "", line: 0, column: 0 },
    `there is no room for ${subject} (with XDP, see node.limits.xdpPlanMiB)`,
  );
}
