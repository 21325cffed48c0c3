// SPDX-License-Identifier: Apache-2.0
/**
 * Tracks the targets (listed machines) of one lookup as its source reports them, and protects
 * against a list that suddenly shrinks. Targets that vanish from such a list are *held*: they stay
 * in service until the list recovers, probes find them down, the hold expires, or an operator
 * accepts the list. A target *counts* for the size of the list if it is in service (ready or
 * failing) and usable (see `Guard`). Each report first holds every counted target that it loses;
 * `updateHold` then releases them at once if the list is still large enough.
 *
 * Invariants
 *   W1  A failure removes no target.
 *   W2  A list that falls below `holdBelowRatio` of its recent size removes no target. New targets
 *       are still added, and targets that were removed before stay removed.
 *   W3  A hold keeps at most as many targets as there were before it.
 *   W4  Only targets that give an endpoint are counted. A list that has lost its labels, or
 *       suddenly has only private addresses, is treated as empty.
 *   W5  A target that was announced as leaving is never held, and does not count as shrinkage.
 *   W6  A list of only new targets, one of which is up, is a replacement and ends the hold. A
 *       truncated list still has old ones.
 *   W7  Held targets are marked `isHeld` while the source lists others. If they then fail, they
 *       were scaled down.
 *   W8  After a rollback the stored targets may be an hour old. They are held only if the list is empty.
 */
import { sameValue } from "../../base/common/same-value.ts";
import type { DiscoverySource } from "../resource/types-sources.ts";
import type { Known, LookupState } from "./lookups.ts";
import { isInService, markFailingIfRelapsed } from "./phases.ts";
import type { LookupFacts, Target } from "./types.ts";

/** The changes that a source has seen since its last report. */
export interface SourceReport {
  /** Identifies the lookup. */
  readonly key: string;
  /**
   * True if `put` is the complete list. Otherwise `put` and `removed` are changes to the last list.
   */
  readonly isWhole: boolean;
  readonly put: readonly Target[];
  readonly removed: readonly string[];
  /** Absent if unchanged. */
  readonly facts?: LookupFacts | undefined;
  /** The reason of a failure. Null while the source works. */
  readonly failure: string | null;
}

export interface Watch {
  /**
   * The stored part. In its `hold`, `before` is the size of the list before the drop, `listed` the
   * number of counted targets that the source lists now, and `held` the number of held ones.
   */
  state: LookupState;
  /** The listed targets and the held ones. */
  readonly targets: Map<string, Target>;
  /**
   * Ids of held targets, in the order in which they went missing. The value is the unusable form
   * that the source lists, or null if it does not list the target.
   */
  readonly held: Map<string, Target | null>;
  /**
   * Ids of the targets that do not count: they are not in service, or `guard` finds them unusable.
   */
  readonly useless: Set<string>;
  guard: Guard | null;
  /** Ids that may differ from the store. */
  readonly changed: Set<string>;
  /**
   * Sizes of the list in the last WINDOW_MS, each larger than all later ones. So the first is the
   * maximum.
   */
  peaks: { readonly atMs: number; readonly size: number }[];
  /** The source has reported. Until then everything is from the store. */
  hasReported: boolean;
  /**
   * Set after a rollback: another configuration of the source was served since the targets were
   * stored, and no complete list has arrived yet (W8).
   */
  isOutdated: boolean;
}

/** The source's settings that decide when a hold begins. */
export interface Guard {
  /** `holdBelowRatio`: a hold begins when the list falls below this fraction of its recent size. */
  readonly ratio: number;
  /** Whether the target's address is allowed and its labels are valid. */
  isUsable(target: Target): boolean;
}

export type HoldRules = Pick<DiscoverySource, "holdBelowRatio" | "holdSecs">;

/** Several drops of a list's size within this time count as one drop. */
export const WINDOW_MS = 300_000;

/** Starts from the stored state of the lookup, if there is one. */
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

/**
 * Applies a source's report, and starts, updates or ends the hold. With a null `guard` nothing is
 * held.
 */
