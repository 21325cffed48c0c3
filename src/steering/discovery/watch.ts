// SPDX-License-Identifier: Apache-2.0
/**
 * One lookup that this server makes: what its source reports, and which of that is believed.
 *
 * Invariants
 *   W1  A failure removes no target.
 *   W2  A list that falls below a part of its recent size removes no target. New targets count
 *       meanwhile, and targets that were removed before stay removed.
 *   W3  A hold keeps at most as many targets as there were before it.
 *   W4  Only targets that give an endpoint count. A list that has lost its labels, or has private
 *       addresses all at once, is as good as empty.
 *   W5  A target that was announced as leaving is never held, and the list has not shrunk by it.
 *   W6  A list of new targets that work is a replacement, and ends the hold. A truncated one has old ones.
 *   W7  Held targets are marked while the source lists others. If they fail then, they were scaled down.
 *   W8  After a rollback the stored targets may be an hour old. They are held only if the list is empty.
 */
import { sameValue } from "../../base/common/same-value.ts";
import type { DiscoverySource } from "../resource/types-sources.ts";
import type { Known, LookupState } from "./lookups.ts";
import { isInService, withHistory } from "./phases.ts";
import type { LookupFacts, Target } from "./types.ts";

/** What a source has said since its last report. */
export interface SourceReport {
  readonly key: string;
  /** `put` has all targets. */
  readonly isWhole: boolean;
  readonly put: readonly Target[];
  readonly removed: readonly string[];
  /** Not given: as before. */
  readonly facts?: LookupFacts | undefined;
  /** Null while it works. */
  readonly failure: string | null;
}

export interface Watch {
  state: LookupState;
  /** Those that are listed, and those that are held. */
  readonly targets: Map<string, Target>;
  /** In the order in which they went missing: what the source says of each; null: nothing. */
  readonly held: Map<string, Target | null>;
  /** Ids of the targets that are not in service, or give no endpoint by `guard`. */
  readonly useless: Set<string>;
  guard: Guard | null;
  /** Ids that may differ from the store. */
  readonly changed: Set<string>;
  /** Sizes of the list in the window, each larger than all later ones. */
  peaks: { readonly atMs: number; readonly size: number }[];
  /** The source has reported. Until then everything is from the store. */
  hasReported: boolean;
  /** Another form of the source has been served since the targets were stored, and no list has come yet. */
  isOutdated: boolean;
}

export interface Guard {
  /** `holdBelowRatio`. */
  readonly ratio: number;
  /** Its address is allowed, and its labels are right. */
  isUsable(target: Target): boolean;
}

export type HoldRules = Pick<DiscoverySource, "holdBelowRatio" | "holdSecs">;

/** Steps within this time count as one. Milliseconds. */
export const WINDOW_MS = 300_000;

/** Goes on from what is known. */
export function createWatch(known: Known | null): Watch {
  return {
    state: known?.state ?? { isAnswered: false, facts: {} },
    targets: new Map(known?.targets),
    held: new Map(),
    useless: new Set(),
    guard: null,
    changed: new Set(known?.targets.keys()),
    peaks: [],
    hasReported: false,
    isOutdated: false,
  };
}

/** `guard`: null if every list is believed. */
export function takeReport(
  watch: Watch,
  report: SourceReport,
  guard: Guard | null,
  nowMs: number,
): void {
  const { targets, held, state } = watch;
  if (guard !== watch.guard) {
    watch.guard = guard;
    watch.useless.clear();
    for (const one of targets.values()) if (!counts(watch, one)) watch.useless.add(one.id);
  }
  const peak = sizeBefore(watch, report, nowMs);
  let announced = 0;
  const wasHolding = held.size > 0;
  for (const given of report.put) {
    const { id } = given;
    const old = targets.get(id);
    const target = { ...withHistory(given, old), sinceMs: old?.sinceMs ?? nowMs };
    const wasUsed = isUsed(watch, id);
    if (wasUsed && !isInService(target)) announced += 1;
    if (wasUsed && isInService(target) && !counts(watch, target)) held.set(id, target);
    else put(watch, id, target);
  }
  const before = peak - announced;
  watch.peaks = watch.peaks.map(({ atMs, size }) => ({ atMs, size: size - announced }));
  const listed = report.isWhole ? new Set(report.put.map(({ id }) => id)) : null;
  for (const id of listed ? targets.keys().filter((one) => !listed.has(one)) : report.removed) {
    if (isUsed(watch, id)) held.set(id, null);
    else put(watch, id, null);
  }
  const { failure: reason, facts = state.facts } = report;
  const failure = reason === null ? undefined : { sinceMs: nowMs, ...state.failure, reason };
  const isAnswered = state.isAnswered || report.isWhole || targets.size > 0;
  watch.state = { ...state, isAnswered, facts, failure };
  watch.hasReported = true;
  // Which targets an earlier server has held is known only with the first whole list.
  if (report.isWhole || wasHolding || held.size > 0) judge(watch, before, guard?.ratio ?? 0, nowMs);
}

