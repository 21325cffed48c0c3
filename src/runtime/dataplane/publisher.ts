// SPDX-License-Identifier: Apache-2.0
/**
 * Publishes a new version of the table to the answering threads (the readers), without locks. This is
 * the only writer of table memory and of the root, the reference from which readers start. It also
 * allocates plan memory (plan-layout.ts), which plan-writer.ts fills.
 *
 * New segments are written into free space, and then the root is switched, which begins a new epoch.
 * For example, a zone is replaced in epoch 8. A reader that is still in epoch 7 may be reading the old
 * zone, so its space is only retired. `reclaimAll` frees it once every active reader has reached epoch 8.
 *
 * Invariants
 *   U1  A directory that names plan rows is published after the rows are written (plans.ts O2).
 *   U2  A replaced segment is retired at the epoch of its replacement. Its space is reused only when
 *       every active reader has reached that epoch.
 *   U3  After a refusal nothing has changed: the last good root stays in use.
 *   U4  A hold pins the table that was current when it was taken: none of its memory is reused or
 *       written, except the words of plans. This lets the table be saved while changes continue.
 *   U5  Every segment and row that is written is noted in `unsaved`.
 */

import type { Fault } from "../../base/common/faults.ts";
import type { Epoch, Ref } from "../../base/common/units.ts";
import { CONTROL_BLOCK_STALE_SINCE_SECS } from "../../base/layout/gen/control.ts";
import { sha256 } from "../../base/system/digest.ts";
import { type ArenaUse, arenaUse, createArena, reclaimExtents } from "../../serving/table/arena.ts";
import type { BuiltSteering } from "../../serving/table/build/build-steering.ts";
import { liveRows } from "../../serving/table/live-memory.ts";
import { applyChange, retireAll } from "../../serving/table/patch.ts";
import type { TableChange } from "../../serving/table/patch-draft.ts";
import {
  createPlans,
  hasBranches,
  PLAN_ROW_WORDS,
  type Plans,
  type RowRun,
  reclaimRows,
  retireRows,
} from "../../serving/table/plans.ts";
import {
  currentEpoch,
  currentRoot,
  minObserved,
  publishRoot,
} from "../../serving/table/publish.ts";
import { restoreImage } from "../../serving/table/restore-image.ts";
import { isRowIndex, needsRenewal } from "../../serving/table/shared-rows.ts";
import { createImage, type TableImage } from "../../serving/table/table-image.ts";
import type { PlansChange, PolicyPlans } from "../../steering/planning/effect.ts";
import { outlineAt } from "../../steering/rules/plan-vectors.ts";
import { keepLayout } from "./kept-layout.ts";
import type { Memory } from "./memory.ts";
import {
  allocatePlans,
  listAllocatedRuns,
  listFirstRows,
  NO_LAYOUT,
  type PlanLayout,
  placePolicies,
  releasePlans,
} from "./plan-layout.ts";
import { type PlanWriter, putPlans } from "./plan-writer.ts";
import { createUnsaved, noteSegments } from "./saved/unsaved.ts";
import { writeStale } from "./settings.ts";
import { createTallies, reclaimTallies, replaceTallies, type Tallies } from "./tallies.ts";
import {
  beginZoneTallyChange,
  createZoneTallies,
  reclaimZoneTallies,
  type ZoneTallies,
} from "./zone-tallies.ts";

export interface Publisher extends PlanWriter {
  readonly memory: Memory;
  /** This thread's record of the table in force: its segments, and the free space. */
  image: TableImage;
  /** The steering data that this thread last published, from which the next version is built. */
  steering?: BuiltSteering | undefined;
  readonly plans: Plans;
  /** Counters of answers by policy, region and POP. */
  readonly tallies: Tallies;
  readonly zoneTallies: ZoneTallies;
  /** Plan rows of a restored table. They stay allocated until new plans are published. */
  orphans: readonly RowRun[];
  readonly holds: Set<Hold>;
  /** Replaced plan rows that a hold still needs, each with the epoch of its replacement. */
  heldRows: readonly { readonly run: RowRun; readonly epoch: Epoch }[];
}

/** Pins the table that was current when the hold was taken (U4). */
export interface Hold {
  readonly epoch: Epoch;
  /** A weak hold is dropped when a publication runs out of memory. Its owner must check `isHeld`. */
  readonly isWeak: boolean;
  /** The only plan rows that it pins. Pinning those of later configurations too could fill plan memory. */
  readonly rows: Pick<Publisher, "layout" | "orphans">;
}

