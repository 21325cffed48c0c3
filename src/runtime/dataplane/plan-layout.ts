// SPDX-License-Identifier: Apache-2.0
/** Which rows of plan memory the groups and policies of a configuration have. */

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
  isIndex,
  type SharedRows,
} from "../../serving/table/shared-rows.ts";
import type { GroupContent, PlansChange, PolicyPlans } from "../../steering/planning/effect.ts";
import { countPlanRows, isLarge } from "../../steering/resource/equal-policies.ts";
import { isBranch, policyOfBranch } from "../../steering/resource/shares.ts";
import { isFixed } from "../../steering/rules/bundles.ts";
import { type PlanRule } from "../../steering/rules/row-values.ts";
import { countSharedRows, type Sharer } from "./plan-index.ts";
import { noteRows, type Unsaved } from "./saved/unsaved.ts";
import {
  findTallyShape,
  releaseTallies,
  type TalliedPolicy,
  type Tallies,
  type TallyRun,
  type TallyShape,
  tallyOf,
  tallyRunFor,
} from "./tallies.ts";

/** Plain values, so that another thread can write by it. */
export interface PlanLayout {
  readonly groups: GroupRows;
  /** By id. */
  readonly policies: ReadonlyMap<string, PolicyRows>;
  /** Of a large configuration. */
  readonly shared: SharedRows | null;
  readonly tally: TallyRun | null;
  /** The rows of the policies are those of a saved table, and belong to it. */
  readonly isAdopted: boolean;
}

/** `row` is what the directory has: the first row, or an index into the shared rows. */
export interface PolicyRows extends RowRun {
  readonly rule: PlanRule;
  /** Of all policies in the table, by id; null if it has nothing to do with shares. */
  readonly numbers: ReadonlyMap<string, number> | null;
  readonly tallies: TallyShape | null;
}

/** All groups have one run of rows. */
interface GroupRows extends RowRun {
  /** What it was made of. */
  readonly key: string;
  readonly forms: readonly GroupForm[];
  /** First row of each group. */
  readonly rows: readonly number[];
}

export const NO_LAYOUT: PlanLayout = {
  groups: { row: 0, count: 0, key: "[]", forms: [], rows: [] },
  policies: new Map(),
  shared: null,
  tally: null,
  isAdopted: false,
};

interface Allocator {
  readonly plans: Plans;
  readonly tallies: Tallies;
  /** In force. */
  readonly layout: PlanLayout;
  readonly unsaved: Unsaved;
}

/**
 * Keeps the rows in force where they fit, and takes empty ones for the rest. After a fault nothing is
 * taken. `adopted`: by policy, its first row in a saved table.
 */
export function allocatePlans(
  p: Allocator,
  { groups, policies }: PlansChange,
  steering: BuiltSteering | null | undefined,
  adopted?: ReadonlyMap<string, number>,
): PlanLayout | Fault {
  const groupRows = groupsFor(p, groups, steering?.endpointSeeds ?? []);
  if (groupRows === null) return fullPlans(`the groups of ${groups.length} pools and POPs`);

  const numbers = steering?.policyIndex ?? numberPolicies(policies);
  const isShared =
    adopted?.values().some(isIndex) ??
    isLarge(
      policies.filter(({ hasTurns }) => !hasTurns),
      ({ rows }) => rows.length,
    );
  const counted: TalliedPolicy[] = [];
  const forked = new Set<string>();
  for (const { policy: id, rows, copyOf } of policies) {
    const tallied = {
      id,
      regions: rows.length,
      copyOf,
      number: isShared ? numbers.get(id)! : undefined,
    };
    if (!isFixed(tallied)) counted.push(tallied);
    if (isBranch(id)) forked.add(policyOfBranch(id));
  }
  const tally = tallyRunFor(p.tallies, counted, [...(steering?.popIndex.keys() ?? [])]);

  const tallies = tally && findTallyShape(tally);
  const findRule = createRuleFinder(numbers);
  const wantRows = ({ policy, rows, hasTurns, rule }: PolicyPlans): PolicyRows => ({
    row: adopted?.get(policy) ?? (isShared && !hasTurns ? PLAN_INDEX_BASE : 0),
    count: rows.length,
    rule: findRule(rule, tallyOf(tally, policy)),
    tallies,
    numbers: forked.size > 0 && forked.has(policyOfBranch(policy)) ? numbers : null,
  });

  const layout = { ...NO_LAYOUT, groups: groupRows, tally };
  if (adopted === undefined) return placePolicies(p, layout, policies, wantRows);

  const runs = new Map(policies.map((plans) => [plans.policy, wantRows(plans)]));
  const shared = findSharedRows(p.plans.words, [...runs.values()]);
  return { ...layout, policies: runs, shared, isAdopted: true };
}

/** As the table does. */
function numberPolicies(policies: readonly PolicyPlans[]): ReadonlyMap<string, number> {
  const ids = policies.map(({ policy }) => policy).sort();
  return new Map(ids.map((id, i) => [id, i]));
}

/** Completes the rule of a policy. Equal rules are one object, so what follows from them is computed once. */
function createRuleFinder(numbers: ReadonlyMap<string, number>) {
  const findByTally = remembered((_: PolicyPlans["rule"]) => new Map<number, PlanRule>());
  return (rule: PolicyPlans["rule"], tally: number): PlanRule => {
    return getOrCompute(findByTally(rule), tally, () => {
      const { staged, ...itself } = rule;
      const stage = staged && { policy: numbers.get(staged.policy)!, share: staged.share };
      return { ...itself, tally, ...(stage && { stage }) };
    });
  };
}

