// SPDX-License-Identifier: Apache-2.0
/**
 * Writes plans into the rows of a layout, while readers use them. One thread at a time does this:
 * the failover thread, or the control thread while there is none.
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
import { appendRow, isIndex, type SharedRows } from "../../serving/table/shared-rows.ts";
import type {
  GroupChange,
  PlansChange,
  PolicyPlans,
  RowChange,
  RowContent,
} from "../../steering/planning/effect.ts";
import { answerRule } from "../../steering/planning/plan-contents.ts";
import {
  createFirstEqual,
  createRowFinder,
  findTwinRegions,
  type KnownRows,
} from "./plan-index.ts";
import { type PlanLayout, type PolicyRows, rowsOfGroup } from "./plan-layout.ts";
import { noteRows, type Unsaved } from "./saved/unsaved.ts";
import { regionTally } from "./tallies.ts";

export interface PlanWriter {
  readonly plans: Pick<Plans, "words">;
  layout: PlanLayout;
  /** By policy with rows of its own: what `putPlans` has written, as long as no row has changed since. */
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
  // New shared rows never have the place of those in force, and are published after they are written.
  const isUnread = layout.shared?.row !== before.shared?.row;
  const writeRows = createRowWriter(w, isUnread);
  for (const { policy, rows } of policies) {
    const run = layout.policies.get(policy)!;
    if (w.written.get(policy) !== rows) writeRows(run, rows);
    // An index is in another place in each layout.
    if (!isIndex(run.row)) w.written.set(policy, rows);
  }
}

/** Writes the words of groups and rows that changed; gives how many words that were. */
export function writePlans(
  w: PlanWriter,
  groups: readonly GroupChange[],
  changes: readonly RowChange[],
): number {
  let words = 0;
  for (const change of groups) words += writeGroup(w, change);
  const writeRows = createRowWriter(w);
  for (const { policy, regions, rows } of changes) {
    const run = w.layout.policies.get(policy);
    if (run === undefined) continue;
    w.written.delete(policy);
    words += writeRows(run, rows, regions);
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

/** Gives how many words have changed. Without `regions`, all are written. */
type RowWriter = (
  run: PolicyRows,
  rows: readonly RowContent[],
  regions?: readonly number[],
) => number;

/** `isUnread`: no reader can reach the indices yet. */
function createRowWriter(w: PlanWriter, isUnread = false): RowWriter {
  const writeIndex = createIndexWriter(w, isUnread);
  const { plans, layout, unsaved } = w;

  return (run, rows, regions) => {
    if (isIndex(run.row)) return writeIndex(run, rows, regions);

    // Many regions have the same plan (src/steering/rules/planner.ts).
    const encode = remembered((content: RowContent) => encodeRow(layout, run, content));
    let words = 0;
    for (const region of regions ?? rows.keys()) {
      if (region >= run.count) continue;
      const tally = regionTally(run.tallies, run.rule.tally, region, run.count);
      const changed = storePlan(plans.words, run.row + region, encode(rows[region]!), tally);
      if (changed > 0) noteRows(unsaved, run.row + region, 1);
      words += changed;
    }
    return words;
  };
}

/** A thread that takes over from another one knows none of its rows, and appends its own. */
const findKnownRows = remembered((_: SharedRows): KnownRows => new Map());

function createIndexWriter(
  { plans: { words }, layout, unsaved }: PlanWriter,
  isUnread: boolean,
): RowWriter {
  const findFirstEqual = createFirstEqual<PolicyRows>();
  const octets = Buffer.from(words.buffer, words.byteOffset, words.byteLength);

  /** `equal`: the index of the first policy with the same rows, which is written already or is this one. */
  const writeIndex = (
    run: PolicyRows,
    rows: readonly RowContent[],
    regions: readonly number[] | undefined,
    equal: number,
  ): number => {
    const shared = layout.shared!;
    const findSharedRow = createRowFinder(findKnownRows(shared), run, rows, (content, tally) =>
      appendRow(words, shared, encodeRow(layout, run, content), tally),
    );
    const index = run.row - PLAN_INDEX_BASE;
    const twins = regions === undefined ? findTwinRegions(run, rows) : null;

    let isFull = false;
    let changed = 0;
    for (let i = 0; i < (regions ?? rows).length; i += 1) {
      const region = regions?.[i] ?? i;
      if (region >= run.count) continue;

      const twin: number = twins === null || isFull ? region : twins[region]!;
      const isWritten = equal !== index || twin < region;
      const row: number | null = isWritten ? words[equal + twin]! : findSharedRow(region);
      isFull ||= row === null;
      // Without a spare row the earlier plan stays, until the publisher renews the run.
      if (row === null || row === words[index + region]) continue;
      words[index + region] = row;
      changed += 1;
    }
    return changed;
  };

  return (run, rows, regions) => {
    const index = run.row - PLAN_INDEX_BASE;
    const equal = findFirstEqual(run, rows).row - PLAN_INDEX_BASE;
    const changed =
      equal !== index && regions === undefined && isUnread
        ? copyIndex(octets, equal, index, Math.min(run.count, rows.length))
        : writeIndex(run, rows, regions, equal);

    // An increment could have an index without its row.
    if (changed > 0) unsaved.isAll = true;
    return changed;
  };
}

/** Gives the number of words. It may copy them by octets, so a reader would see half a word. */
function copyIndex(octets: Buffer, from: number, to: number, count: number): number {
  return octets.copy(octets, to * 4, from * 4, (from + count) * 4) / 4;
}

function encodeRow(layout: PlanLayout, run: PolicyRows, content: RowContent): EncodedPlan {
  const other = content.by && answerRule(content.by, content.branches !== undefined);
  return encodePlan({ ...run.rule, ...other }, inMemory(layout, run.numbers, content));
}

/** The content with the places of its groups in plan memory. */
function inMemory(
  { groups: { rows } }: PlanLayout,
  numbers: PolicyRows["numbers"],
  content: RowContent,
): PlanContent {
  const { ttlSecs, state, withheld = 0 } = content;
  const branches = content.branches?.map((one) => ({ ...one, policy: numbers!.get(one.id)! }));
  if (branches !== undefined) return { ttlSecs, state, withheld, entries: [], branches };
  const place = (entry: PlanEntry): PlanEntry => ({ ...entry, group: rows[entry.group]! });
  return {
    ttlSecs,
    state,
    withheld,
    entries: content.entries.map(place),
    trials: content.trials?.map(place) ?? [],
  };
}