const counts = ({ guard }: Watch, target: Target): boolean =>
  isInService(target) && guard?.isUsable(target) !== false;

const isUsed = ({ targets, useless }: Watch, id: string): boolean =>
  targets.has(id) && !useless.has(id);

const sizeOf = ({ targets, useless }: Watch): number => targets.size - useless.size;

/** Null removes the target. */
function put(watch: Watch, id: string, target: Target | null): void {
  const { targets, useless } = watch;
  watch.held.delete(id);
  if (sameValue(targets.get(id) ?? null, target)) return;
  watch.changed.add(id);
  if (target === null) targets.delete(id);
  else targets.set(id, target);
  if (target !== null && !counts(watch, target)) useless.add(id);
  else useless.delete(id);
}

/** These held targets become what the source says of them. */
function release(watch: Watch, ids: readonly string[]): void {
  for (const id of ids) put(watch, id, watch.held.get(id) ?? null);
}

/** What the list of this report is compared with. */
function sizeBefore(watch: Watch, { isWhole, put }: SourceReport, nowMs: number): number {
  if (!watch.isOutdated) return watch.state.hold?.before ?? peakOf(watch, nowMs);
  watch.isOutdated = !isWhole;
  return put.some((one) => counts(watch, one)) ? 0 : sizeOf(watch);
}

function peakOf(watch: Watch, nowMs: number): number {
  const size = sizeOf(watch);
  watch.peaks = watch.peaks.filter((one) => one.size > size && one.atMs > nowMs - WINDOW_MS);
  watch.peaks.push({ atMs: nowMs, size });
  return watch.peaks[0]!.size;
}

function judge(watch: Watch, before: number, ratio: number, nowMs: number): void {
  const { held, state } = watch;
  const listed = sizeOf(watch) - held.size;
  if (held.size === 0 || listed >= ratio * before) {
    release(watch, [...held.keys()]);
    watch.state = { ...state, hold: undefined };
    return;
  }
  if (sizeOf(watch) > before) release(watch, [...held.keys()].slice(before - sizeOf(watch)));
  markHeld(watch, listed > 0);
  const hold = { sinceMs: nowMs, ...state.hold, before, listed, held: held.size };
  watch.state = { ...state, hold };
}

/** W7. */
function markHeld({ held, targets, changed }: Watch, isMarked: boolean): void {
  for (const id of held.keys()) {
    const { isHeld = false, ...target } = targets.get(id)!;
    if (isHeld === isMarked) continue;
    targets.set(id, isMarked ? { ...target, isHeld: true } : target);
    changed.add(id);
  }
}

/** What the probes of this server find of a target; `down`: for some time. */
export type Probed = (id: string) => "up" | "down" | "unknown";

/**
 * Removes held targets that are really gone; false if there are none.
 *
 * If probes find all targets down, the cause may be the network of this server. And a source that
 * lists nothing at all never removes a target that works.
 */
export function reviewHold(watch: Watch, rules: HoldRules, probed: Probed, nowMs: number): boolean {
  const { hold, failure } = watch.state;
  if (hold === undefined || watch.held.size === 0) return false;
  const held = [...watch.held.keys()];
  const isOver = failure === undefined && nowMs >= hold.sinceMs + rules.holdSecs * 1000;
  let gone: readonly string[] = [];
  if (hold.isAccepted || rules.holdBelowRatio === 0 || isReplaced(watch, hold.sinceMs, probed))
    gone = held;
  else if (isOver) gone = held.filter((id) => hold.listed > 0 || probed(id) !== "up");
  else if (watch.targets.keys().some((id) => probed(id) === "up")) {
    gone = held.filter((id) => probed(id) === "down");
  }
  release(watch, gone);
  const { size } = watch.held;
  watch.state = { ...watch.state, hold: size === 0 ? undefined : { ...hold, held: size } };
  if (size === 0) watch.peaks = [];
  return gone.length > 0;
}

/** W6. `heldSinceMs`: when the hold began. */
function isReplaced(watch: Watch, heldSinceMs: number, probed: Probed): boolean {
  const { targets, held } = watch;
  const sinceOf = (id: string): number => targets.get(id)!.sinceMs ?? 0;
  const oldUntilMs = held
    .keys()
    .reduce((last, id) => Math.max(last, sinceOf(id)), heldSinceMs - WINDOW_MS);
  const listed = [...targets.keys().filter((id) => isUsed(watch, id) && !held.has(id))];
  return listed.every((id) => sinceOf(id) > oldUntilMs) && listed.some((id) => probed(id) === "up");
}