/** Creates the publisher for `memory`. If a table is already published there, it continues from that table. */
export function createPublisher(memory: Memory): Publisher {
  const root = currentRoot(memory.control);
  // A root of 0 means that no table is published.
  const image =
    root === 0 ? createImage(createArena(memory.table.u8)) : restoreImage(memory.table.u8, root);
  const orphans = root === 0 ? [] : liveRows(image, memory.plans);

  return {
    memory,
    image,
    plans: createPlans(memory.plans, orphans),
    layout: NO_LAYOUT,
    written: new Map(),
    tallies: createTallies(memory.shared),
    zoneTallies: createZoneTallies(memory.shared, image),
    orphans,
    holds: new Set(),
    heldRows: [],
    /** With `true`, everything counts as unsaved. */
    unsaved: createUnsaved(true),
  };
}

/** Lists the plan rows and groups that the current table uses, or may use after the next change of plans. */
export function listRunsInUse({ layout, orphans }: Hold["rows"]): readonly RowRun[] {
  return [...listAllocatedRuns(layout), ...orphans];
}

/** Pins the current table, for a reader that needs several turns of the event loop (U4). */
export function takeHold(publisher: Publisher, { isWeak = false } = {}): Hold {
  const hold = {
    epoch: currentEpoch(publisher.memory.control),
    isWeak,
    rows: { layout: publisher.layout, orphans: publisher.orphans },
  };
  publisher.holds.add(hold);
  return hold;
}

/** Releases a hold. Releasing it again has no effect. */
export function releaseHold(publisher: Publisher, hold: Hold): void {
  publisher.holds.delete(hold);
}

/** False after the hold was released, by its owner or, if it is weak, by `publish`. */
export function isHeld(publisher: Publisher, hold: Hold): boolean {
  return publisher.holds.has(hold);
}

/** A change of the table. A change with `plans` must also have `steering`. */
export interface Publication extends Omit<TableChange, "digest" | "planRows" | "tallies"> {
  readonly plans?: PlansChange;
  /** Must write the plans into the rows of `layout` before it returns (U1). By default this thread writes them. */
  readonly fill?: (layout: PlanLayout) => void;
}

export interface Published {
  readonly epoch: Epoch;
  readonly root: Ref;
  readonly digest: Uint8Array;
  /** Bytes written to table memory; 0 if nothing changed. */
  readonly placedOctets: number;
}

/** Publishes the change, or returns the faults and leaves the table as it was (U3). */
export function publish(publisher: Publisher, change: Publication): Published | readonly Fault[] {
  const result = tryPublish(publisher, change);
  // A result with `epoch` is a success. Only the fault TABLE_FULL is worth a second attempt.
  if ("epoch" in result || !result.some(({ key }) => key === "TABLE_FULL")) return result;

  // Memory is full. Free the space that only weak holds keep, and try once more.
  const weakHolds = [...publisher.holds].filter(({ isWeak }) => isWeak);
  if (weakHolds.length === 0) return result;

  for (const hold of weakHolds) releaseHold(publisher, hold);
  reclaimAll(publisher);
  return tryPublish(publisher, change);
}

function tryPublish(publisher: Publisher, change: Publication): Published | readonly Fault[] {
  const { plans, steering } = change;
  if (plans === undefined) return publishLayout(publisher, change, null);

  // Changes may arrive faster than the periodic cleanup frees their rows, and would fill plan memory.
  reclaimAll(publisher);
  const kept = lacksSpareRows(publisher) ? null : keepLayout(publisher, change, plans.groups);
  return publishLayout(publisher, change, kept ?? allocatePlans(publisher, plans, steering));
}

/** Whether the rows that policies share are running out, so that `renewSharedRows` is due. */
export function lacksSpareRows({ plans, layout: { shared } }: Publisher): boolean {
  return shared !== null && needsRenewal(plans.words, shared);
}

/** Moves the current plans to new shared rows. The table keeps its digest and its revision. */
export function renewSharedRows(
  publisher: Publisher,
  change: { readonly plans: PlansChange } & Pick<Publication, "fill">,
): Published | readonly Fault[] {
  const newLayout = placePolicies(publisher, publisher.layout, change.plans.policies);
  return publishLayout(publisher, { ...change, revision: publisher.image.revision }, newLayout);
}