/** Takes the rows for the policies of a layout. Of the rows that `wantRows` names, it only matters which are indices. */
export function placePolicies(
  p: Allocator,
  wanted: PlanLayout,
  plans: readonly PolicyPlans[],
  wantRows = ({ policy }: PolicyPlans): PolicyRows => wanted.policies.get(policy)!,
): PlanLayout | Fault {
  const runs = new Map<string, PolicyRows>();
  const layout = { ...wanted, policies: runs, shared: null, isAdopted: false };
  const refuse = (what: string): Fault => {
    releasePlans(p, layout);
    return fullPlans(what);
  };

  // Readers of the old table go on with its groups, whose endpoints have other numbers.
  const mayKeep = wanted.groups === p.layout.groups && !p.layout.isAdopted;
  const sharing: (Sharer & { readonly policy: string; readonly run: PolicyRows })[] = [];
  for (const policyPlans of plans) {
    const { policy, rows } = policyPlans;
    const run = wantRows(policyPlans);
    if (isIndex(run.row)) {
      sharing.push({ policy, run, rows });
      continue;
    }

    const present = p.layout.policies.get(policy);
    if (mayKeep && present !== undefined && canKeep(present, run)) {
      runs.set(policy, present);
      continue;
    }
    const row = takeRows(p, run.count);
    if (row === null) return refuse(`the plan rows of policy ${policy}`);
    runs.set(policy, { ...run, row });
  }

  if (sharing.length === 0) return layout;

  const shared = createSharedRows(
    p.plans.words,
    countPlanRows(sharing, ({ rows }) => rows.length),
    countSharedRows(sharing),
    (count, filled) => takeRows(p, count, filled),
  );
  if (shared === null) return refuse(`the plan rows of ${sharing.length} policies`);

  let index = PLAN_INDEX_BASE + shared.row * PLAN_ROW_WORDS;
  for (const { policy, run, rows } of sharing) {
    const { count, rule, tallies, numbers } = run;
    runs.set(policy, { row: index, count, rule, tallies, numbers });
    index += rows.length;
  }
  return { ...layout, shared };
}

function canKeep(present: PolicyRows, { count, tallies, numbers, rule }: PolicyRows): boolean {
  if (isIndex(present.row) || present.count !== count) return false;
  // Rows with shares refer to other rows, and may not become plain ones in place (layout/plan.ts O4).
  if (present.numbers !== null || numbers !== null) return false;
  return (present.tallies === tallies || rule.tally === 0) && sameValue(present.rule, rule);
}

/** For a thread that only writes plans. The places of the counters would be the larger part of the message. */
export function omitTally(layout: PlanLayout): PlanLayout {
  return { ...layout, tally: null };
}

/** Gives back what was taken for a layout that has not come into force. */
export function releasePlans(p: Allocator, layout: PlanLayout): void {
  releaseTallies(p.tallies, layout.tally);
  const inForce = new Set(runsOf(p.layout));
  for (const run of runsOf(layout)) if (!inForce.has(run)) releaseRows(p.plans, run.row, run.count);
}

/** The rows that were allocated for it. */
export function runsOf({ groups, policies, shared, isAdopted }: PlanLayout): readonly RowRun[] {
  const taken = isAdopted ? [] : [...listOwnRuns(policies), ...(shared ? [shared] : [])];
  return [groups, ...taken].filter(({ count }) => count > 0);
}

/** Every save and cleanup asks for them, and a large configuration has few among its many policies. */
const listOwnRuns = remembered((policies: PlanLayout["policies"]) =>
  [...policies.values()].filter(({ row }) => !isIndex(row)),
);

/** The first row of each policy, in the order of the table. */
export function firstRows({ policies }: PlanLayout): number[] {
  return [...policies.keys()].sort().map((id) => policies.get(id)!.row);
}

export function rowsOfGroup(form: GroupForm): number {
  return Math.ceil(groupWords(form) / PLAN_ROW_WORDS);
}

/** The groups in force, if they have the same members; else new ones without weights. */
function groupsFor(
  p: Allocator,
  groups: readonly GroupContent[],
  seeds: readonly number[],
): GroupRows | null {
  const members = groups.map((group) =>
    group.members.map((one) => ({ ...one, seed: (seeds[one.endpoint] ?? 0) | 0 })),
  );
  const key = JSON.stringify([members, groups.map(({ seed }) => seed)]);
  if (key === p.layout.groups.key) return p.layout.groups;
  const forms = members.map((own, i) => formGroup(own, groups[i]!.seed));
  const sizes = forms.map(rowsOfGroup);
  const count = sizes.reduce((sum, size) => sum + size, 0);
  const row = count === 0 ? 0 : takeRows(p, count);
  if (row === null) return null;
  let next = row;
  const rows = sizes.map((size) => (next += size) - size);
  forms.forEach((form, i) => {
    shapeGroup(p.plans.words, rows[i]! * PLAN_ROW_WORDS, form);
  });
  return { row, count, key, forms, rows };
}

/** The first of `count` rows, as `allocateRows` leaves them; null if plan memory is full. */
function takeRows(p: Allocator, count: number, filled = 0): number | null {
  const row = allocateRows(p.plans, count, filled);
  if (row !== null) noteRows(p.unsaved, row, count);
  return row;
}

function fullPlans(what: string): Fault {
  return fault("TABLE_FULL", { file: "", line: 0, column: 0 }, `there is no room for ${what}`);
}