export function applySourceReport(
  watch: Watch,
  report: SourceReport,
  guard: Guard | null,
  nowMs: number,
): void {
  const { targets, held, state } = watch;
  if (guard !== watch.guard) changeGuard(watch, guard);

  const peak = takeReferenceSize(watch, report, nowMs);
  const wasHolding = held.size > 0;
  const leavingCount = takeListedTargets(watch, report, nowMs);

  // Targets that announced their end do not count as shrinkage (W5).
  const sizeBeforeReport = peak - leavingCount;
  watch.peaks = watch.peaks.map(({ atMs, size }) => ({ atMs, size: size - leavingCount }));

  takeMissingTargets(watch, report);

  const { failure: reason, facts = state.facts } = report;
  // A failure that continues keeps its `sinceMs`, and gets the new reason.
  const failure = reason === null ? undefined : { sinceMs: nowMs, ...state.failure, reason };
  const isAnswered = state.isAnswered || report.isWhole || targets.size > 0;
  watch.state = { ...state, isAnswered, facts, failure };
  watch.hasReported = true;

  // A complete list updates the hold even if nothing is held here: after a takeover from another
  // server, only the first complete list shows which targets that server held.
  if (report.isWhole || wasHolding || held.size > 0)
    updateHold(watch, sizeBeforeReport, guard?.ratio ?? 0, nowMs);
}

/** Sets the guard, and finds the targets that do not count under it. */
function changeGuard(watch: Watch, guard: Guard | null): void {
  watch.guard = guard;
  watch.useless.clear();
  for (const target of watch.targets.values())
    if (!isCountable(watch, target)) watch.useless.add(target.id);
}

/**
 * Stores the listed targets, but holds those that became unusable. Returns how many are leaving.
 */
function takeListedTargets(watch: Watch, report: SourceReport, nowMs: number): number {
  const { targets, held } = watch;
  let leavingCount = 0;
  for (const reported of report.put) {
    const { id } = reported;
    const old = targets.get(id);
    const target = { ...markFailingIfRelapsed(reported, old), sinceMs: old?.sinceMs ?? nowMs };
    const wasCounted = isCounted(watch, id);
    if (wasCounted && !isInService(target)) leavingCount += 1;
    // A counted target that became unusable keeps its old form in `targets`. Its new form waits in
    // `held`.
    if (wasCounted && isInService(target) && !isCountable(watch, target)) held.set(id, target);
    else storeTarget(watch, id, target);
  }
  return leavingCount;
}

/** Holds the targets that the source no longer lists, or removes them if they did not count. */
function takeMissingTargets(watch: Watch, report: SourceReport): void {
  const listed = report.isWhole ? new Set(report.put.map(({ id }) => id)) : null;
  const missing = listed ? watch.targets.keys().filter((id) => !listed.has(id)) : report.removed;
  for (const id of missing) {
    if (isCounted(watch, id)) watch.held.set(id, null);
    else storeTarget(watch, id, null);
  }
}

/** Whether this form of a target would count if it were stored. */
const isCountable = ({ guard }: Watch, target: Target): boolean =>
  isInService(target) && guard?.isUsable(target) !== false;

/** Whether the stored target with this id counts. A held target does. */
const isCounted = ({ targets, useless }: Watch, id: string): boolean =>
  targets.has(id) && !useless.has(id);

/** The number of counted targets, including the held ones. */
const countUsable = ({ targets, useless }: Watch): number => targets.size - useless.size;

/** Stores a target, or removes it if null. It is no longer held. */
function storeTarget(watch: Watch, id: string, target: Target | null): void {
  const { targets, useless } = watch;
  watch.held.delete(id);
  if (sameValue(targets.get(id) ?? null, target)) return;

  watch.changed.add(id);
  if (target === null) targets.delete(id);
  else targets.set(id, target);
  if (target !== null && !isCountable(watch, target)) useless.add(id);
  else useless.delete(id);
}

/**
 * Ends the hold of these targets: each is removed, or replaced by the form that the source lists.
 */
function releaseHeld(watch: Watch, ids: readonly string[]): void {
  for (const id of ids) storeTarget(watch, id, watch.held.get(id) ?? null);
}

/**
 * Returns the size with which the reported list is compared. During a hold it is the size before
 * the hold, and otherwise the recent peak, which this call updates. After a rollback it is 0, so
 * that nothing is held, unless the report has no target that counts (W8). A complete list clears
 * `isOutdated`.
 */
