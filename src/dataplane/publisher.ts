// SPDX-License-Identifier: Apache-2.0
/**
 * The only writer of table memory and the root. It publishes the decisions of the control plane to the
 * data plane. It also allocates plan memory (plan-layout.ts), which plan-writer.ts fills.
 *
 * Invariants
 *   U1  A directory that names plan rows is published after the rows are written (plans.ts O2).
 *   U2  A replaced segment is retired at the epoch of its replacement. Its space is reused when
 *       every reader that is awake has left that epoch.
 *   U3  After a refusal nothing has changed: the last good root stays in use.
 *   U4  While a hold is in force, nothing that the root reached when the hold was taken is reused
 *       or written, except words of plans. So code that saves a table is a reader like others.
 *   U5  Every segment and row that is written is noted in `unsaved`.
 */

import type { Fault } from "../base/faults.ts";
import type { Epoch, Ref } from "../base/units.ts";
import { CONTROL_BLOCK_STALE_SINCE_SECS } from "../layout/gen/control.ts";
import type { PlansChange, PolicyPlans } from "../planning/effect.ts";
import { sha256 } from "../system/digest.ts";
import { type ArenaUse, arenaUse, createArena, reclaim } from "../table/arena.ts";
import type { BuiltSteering } from "../table/build/build-steering.ts";
import { sharesRows } from "../table/image.ts";
import { applyChange, retireAll, type TableChange } from "../table/patch.ts";
import {
  createPlans,
  hasBranches,
  PLAN_ROW_WORDS,
  type Plans,
  type RowRun,
  reclaimRows,
  retireRows,
} from "../table/plans.ts";
import { currentEpoch, currentRoot, minObserved, publishRoot } from "../table/publish.ts";
import { isIndex, needsRenewal } from "../table/shared-rows.ts";
import { createImage, liveRows, restoreImage, type TableImage } from "../table/table-image.ts";
import type { Memory } from "./memory.ts";
import {
  allocatePlans,
  firstRows,
  NO_LAYOUT,
  type PlanLayout,
  placePolicies,
  releasePlans,
  runsOf,
} from "./plan-layout.ts";
import { type PlanWriter, putPlans } from "./plan-writer.ts";
import { createUnsaved, noteSegments } from "./saved/unsaved.ts";
import { writeStale } from "./settings.ts";
import { createTallies, reclaimTallies, replaceTallies, type Tallies } from "./tallies.ts";
import {
  changeTallies,
  createZoneTallies,
  reclaimZoneTallies,
  type ZoneTallies,
} from "./zone-tallies.ts";

export interface Publisher extends PlanWriter {
  readonly memory: Memory;
  image: TableImage;
  readonly plans: Plans;
  readonly tallies: Tallies;
  readonly zoneTallies: ZoneTallies;
  /** Rows that a restored directory names, until the first publication replaces them. */
  orphans: readonly RowRun[];
  readonly holds: Set<Hold>;
  /** Rows that were replaced at an epoch, while a hold still needs them. */
  heldRows: readonly { readonly run: RowRun; readonly epoch: Epoch }[];
}

/** Keeps the space of the root that was in force when it was taken (U4). */
export interface Hold {
  readonly epoch: Epoch;
  /** It ends if a publication lacks room. */
  readonly isWeak: boolean;
  /** It keeps only these plans: those of a few later configurations could fill their memory. */
  readonly rows: Pick<Publisher, "layout" | "orphans">;
}

/** A publisher over `memory`; if a root is in force there, it goes on from that table. */
export function createPublisher(memory: Memory): Publisher {
  const root = currentRoot(memory.control);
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
    unsaved: createUnsaved(true),
  };
}

/** The rows and groups that the table in force names, or may name with the next change of plans. */
export function planRuns({ layout, orphans }: Hold["rows"]): readonly RowRun[] {
  return [...runsOf(layout), ...orphans];
}

/** Takes a hold on what the root in force reaches, for a reader that needs several turns (U4). */
export function takeHold(p: Publisher, { isWeak = false } = {}): Hold {
  const hold = {
    epoch: currentEpoch(p.memory.control),
    isWeak,
    rows: { layout: p.layout, orphans: p.orphans },
  };
  p.holds.add(hold);
  return hold;
}

/** Gives a hold back; a second time it does nothing. */
export function releaseHold(p: Publisher, hold: Hold): void {
  p.holds.delete(hold);
}

/** Whether the hold still holds. */
export function isHeld(p: Publisher, hold: Hold): boolean {
  return p.holds.has(hold);
}

/** A change of the table; with `plans` its steering is given, too. */
export interface Publication extends Omit<TableChange, "digest" | "planRows" | "tallies"> {
  readonly plans?: PlansChange;
  /** Has the plans written into these rows, before it returns. Not given: this thread writes `plans`. */
  readonly fill?: (layout: PlanLayout) => void;
}

export interface Published {
  readonly epoch: Epoch;
  readonly root: Ref;
  readonly digest: Uint8Array;
  /** Octets written; 0 if nothing differed. */
  readonly placedOctets: number;
}

