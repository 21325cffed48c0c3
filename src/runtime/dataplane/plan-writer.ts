// SPDX-License-Identifier: Apache-2.0
/**
 * Writes plans (how a policy answers each region) into the rows that plan-layout.ts has allocated,
 * while other threads answer from them. A policy has either a run of its own rows, one per region,
 * or an index: one word per region, with the number of a row that equal plans share. `isRowIndex`
 * tells which. There is one writer at a time: the failover thread, or the control thread while
 * there is no failover thread.
 */

import { getOrCompute, remembered } from "../../base/common/remembered.ts";
import { PLAN_INDEX_BASE } from "../../base/layout/limits.ts";
import { setGroup, setSlots } from "../../serving/table/groups.ts";
import {
  type EncodedPlan,
  encodePlan,
  PLAN_ROW_WORDS,
  type PlanContent,
  type PlanEntry,
  type Plans,
  storePlan,
} from "../../serving/table/plans.ts";
import { appendRow, isRowIndex, type SharedRows } from "../../serving/table/shared-rows.ts";
import type {
  GroupChange,
  PlansChange,
  PolicyPlans,
  RowChange,
  RowContent,
} from "../../steering/planning/effect.ts";
import { buildAnswerRule } from "../../steering/planning/plan-contents.ts";
import { outlineAt, type RegionPlans } from "../../steering/rules/plan-vectors.ts";
import { createRowFinder, type KnownRows } from "./plan-index.ts";
import { countGroupRows, type PlanLayout, type PolicyRows } from "./plan-layout.ts";
import { noteRows, type Unsaved } from "./saved/unsaved.ts";
import { regionTally } from "./tally-layout.ts";

export interface PlanWriter {
  readonly plans: Pick<Plans, "words">;
  layout: PlanLayout;
  /** For each policy: the plans that `putPlans` last wrote. The entry is deleted when one changes. */
  readonly written: Map<string, PolicyPlans["rows"]>;
  /**
   * The changes since the last save. The object is replaced when the table is saved (U5 of
   * publisher.ts).
   */
  unsaved: Unsaved;
}

/** Switches to a new layout, and writes the groups and plans that its rows do not have yet. */
export function putPlans(
  writer: PlanWriter,
  layout: PlanLayout,
  { groups, policies }: PlansChange,
): void {
  const oldLayout = writer.layout;
  writer.layout = layout;

  for (const policy of writer.written.keys()) {
    const isKept = oldLayout.policies.get(policy)?.row === layout.policies.get(policy)?.row;
    if (!isKept) writer.written.delete(policy);
  }

  groups.forEach(({ shares }, group) => {
    if (layout.groups.row === oldLayout.groups.row) writeSlots(writer, group);
    writeGroup(writer, { group, shares });
  });

  // New shared rows never overlap those in force, and are published only after they are written.
  const isUnread = layout.shared?.row !== oldLayout.shared?.row;
  // A layout from another thread has a copy of the object.
  if (!isUnread && layout.shared !== null)
    knownRows.set(layout.shared, findKnownRows(oldLayout.shared!));

  const writeRows = createRowWriter(writer, isUnread);
  for (const { policy, rows } of policies) {
    if (writer.written.get(policy) !== rows) writeRows(layout.policies.get(policy)!, rows);
    writer.written.set(policy, rows);
  }
}

/** Writes the groups and rows that changed, and returns the number of changed words. */
export function writePlans(
  writer: PlanWriter,
  groups: readonly GroupChange[],
  changes: readonly RowChange[],
): number {
  let changedWords = 0;
  for (const change of groups) changedWords += writeGroup(writer, change);

  const writeRows = createRowWriter(writer);
  for (const { policy, regions, rows } of changes) {
    const run = writer.layout.policies.get(policy);
    if (run === undefined) continue;
    writer.written.delete(policy);
    changedWords += writeRows(run, rows, regions);
  }
  return changedWords;
}

/** Updates the slots of a group that has kept its rows, since they follow the configured weights. */
function writeSlots({ plans, layout, unsaved }: PlanWriter, group: number): void {
  const [row, form] = [layout.groups.rows[group]!, layout.forms[group]];
  if (form !== undefined && setSlots(plans.words, row * PLAN_ROW_WORDS, form) > 0)
    noteRows(unsaved, row, countGroupRows(form));
}

/**
 * Writes the weights (`shares`) of a group of endpoints, and returns the number of changed words.
 */
function writeGroup(
  { plans, layout, unsaved }: PlanWriter,
  { group, shares }: GroupChange,
): number {
  const form = layout.forms[group];
  if (form === undefined) return 0;

  const row = layout.groups.rows[group]!;
  const changedWords = setGroup(plans.words, row * PLAN_ROW_WORDS, form, shares);
  if (changedWords > 0) noteRows(unsaved, row, countGroupRows(form));
  return changedWords;
}

