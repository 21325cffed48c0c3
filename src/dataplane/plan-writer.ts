// SPDX-License-Identifier: Apache-2.0
/**
 * Writes plans into the rows of a layout, while readers use them. One thread at a time does this:
 * the failover thread, or the control thread while there is none.
 */

import type {
  GroupChange,
  PlansChange,
  PolicyPlans,
  RowChange,
  RowContent,
} from "../control/effect.ts";
import { answerRule } from "../control/plan-contents.ts";
import { setGroup } from "../table/groups.ts";
import { PLAN_ROW_WORDS, type PlanContent, type Plans, setPlan } from "../table/plans.ts";
import { type PlanLayout, type PolicyRows, rowsOfGroup } from "./plan-layout.ts";
import { noteRows, type Unsaved } from "./saved/unsaved.ts";
import { regionTally } from "./tallies.ts";

export interface PlanWriter {
  readonly plans: Pick<Plans, "words">;
  layout: PlanLayout;
  /** By policy: what `putPlans` has written, as long as no row has changed since. */
  readonly written: Map<string, PolicyPlans["rows"]>;
  /** Replaced when the table is saved (U5 of publisher.ts). */
  unsaved: Unsaved;
}

/** Takes another layout, and brings all of its rows to these plans. */
export function putPlans(
  w: PlanWriter,
  layout: PlanLayout,
  { groups, policies }: PlansChange,
): void {
  const before = w.layout;
  w.layout = layout;
  for (const policy of w.written.keys()) {
    const isKept = before.policies.get(policy)?.row === layout.policies.get(policy)?.row;
    if (!isKept) w.written.delete(policy);
  }
  groups.forEach(({ shares }, group) => {
    writeGroup(w, { group, shares });
  });
  for (const { policy, rows } of policies) {
    if (w.written.get(policy) === rows) continue;
    const run = layout.policies.get(policy)!;
    rows.forEach((content, region) => {
      writeRow(w, run, region, content);
    });
    w.written.set(policy, rows);
  }
}

/** Writes the words of groups and rows that changed; gives how many words that were. */
export function writePlans(
  w: PlanWriter,
  groups: readonly GroupChange[],
  rows: readonly RowChange[],
): number {
  let words = 0;
  for (const change of groups) words += writeGroup(w, change);
  for (const { policy, region, content } of rows) {
    const run = w.layout.policies.get(policy);
    if (run === undefined || region >= run.count) continue;
    w.written.delete(policy);
    words += writeRow(w, run, region, content);
  }
  return words;
}

function writeGroup(
  { plans, layout, unsaved }: PlanWriter,
  { group, shares }: GroupChange,
): number {
  const form = layout.groups.forms[group];
  if (form === undefined) return 0;
  const row = layout.groups.rows[group]!;
  const words = setGroup(plans.words, row * PLAN_ROW_WORDS, form, shares);
  if (words > 0) noteRows(unsaved, row, rowsOfGroup(form));
  return words;
}

function writeRow(
  { plans, layout, unsaved }: PlanWriter,
  { row, count, rule, tallies, numbers }: PolicyRows,
  region: number,
  content: RowContent,
): number {
  const tally = regionTally(tallies, rule.tally, region, count);
  const other =
    content.by === undefined ? {} : answerRule(content.by, content.branches !== undefined);
  const placed = inMemory(layout, numbers, content);
  const words = setPlan(plans, row + region, { ...rule, ...other, tally }, placed);
  if (words > 0) noteRows(unsaved, row + region, 1);
  return words;
}

/** The content with the places of its groups in plan memory. */
function inMemory(
  { groups: { rows } }: PlanLayout,
  numbers: PolicyRows["numbers"],
  content: RowContent,
): PlanContent {
  const { ttlSecs, state } = content;
  const branches = content.branches?.map((one) => ({ ...one, policy: numbers!.get(one.id)! }));
  if (branches !== undefined) return { ttlSecs, state, entries: [], branches };
  const entries = content.entries.map((entry) => ({ ...entry, group: rows[entry.group]! }));
  return { ttlSecs, state, entries };
}
