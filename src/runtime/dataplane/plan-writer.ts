// SPDX-License-Identifier: Apache-2.0
/**
 * Writes plans (how a policy answers each region) into the rows that plan-layout.ts has allocated,
 * while other threads answer from them. A policy has either a run of its own rows, one per region,
 * or an index: one word per region, with the number of a row that equal plans share. `isRowIndex`
 * tells which. There is one writer at a time: the failover thread, or the control thread while
 * there is no failover thread.
 */

import { remembered } from "../../base/common/remembered.ts";
import { PLAN_INDEX_BASE } from "../../base/layout/limits.ts";
import { setGroup } from "../../serving/table/groups.ts";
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
import {
  createEqualPolicyFinder,
  createRowFinder,
  findTwinRegions,
  type KnownRows,
} from "./plan-index.ts";
import { countGroupRows, type PlanLayout, type PolicyRows } from "./plan-layout.ts";
import { noteRows, type Unsaved } from "./saved/unsaved.ts";
import { regionTally } from "./tally-layout.ts";

export interface PlanWriter {
  readonly plans: Pick<Plans, "words">;
  layout: PlanLayout;
  /**
   * For each policy with its own rows: the plans that `putPlans` last wrote. The entry is deleted
   * when a row changes.
   */
  readonly written: Map<string, PolicyPlans["rows"]>;
  /**
   * The changes since the last save. The object is replaced when the table is saved (U5 of
   * publisher.ts).
   */
  unsaved: Unsaved;
}

/** Switches to a new layout, and writes all groups and plans into it. */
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
    writeGroup(writer, { group, shares });
  });

  // New shared rows never overlap those in force, and are published only after they are written.
  const isUnread = layout.shared?.row !== oldLayout.shared?.row;
  const writeRows = createRowWriter(writer, isUnread);
  for (const { policy, rows } of policies) {
    const run = layout.policies.get(policy)!;
    if (writer.written.get(policy) !== rows) writeRows(run, rows);
    // An index moves with each layout, so it is always rewritten.
    if (!isRowIndex(run.row)) writer.written.set(policy, rows);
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

/**
 * Writes the weights (`shares`) of a group of endpoints, and returns the number of changed words.
 */
function writeGroup(
  { plans, layout, unsaved }: PlanWriter,
  { group, shares }: GroupChange,
): number {
  const form = layout.groups.forms[group];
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
type RowWriter = (
  run: PolicyRows,
  rows: readonly RowContent[],
  regions?: readonly number[],
) => number;

/** `isUnread`: no reader can reach the indices yet. */
function createRowWriter(writer: PlanWriter, isUnread = false): RowWriter {
  const writeIndex = createIndexWriter(writer, isUnread);
  const { plans, layout, unsaved } = writer;

  return (run, rows, regions) => {
    if (isRowIndex(run.row)) return writeIndex(run, rows, regions);

    // Many regions have the same plan (src/steering/rules/planner.ts).
    const encode = remembered((content: RowContent) => encodeRow(layout, run, content));
    let changedWords = 0;
    for (const region of regions ?? rows.keys()) {
      if (region >= run.count) continue;
      const tally = regionTally(run.tallies, run.rule.tally, region, run.count);
      const changed = storePlan(plans.words, run.row + region, encode(rows[region]!), tally);
      if (changed > 0) noteRows(unsaved, run.row + region, 1);
      changedWords += changed;
    }
    return changedWords;
  };
}

/**
 * Returns the shared rows that this thread has appended. A thread that takes over from another one
 * knows none of that thread's rows, and appends its own.
 */
const findKnownRows = remembered((_: SharedRows): KnownRows => new Map());

/**
 * Creates the writer for policies that have an index: one word per region, with the number of a
 * shared row.
 */
function createIndexWriter(
  { plans: { words }, layout, unsaved }: PlanWriter,
  isUnread: boolean,
): RowWriter {
  const findFirstEqual = createEqualPolicyFinder<PolicyRows>();
  const octets = Buffer.from(words.buffer, words.byteOffset, words.byteLength);

  /**
   * Writes a policy's index word by word, and returns the number of changed words. `equalIndex` is
   * the position of the index of the first policy with the same plans and rule: one already
   * written, or this one.
   */
  const writeIndex = (
    run: PolicyRows,
    rows: readonly RowContent[],
    regions: readonly number[] | undefined,
    equalIndex: number,
  ): number => {
    const shared = layout.shared!;
    const findSharedRow = createRowFinder(findKnownRows(shared), run, rows, (content, tally) =>
      appendRow(words, shared, encodeRow(layout, run, content), tally),
    );
    const index = run.row - PLAN_INDEX_BASE;
    // A region's twin is the first region with the same row. Twins are used only when all regions
    // are written, in order.
    const twins = regions === undefined ? findTwinRegions(run, rows) : null;

    let isFull = false;
    let changed = 0;
    for (let i = 0; i < (regions ?? rows).length; i += 1) {
      const region = regions?.[i] ?? i;
      if (region >= run.count) continue;

      // Once a row could not be appended, a twin's word may be out of date, so twins are no longer
      // used.
      const twin: number = twins === null || isFull ? region : twins[region]!;
      // The row number is already in memory if an equal policy, or an earlier twin, was written
      // before. Otherwise the row is looked up, or appended.
      const isWritten = equalIndex !== index || twin < region;
      const row: number | null = isWritten ? words[equalIndex + twin]! : findSharedRow(region);
      isFull ||= row === null;
      // Without a spare row the earlier plan stays, until the publisher reallocates the shared
      // rows.
      if (row === null || row === words[index + region]) continue;
      words[index + region] = row;
      changed += 1;
    }
    return changed;
  };

  return (run, rows, regions) => {
    const index = run.row - PLAN_INDEX_BASE;
    const equalIndex = findFirstEqual(run, rows).row - PLAN_INDEX_BASE;
    // The index of an equal policy is copied in one piece, if all regions are written and no reader
    // can see the copy. Otherwise it is written word by word.
    const changed =
      equalIndex !== index && regions === undefined && isUnread
        ? copyIndex(octets, equalIndex, index, Math.min(run.count, rows.length))
        : writeIndex(run, rows, regions, equalIndex);

    // An incremental save could store the index without its new row, so the next save is a full
    // one.
    if (changed > 0) unsaved.isAll = true;
    return changed;
  };
}

/**
 * Copies an index and returns the number of words. The copy is not atomic per word, so no reader
 * may use the target.
 */
function copyIndex(octets: Buffer, from: number, to: number, count: number): number {
  return octets.copy(octets, to * 4, from * 4, (from + count) * 4) / 4;
}

function encodeRow(layout: PlanLayout, run: PolicyRows, content: RowContent): EncodedPlan {
  // `by` is set if this region is answered with other settings than the rest of its policy.
  const ruleOverride = content.by && buildAnswerRule(content.by, content.branches !== undefined);
  return encodePlan(
    { ...run.rule, ...ruleOverride },
    resolveReferences(layout, run.numbers, content),
  );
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

  const resolveGroup = (entry: PlanEntry): PlanEntry => ({ ...entry, group: rows[entry.group]! });
  return {
    ttlSecs,
    state,
    withheld,
    entries: content.entries.map(resolveGroup),
    trials: content.trials?.map(resolveGroup) ?? [],
  };
}