/**
 * Writes the plans of one policy for `regions`, or for all regions. Returns the number of changed
 * words.
 */
type RowWriter = (run: PolicyRows, rows: RegionPlans, regions?: readonly number[]) => number;

/** `isUnread`: no reader can reach the indices yet. */
function createRowWriter(writer: PlanWriter, isUnread = false): RowWriter {
  const writeIndex = createIndexWriter(writer, isUnread);
  const { plans, layout, unsaved } = writer;

  return (run, rows, regions) => {
    if (isRowIndex(run.row)) return writeIndex(run, rows, regions);

    // Many regions have the same plan (src/steering/rules/planner.ts).
    const encode = remembered((content: RowContent) => encodeRow(layout, run, content));
    let changedWords = 0;
    for (const region of regions ?? rows.lineOf.keys()) {
      if (region >= run.count) continue;
      const tally = regionTally(run.tallies, run.rule.tally, region, run.count);
      const plan = encode(outlineAt(rows, region));
      const changed = storePlan(plans.words, run.row + region, plan, tally);
      if (changed > 0) noteRows(unsaved, run.row + region, 1);
      changedWords += changed;
    }
    return changedWords;
  };
}

/**
 * The shared rows that this thread has appended. A thread that takes over from another one
 * knows none of that thread's rows, and appends its own.
 */
const knownRows = new WeakMap<SharedRows, KnownRows>();

function findKnownRows(shared: SharedRows): KnownRows {
  return getOrCompute(knownRows, shared, () => new Map());
}

/**
 * Creates the writer for policies that have an index: one word per region, with the number of a
 * shared row.
 */
function createIndexWriter(
  { plans: { words }, layout, unsaved }: PlanWriter,
  isUnread: boolean,
): RowWriter {
  // Copying into a typed array in shared memory is slow, because it goes word by word.
  const octets = Buffer.from(words.buffer, words.byteOffset, words.byteLength);
  let findRows: ReturnType<typeof createRowFinder<PolicyRows>> | undefined;

  return (run, plans, regions) => {
    findRows ??= createRowFinder(findKnownRows(layout.shared!), (policy, content, tally) =>
      appendRow(words, layout.shared!, encodeRow(layout, policy, content), tally),
    );
    const index = run.row - PLAN_INDEX_BASE;
    const { lineOf, positionOf, vectors } = plans;
    let changed = 0;
    const store = (region: number, row: number): void => {
      // Without a spare row the earlier plan stays, until the publisher reallocates the shared rows.
      if (row === 0 || region >= run.count || row === words[index + region]) return;
      words[index + region] = row;
      changed += 1;
    };

    if (regions === undefined) {
      const lists = vectors.map((_, line) => findRows!(run, plans, line));
      // The vector of the whole map is copied in one piece, which is not atomic per word, if no
      // reader can see it.
      const isWhole = (rows: Int32Array) => rows.length === run.count && !rows.includes(0);
      const widest = isUnread ? lists.findIndex(isWhole) : -1;
      if (widest >= 0) changed += Buffer.from(lists[widest]!.buffer).copy(octets, index * 4) / 4;

      vectors.forEach(({ regions: covered }, line) => {
        if (line === widest) return;
        const rows = lists[line]!;
        for (let i = 0; i < covered.length; i += 1)
          if (lineOf[covered[i]!] === line) store(covered[i]!, rows[i]!);
      });
    } else {
      for (const region of regions.filter((region) => region < run.count))
        store(region, findRows(run, plans, lineOf[region]!)[positionOf[region]!]!);
    }

    // An incremental save could store the index without its new row, so the next save is a full
    // one.
    if (changed > 0) unsaved.isAll = true;
    return changed;
  };
}

function encodeRow(layout: PlanLayout, run: PolicyRows, content: RowContent): EncodedPlan {
  // `by` is set if this region is answered with other settings than the rest of its policy.
  const { by, branches } = content;
  const rule = by ? { ...run.rule, ...buildAnswerRule(by, branches !== undefined) } : run.rule;
  return encodePlan(rule, resolveReferences(layout, run.numbers, content));
}

/**
 * Replaces the group numbers and policy ids in a plan with the row and policy numbers that plan
 * memory stores.
 */
function resolveReferences(
  { groups: { rows } }: PlanLayout,
  numbers: PolicyRows["numbers"],
  content: RowContent,
): PlanContent {
  const { ttlSecs, state, withheld = 0 } = content;
  const branches = content.branches?.map((branch) => ({
    ...branch,
    policy: numbers!.get(branch.id)!,
  }));
  if (branches !== undefined) return { ttlSecs, state, withheld, entries: [], branches };

  const resolveGroup = ({ group, families, part }: PlanEntry): PlanEntry => ({
    group: rows[group]!,
    families,
    part,
  });
  return {
    ttlSecs,
    state,
    withheld,
    entries: content.entries.map(resolveGroup),
    trials: content.trials?.map(resolveGroup) ?? [],
  };
}