function takeReferenceSize(watch: Watch, { isWhole, put }: SourceReport, nowMs: number): number {
  if (!watch.isOutdated) return watch.state.hold?.before ?? updatePeak(watch, nowMs);
  watch.isOutdated = !isWhole;
  return put.some((target) => isCountable(watch, target)) ? 0 : countUsable(watch);
}

/** Records the current size, and returns the largest size in the window. */
function updatePeak(watch: Watch, nowMs: number): number {
  const size = countUsable(watch);
  watch.peaks = watch.peaks.filter((peak) => peak.size > size && peak.atMs > nowMs - WINDOW_MS);
  watch.peaks.push({ atMs: nowMs, size });
  return watch.peaks[0]!.size;
}

/**
 * Ends the hold if enough targets are listed (W2). Otherwise starts or updates it, and limits its
 * size (W3).
 */
function updateHold(watch: Watch, sizeBefore: number, ratio: number, nowMs: number): void {
  const { held, state } = watch;
  const listed = countUsable(watch) - held.size;
  if (held.size === 0 || listed >= ratio * sizeBefore) {
    releaseHeld(watch, [...held.keys()]);
    watch.state = { ...state, hold: undefined };
    return;
  }

  // New targets have made the total larger than before the hold. The negative index releases the
  // excess: those that went missing last.
  if (countUsable(watch) > sizeBefore)
    releaseHeld(watch, [...held.keys()].slice(sizeBefore - countUsable(watch)));
  markHeld(watch, listed > 0);
  const hold = { sinceMs: nowMs, ...state.hold, before: sizeBefore, listed, held: held.size };
  watch.state = { ...state, hold };
}

/** Sets or clears `isHeld` on the held targets (W7). */
function markHeld({ held, targets, changed }: Watch, isMarked: boolean): void {
  for (const id of held.keys()) {
    const { isHeld = false, ...target } = targets.get(id)!;
    if (isHeld === isMarked) continue;
    targets.set(id, isMarked ? { ...target, isHeld: true } : target);
    changed.add(id);
  }
}

/** The health of a target according to this server's probes. `down` means down for some time. */
export type Probed = (id: string) => "up" | "down" | "unknown";

/**
 * Removes held targets that are really gone, and returns whether there were any. All are gone if an
 * operator has accepted the list, holding is switched off, or the list is a replacement (W6).
 * Otherwise, once the hold has expired while the source works, all are gone too, with the exception
 * below. Before that, only those that are down.
 *
 * Down targets are removed early only while some target is up, because otherwise the cause may be
 * this server's network. A source that lists nothing at all never removes a target that is up.
 */
export function reviewHold(watch: Watch, rules: HoldRules, probed: Probed, nowMs: number): boolean {
  const { hold, failure } = watch.state;
  if (hold === undefined || watch.held.size === 0) return false;

  const held = [...watch.held.keys()];
  const hasExpired = failure === undefined && nowMs >= hold.sinceMs + rules.holdSecs * 1000;
  let gone: readonly string[] = [];
  if (hold.isAccepted || rules.holdBelowRatio === 0 || isReplaced(watch, hold.sinceMs, probed))
    gone = held;
  else if (hasExpired) gone = held.filter((id) => hold.listed > 0 || probed(id) !== "up");
  else if (watch.targets.keys().some((id) => probed(id) === "up")) {
    gone = held.filter((id) => probed(id) === "down");
  }

  releaseHeld(watch, gone);
  const { size } = watch.held;
  watch.state = { ...watch.state, hold: size === 0 ? undefined : { ...hold, held: size } };
  if (size === 0) watch.peaks = [];
  return gone.length > 0;
}

/**
 * Whether all listed targets are newer than the held ones, and one is up (W6). `heldSinceMs` is the
 * start of the hold.
 */
function isReplaced(watch: Watch, heldSinceMs: number, probed: Probed): boolean {
  const { targets, held } = watch;
  const sinceOf = (id: string): number => targets.get(id)!.sinceMs ?? 0;
  // A target is new if it was first listed after every held one, and less than WINDOW_MS before the
  // hold began or later.
  const oldUntilMs = held
    .keys()
    .reduce((last, id) => Math.max(last, sinceOf(id)), heldSinceMs - WINDOW_MS);

  const listed = [...targets.keys().filter((id) => isCounted(watch, id) && !held.has(id))];
  return listed.every((id) => sinceOf(id) > oldUntilMs) && listed.some((id) => probed(id) === "up");
}
