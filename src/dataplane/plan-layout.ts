// SPDX-License-Identifier: Apache-2.0
/** Which rows of plan memory the groups and policies of a configuration have. */

import { type Fault, fault } from "../base/faults.ts";
import type { GroupContent, PlansChange } from "../control/effect.ts";
import { isBranch, policyOfBranch } from "../resource/shares.ts";
import { groupTwins, NO_TWINS } from "../resource/twins.ts";
import { isFixed } from "../steer/bundles.ts";
import type { BuiltSteering } from "../table/build-steering.ts";
import { formGroup, type GroupForm, groupWords, shapeGroup } from "../table/groups.ts";
import {
  allocateRows,
  PLAN_ROW_WORDS,
  type PlanRule,
  type Plans,
  type RowRun,
  releaseRows,
} from "../table/plans.ts";
import { noteRows, type Unsaved } from "./saved/unsaved.ts";
import { releaseTallies, type Tallies, type TallyRun, tallyOf, tallyRunFor } from "./tallies.ts";

/** Plain values, so that another thread can write by it. */
export interface PlanLayout {
  readonly groups: GroupRows;
  /** By id. */
  readonly policies: ReadonlyMap<string, PolicyRows>;
  readonly tally: TallyRun | null;
  /** The rows of the policies are those of a saved table, and belong to it. */
  readonly isAdopted: boolean;
}

export interface PolicyRows extends RowRun {
  readonly rule: PlanRule;
  /** Of all policies in the table, by id; null if it has nothing to do with shares. */
  readonly numbers: ReadonlyMap<string, number> | null;
  readonly tallies: TallyRun | null;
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
  { groups, policies, twins = NO_TWINS }: PlansChange,
  steering: BuiltSteering | null | undefined,
  adopted?: ReadonlyMap<string, number>,
): PlanLayout | Fault {
  const groupRows = groupsFor(p, groups, steering?.endpointSeeds ?? []);
  if (groupRows === null) return fullPlans(`the groups of ${groups.length} pools and POPs`);
  const ids = policies.map(({ policy }) => policy).sort();
  const numbers = new Map(ids.map((id, i) => [id, i]));
  const findOwner = (id: string) => (groupTwins(twins).has(id) ? id : twins.get(id));
  const counted = policies
    .map(({ policy: id, rows, copyOf }) => ({
      id,
      regions: rows.length,
      ...(copyOf && { copyOf }),
      ...(twins.size > 0 && { number: numbers.get(id)!, owner: findOwner(id) }),
    }))
    .filter((one) => !isFixed(one));
  const tally = tallyRunFor(p.tallies, counted, [...(steering?.popIndex.keys() ?? [])]);
  const runs = new Map<string, PolicyRows>();
  const layout = { groups: groupRows, policies: runs, tally, isAdopted: adopted !== undefined };
  const shared = new Set(ids.filter(isBranch).map(policyOfBranch));
  // Readers of the old table go on with its groups, whose endpoints have other numbers.
  const mayKeep = groupRows === p.layout.groups && !p.layout.isAdopted;
  // Rows of twins are not kept: other policies may still read them, and may not be twins any more.
  const users = Map.groupBy(p.layout.policies.values(), ({ row }) => row);
  for (const {
    policy,
    rows,
    rule: { staged, ...itself },
  } of policies) {
    const ofOwner = runs.get(twins.get(policy) ?? "");
    // In a table that an earlier release has saved, twins have rows of their own.
    if (ofOwner !== undefined && (adopted?.get(policy) ?? ofOwner.row) === ofOwner.row) {
      runs.set(policy, ofOwner);
      continue;
    }
    // Rows with shares refer to other rows, and may not become plain ones in place (layout/plan.ts O4).
    const own = shared.has(policyOfBranch(policy)) ? numbers : null;
    const stage = staged && { policy: numbers.get(staged.policy)!, share: staged.share };
    const rule = { ...itself, tally: tallyOf(tally, policy), ...(stage && { stage }) };
    const present = mayKeep ? p.layout.policies.get(policy) : undefined;
    const isSame =
      present?.count === rows.length &&
      users.get(present.row)!.length === 1 &&
      (present.tallies === tally || rule.tally === 0) &&
      (present.numbers ?? own) === null &&
      JSON.stringify(present.rule) === JSON.stringify(rule);
    if (isSame) {
      runs.set(policy, present);
      continue;
    }
    const row = adopted?.get(policy) ?? takeRows(p, rows.length);
    if (row === null) {
      releasePlans(p, layout);
      return fullPlans(`the plan rows of policy ${policy}`);
    }
    runs.set(policy, { row, count: rows.length, rule, tallies: tally, numbers: own });
  }
  return layout;
}

/** Gives back what was taken for a layout that has not come into force. */
export function releasePlans(p: Allocator, layout: PlanLayout): void {
  releaseTallies(p.tallies, layout.tally);
  const inForce = new Set(runsOf(p.layout));
  for (const run of runsOf(layout)) if (!inForce.has(run)) releaseRows(p.plans, run.row, run.count);
}

/** The rows that were allocated for it. */
export function runsOf({ groups, policies, isAdopted }: PlanLayout): readonly RowRun[] {
  return [groups, ...(isAdopted ? [] : new Set(policies.values()))].filter(
    ({ count }) => count > 0,
  );
}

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

/** The first of `count` empty rows; null if plan memory is full. */
function takeRows(p: Allocator, count: number): number | null {
  const row = allocateRows(p.plans, count);
  if (row !== null) noteRows(p.unsaved, row, count);
  return row;
}

function fullPlans(what: string): Fault {
  return fault("TABLE_FULL", { file: "", line: 0, column: 0 }, `there is no room for ${what}`);
}