/** Publishes, or refuses with faults and changes nothing. */
export function publish(p: Publisher, change: Publication): Published | readonly Fault[] {
  const done = tryPublish(p, change);
  if ("epoch" in done || !done.some(({ key }) => key === "TABLE_FULL")) return done;
  const weak = [...p.holds].filter(({ isWeak }) => isWeak);
  if (weak.length === 0) return done;
  for (const hold of weak) releaseHold(p, hold);
  reclaimAll(p);
  return tryPublish(p, change);
}

function tryPublish(p: Publisher, change: Publication): Published | readonly Fault[] {
  const { plans, steering } = change;
  // Changes may follow each other faster than the ticks that free their rows.
  if (plans !== undefined) reclaimAll(p);
  return publishLayout(p, change, plans === undefined ? null : allocatePlans(p, plans, steering));
}

export function lacksSpareRows({ plans, layout: { shared } }: Publisher): boolean {
  return shared !== null && needsRenewal(plans.words, shared);
}

/** Moves the plans in force to new shared rows. The table keeps its digest and its revision. */
export function renewSharedRows(
  p: Publisher,
  change: { readonly plans: PlansChange } & Pick<Publication, "fill">,
): Published | readonly Fault[] {
  const fresh = placePolicies(p, p.layout, change.plans.policies);
  return publishLayout(p, { ...change, revision: p.image.revision }, fresh);
}

function publishLayout(
  p: Publisher,
  change: Publication,
  fresh: PlanLayout | Fault | null,
): Published | readonly Fault[] {
  if (fresh !== null && "key" in fresh) return [fresh];

  const { control } = p.memory;
  const { plans, fill = (layout) => putPlans(p, layout, plans!), ...table } = change;
  const old = p.layout;
  const planRows = fresh === null ? {} : { planRows: firstRows(fresh) };
  // The header of the saved table says whether it shares rows, and an increment cannot change that.
  if (planRows.planRows && sharesRows(planRows) !== sharesRows(p.image)) p.unsaved.isAll = true;
  const before = p.image.directory?.ref ?? 0;
  const tallies = changeTallies(p.zoneTallies);
  const applied = applyChange(p.image, { ...table, ...planRows, tallies, digest: sha256 });
  if (applied.value === null) {
    tallies.undo();
    if (fresh !== null) releasePlans(p, fresh);
    return applied.faults;
  }
  const { root, digest, placed, retired } = applied.value;
  if (fresh !== null) fill(fresh);
  const epoch = root === before ? currentEpoch(control) : publishRoot(control, root);
  Atomics.store(control, CONTROL_BLOCK_STALE_SINCE_SECS >> 2, 0);
  writeStale(p.memory.settings, 0);
  retireAll(p.image, retired, epoch);
  noteSegments(p.unsaved, placed, retired);
  tallies.keep(epoch);
  if (fresh !== null) {
    const kept = new Set(runsOf(fresh));
    const gone = [...runsOf(old).filter((run) => !kept.has(run)), ...p.orphans];
    p.heldRows = [...p.heldRows, ...gone.map((run) => ({ run, epoch }))];
    retireUnheldRows(p);
    p.orphans = [];
    replaceTallies(p.tallies, fresh.tally, epoch);
  }
  return { epoch, root, digest, placedOctets: placed.reduce((sum, one) => sum + one.size, 0) };
}

function retireUnheldRows(p: Publisher): void {
  if (p.heldRows.length === 0) return;

  const held = new Set(p.holds.values().flatMap(({ rows }) => planRuns(rows)));
  for (const { run, epoch } of p.heldRows)
    if (!held.has(run)) retireRows(p.plans, run.row, run.count, epoch);
  p.heldRows = p.heldRows.filter(({ run }) => held.has(run));
}

/** Gives back what no reader and no hold can still see. */
export function reclaimAll(p: Publisher): void {
  let observed = minObserved(p.memory.control);
  retireUnheldRows(p);
  reclaimRows(p.plans, observed);
  reclaimTallies(p.tallies, observed);
  for (const { epoch } of p.holds) if (epoch < observed) observed = epoch;
  reclaim(p.image.arena, observed);
  reclaimZoneTallies(p.zoneTallies, observed);
}

export function tableUse(p: Publisher): ArenaUse {
  return arenaUse(p.image.arena);
}

/**
 * Lets the rows of the table in force be planned in place. `plans` give their shape, and their groups get new
 * rows. False if they do not fit, or there is no room: the rows then stay as they are.
 */
export function adoptPlans(p: Publisher, plans: PlansChange, steering: BuiltSteering): boolean {
  const rows = new Map([...steering.policyIndex].map(([id, i]) => [id, p.image.planRows[i]!]));
  // layout/plan.ts O4
  const isSameKind = ({ policy, rows: contents }: PolicyPlans): boolean =>
    isIndex(rows.get(policy)!) ||
    contents.every(({ branches }, region) => {
      const base = (rows.get(policy)! + region) * PLAN_ROW_WORDS;
      return hasBranches(p.plans.words, base) === (branches !== undefined);
    });
  if (!plans.policies.every(isSameKind)) return false;
  const layout = allocatePlans(p, plans, steering, rows);
  if ("key" in layout) return false;
  p.layout = layout;
  replaceTallies(p.tallies, layout.tally, currentEpoch(p.memory.control));
  return true;
}
