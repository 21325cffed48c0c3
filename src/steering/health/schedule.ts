// SPDX-License-Identifier: Apache-2.0
/**
 * Decides when each target is probed. A round is one probe of a target, with its retries. The
 * schedule is a heap of the next rounds, and each target has a phase, an offset within its
 * interval, from the hash of its key.
 *
 * Why a hashed phase and not "now + interval": a thousand targets that arrive in one message would
 * always be probed at the same moment, and a restart would begin with a burst. The phase spreads
 * them evenly, and is the same before and after a restart. `seed` is different on each server, so
 * that they do not all probe a target at the same moment. Only the first round of a new target is
 * early, because until then its status is unknown. A few new targets are probed together: an endpoint
 * that came up first would take the clients of all those that are still unknown.
 *
 * Invariants
 *   S1  After its first round a target is due at phase + n·interval, whatever happens: the work
 *       per second does not grow when things fail, and a change of the set moves no other target.
 *   S2  One round of a target at a time, at most `inFlightMax` in all. A round whose time comes
 *       while the last one still runs, or that waited for a whole interval, is late: it is skipped
 *       and counted, and the track expires if too many are skipped.
 *
 * A schedule is a mutable record with one owner, the prober.
 */
import { hashLabel, mixHash, NAME_HASH_ROOT } from "../../base/common/hash.ts";
import type { ProbeTarget } from "./types.ts";

interface Slot {
  readonly target: ProbeTarget;
  /** The next round's time. */
  at: number;
  /** No round has been started yet. */
  fresh: boolean;
}

export interface Schedule {
  readonly seed: number;
  readonly inFlightMax: number;
  slots: ReadonlyMap<string, Slot>;
  /** Binary heap by `at`. */
  heap: Slot[];
  /** Keys of the targets that are being probed, including those that were removed meanwhile. */
  readonly running: Set<string>;
  /** Rounds skipped (S2), since the schedule was made. */
  late: number;
}

/** New targets are probed within this time, or within their interval if that is shorter. */
export const FIRST_ROUND_MS = 1000;
/** The first rounds of new targets are this far apart on average, if FIRST_ROUND_MS has room. */
const FIRST_ROUND_GAP_MS = 1;

export function newSchedule(inFlightMax: number, seed = 0): Schedule {
  return { seed, inFlightMax, slots: new Map(), heap: [], running: new Set(), late: 0 };
}

/** Replaces the target set. Targets that stay keep their next time and the round in flight. */
export function setTargets(schedule: Schedule, targets: readonly ProbeTarget[], now: number): void {
  const newCount = targets.filter(({ key }) => !schedule.slots.has(key)).length;
  const spreadMs = Math.min(FIRST_ROUND_MS, newCount * FIRST_ROUND_GAP_MS);

  const slots = new Map<string, Slot>();
  for (const target of targets) {
    const slot = schedule.slots.get(target.key) ?? newSlot(target, schedule.seed, now, spreadMs);
    // `isLimited` (only API users with limited rights have configured the target) is not part of
    // the key. So a target that stays is replaced if that has changed.
    slots.set(target.key, slot.target.isLimited === target.isLimited ? slot : { ...slot, target });
  }
  schedule.slots = slots;
  // A sorted list is a heap.
  schedule.heap = [...slots.values()].sort((a, b) => a.at - b.at);
}

/**
 * Takes at most `max` targets whose round is due at `now`, earliest first. The caller must
 * call `finishRound` for each. Targets beyond the limits stay due.
 */
export function takeDue(schedule: Schedule, now: number, max: number): ProbeTarget[] {
  const taken: ProbeTarget[] = [];
  const { heap, running } = schedule;
  // Each turn moves the earliest slot to its next round. The loop ends when none is due, or there
  // is no room.
  for (;;) {
    const slot = heap[0];
    if (slot === undefined || slot.at > now) return taken;

    const { key, probe } = slot.target;
    // Whole intervals that have passed are skipped, and counted as late (S2).
    const missed = Math.floor((now - slot.at) / probe.intervalMs);
    schedule.late += missed;
    slot.at += missed * probe.intervalMs;

    const isRunning = running.has(key);
    const isFull = taken.length >= max || running.size >= schedule.inFlightMax;
    if (!isRunning && isFull) {
      // The slot stays due. Its time may have grown by the missed rounds, so the heap is restored.
      siftDown(heap);
      return taken;
    }

    if (isRunning) {
      schedule.late += 1;
    } else {
      running.add(key);
      taken.push(slot.target);
    }
    slot.at = slot.fresh ? findSecondRound(slot, schedule.seed) : slot.at + probe.intervalMs;
    slot.fresh = false;
    siftDown(heap);
  }
}

/** The round of the target is over. */
export function finishRound(schedule: Schedule, key: string): void {
  schedule.running.delete(key);
}

/** When the next round is due; null without targets. Already past if rounds wait for room. */
export function nextAt(schedule: Schedule): number | null {
  return schedule.heap[0]?.at ?? null;
}

/** The offset of a target's rounds within its interval, in milliseconds, from the hash of its key. */
export function computePhaseMs(target: ProbeTarget, seed: number): number {
  return Math.floor(hashToFraction(target.key, seed) * target.probe.intervalMs);
}

function newSlot(target: ProbeTarget, seed: number, now: number, spreadMs: number): Slot {
  const delayMs = hashToFraction(target.key, seed) * Math.min(spreadMs, target.probe.intervalMs);
  return { target, at: now + Math.floor(delayMs), fresh: true };
}

/** The first time `phase + n·interval` that is at least half an interval after the first round. */
function findSecondRound(slot: Slot, seed: number): number {
  const { intervalMs } = slot.target.probe;
  const phaseMs = computePhaseMs(slot.target, seed);
  return Math.ceil((slot.at - phaseMs) / intervalMs + 0.5) * intervalMs + phaseMs;
}

function hashToFraction(key: string, seed: number): number {
  const octets = new TextEncoder().encode(key);
  return mixHash(hashLabel(NAME_HASH_ROOT ^ seed, octets, 0, octets.length)) / 2 ** 32;
}

/** Moves the top, whose time has grown, down to its place. */
function siftDown(heap: Slot[]): void {
  const slot = heap[0]!;
  let index = 0;
  for (;;) {
    let child = 2 * index + 1;
    if (child >= heap.length) break;
    if (child + 1 < heap.length && heap[child + 1]!.at < heap[child]!.at) child += 1;
    if (heap[child]!.at >= slot.at) break;
    heap[index] = heap[child]!;
    index = child;
  }
  heap[index] = slot;
}