/** `newLayout` is the rows for the new plans, a fault if they did not fit, or null if the plans stay. */
function publishLayout(
  publisher: Publisher,
  change: Publication,
  newLayout: PlanLayout | Fault | null,
): Published | readonly Fault[] {
  // Only a fault has a `key`.
  if (newLayout !== null && "key" in newLayout) return [newLayout];

  const { control } = publisher.memory;
  const { plans, fill = (layout) => putPlans(publisher, layout, plans!), ...table } = change;
  const oldLayout = publisher.layout;
  const planRows = newLayout === null ? {} : { planRows: listFirstRows(newLayout) };

  // Write the new segments. Readers cannot reach them yet, so a refusal only has to free them (U3).
  const oldRoot = publisher.image.directory?.ref ?? 0;
  const tallies = beginZoneTallyChange(publisher.zoneTallies);
  const applied = applyChange(publisher.image, { ...table, ...planRows, tallies, digest: sha256 });
  if (applied.value === null) {
    tallies.undo();
    if (newLayout !== null) releasePlans(publisher, newLayout);
    return applied.faults;
  }

  // Fill the plan rows first, and then switch the readers to the new root (U1).
  const { root, digest, placed, retired } = applied.value;
  if (newLayout !== null) fill(newLayout);
  // An unchanged table begins no new epoch.
  const epoch = root === oldRoot ? currentEpoch(control) : publishRoot(control, root);
  // The table is current again, so its time of becoming stale is cleared in both places.
  Atomics.store(control, CONTROL_BLOCK_STALE_SINCE_SECS >> 2, 0);
  writeStale(publisher.memory.settings, 0);

  // Retire everything that was replaced. Readers may still be using it (U2).
  retireAll(publisher.image, retired, epoch);
  noteSegments(publisher.unsaved, placed, retired);
  tallies.keep(epoch);
  publisher.steering = change.steering ?? publisher.steering;
  if (newLayout !== null) {
    const kept = new Set(listAllocatedRuns(newLayout));
    const replaced = [
      ...listAllocatedRuns(oldLayout).filter((run) => !kept.has(run)),
      ...publisher.orphans,
    ];
    publisher.heldRows = [...publisher.heldRows, ...replaced.map((run) => ({ run, epoch }))];
    retireUnheldRows(publisher);
    publisher.orphans = [];
    replaceTallies(publisher.tallies, newLayout.tally, epoch);
  }

  return {
    epoch,
    root,
    digest,
    placedOctets: placed.reduce((sum, segment) => sum + segment.size, 0),
  };
}

/** Retires the replaced plan rows that no hold needs any more. */
function retireUnheldRows(publisher: Publisher): void {
  if (publisher.heldRows.length === 0) return;

  const held = new Set(publisher.holds.values().flatMap(({ rows }) => listRunsInUse(rows)));
  for (const { run, epoch } of publisher.heldRows)
    if (!held.has(run)) retireRows(publisher.plans, run.row, run.count, epoch);
  publisher.heldRows = publisher.heldRows.filter(({ run }) => held.has(run));
}

/** Frees all retired memory that no reader and no hold can still reach. */
export function reclaimAll(publisher: Publisher): void {
  // The oldest epoch that an active reader is still in.
  let oldestEpoch = minObserved(publisher.memory.control);
  retireUnheldRows(publisher);
  reclaimRows(publisher.plans, oldestEpoch);
  reclaimTallies(publisher.tallies, oldestEpoch);

  // A hold pins plan rows one by one (`heldRows`), but pins segments by its epoch, like a slow reader.
  for (const { epoch } of publisher.holds) if (epoch < oldestEpoch) oldestEpoch = epoch;
  reclaimExtents(publisher.image.arena, oldestEpoch);
  reclaimZoneTallies(publisher.zoneTallies, oldestEpoch);
}

export function tableUse(publisher: Publisher): ArenaUse {
  return arenaUse(publisher.image.arena);
}

/**
 * Takes over the plan rows of a restored table, so that plans can be updated in place without a
 * publication. Only the groups get new rows. Returns false, and changes no row, if `plans` have a
 * different shape or plan memory is full.
 */
export function adoptPlans(
  publisher: Publisher,
  plans: PlansChange,
  steering: BuiltSteering,
): boolean {
  const firstRowByPolicy = new Map(
    [...steering.policyIndex].map(([id, i]) => [id, publisher.image.planRows[i]!]),
  );

  // A plan refers either to groups of endpoints or to branches, which are other policies. A row
  // must never switch between the two: a reader could take one for the other (layout/plan.ts O4). A
  // policy with an index is safe, because shared rows are appended and never rewritten.
  const isSameKind = ({ policy, rows: contents }: PolicyPlans): boolean =>
    isRowIndex(firstRowByPolicy.get(policy)!) ||
    contents.lineOf.every((_, region) => {
      const { branches } = outlineAt(contents, region);
      const base = (firstRowByPolicy.get(policy)! + region) * PLAN_ROW_WORDS;
      return hasBranches(publisher.plans.words, base) === (branches !== undefined);
    });
  if (!plans.policies.every(isSameKind)) return false;

  const layout = allocatePlans(publisher, plans, steering, firstRowByPolicy);
  // Only a fault has a `key`.
  if ("key" in layout) return false;

  publisher.layout = layout;
  replaceTallies(publisher.tallies, layout.tally, currentEpoch(publisher.memory.control));
  return true;
}
