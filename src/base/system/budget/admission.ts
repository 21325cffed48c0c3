// SPDX-License-Identifier: Apache-2.0
/**
 * Decides when a piece of work may begin under the memory budget. It begins at once if its
 * estimated need fits beside the running work. Otherwise it waits until it can run alone. Running
 * work is recorded in a slot of the ledger, which all threads share (ledger.ts). The room is the
 * available memory less a reserve. The stages of work are, in order: transfer, intake (of a
 * request), change and job.
 *
 * For example, with 330 MiB of room, four imports of 250 MiB each run one after the other. A change
 * of one record needs next to nothing, and overtakes them.
 *
 * Invariants
 *   no-deadlock   Work never waits for work that may be waiting for it: no job for a change, a request or a
 *                 transfer, and no change for a request.
 *   slow-peers    Other work waits for a transfer only if it lacks the memory that the transfer has taken.
 *   late-refusal  Nothing is refused while other work holds memory, or before garbage is collected.
 */
import { setTimeout as pause } from "node:timers/promises";
import { type Ledger, SLOTS, SlotState, type Stage } from "./ledger.ts";
import {
  createRefusal,
  createShortage,
  MIB,
  measureAvailable,
  measureReserve,
  measureRoom,
  requireWithinLimit,
  SMALL_NEED,
} from "./room.ts";
import { sendSignal } from "./signals.ts";

/** All sizes are octets. */
export interface Demand {
  readonly stage: Stage;
  /** The expected growth of the process. That much is reserved for this work. */
  readonly need: number;
  /** The work is refused if not even this fits. The default is `need`. */
  readonly needMin?: number;
  /** It begins only when no other large work runs. */
  readonly runsAlone?: boolean;
  /**
   * It overtakes the work that waits in this thread, and begins without a slot if all are taken.
   */
  readonly isUrgent?: boolean | undefined;
  /** The default is no limit. */
  readonly waitMsMax?: number;
  readonly signal?: AbortSignal | undefined;
}

/** Work with a smaller need neither waits for other work nor delays it. */
export const LARGE_NEED = 4 * MIB;

/**
 * The estimates of jobs tend to be low, so garbage is collected first unless this multiple fits.
 */
const JOB_MARGIN = 1.5;

const POLL_MS = 50;
/**
 * The wait after a collection. By then idle threads have ended, and the system has the freed memory
 * back.
 */
const SETTLE_MS = 2000;

/**
 * The work that waits in this thread. Each function begins its work if it can, and returns whether
 * the wait is over.
 */
let waiters: (() => boolean)[] = [];
let timer: NodeJS.Timeout | undefined;

/** Resolves with the slot of the work, or with null if it runs without one. Rejects with a refusal. */
export async function admit(ledger: Ledger, demand: Demand): Promise<number | null> {
  const { stage, need, needMin = need } = demand;
  requireWithinLimit(needMin, ledger);

  // A transfer may last long, so it is not waited for if garbage is the cause.
  const isFreeOfTransfers = (): boolean => !needsMemoryOfTransfers(ledger, demand);
  if (!isFreeOfTransfers()) await awaitCollection(isFreeOfTransfers);

  const slot = await awaitTurn(ledger, demand);
  // Small work may use half of the reserve, so a full server can still be changed.
  const measureOwnRoom = () =>
    measureRoomFor(ledger, demand) + (need < LARGE_NEED ? measureReserve(ledger) / 2 : 0);
  // A job that begins before garbage is collected may reach the limit before it can be stopped.
  const isLargeJob = stage === "job" && need >= LARGE_NEED && !demand.isUrgent;
  const wanted = isLargeJob ? JOB_MARGIN * need : needMin;
  if (wanted <= measureOwnRoom()) return slot;

  // Too little room: after a collection of garbage, the work begins if at least `needMin` fits.
  await awaitCollection(() => wanted <= measureOwnRoom());
  if (slot !== null) ledger.setSize(slot, "availableAtStart", measureAvailable(ledger));
  if (needMin <= measureOwnRoom()) return slot;

  const shortage = createShortage(needMin, measureOwnRoom());
  release(ledger, slot);
  throw shortage;
}

/**
 * Returns the room for work that begins. Thousands of transfers may begin in a second, with no need
 * yet. The last measurement of the main thread is enough for them.
 */
export function measureRoomFor(ledger: Ledger, { stage, need }: Demand): number {
  if (stage !== "transfer" || need > 0) return measureRoom();
  return ledger.readFigure("available") - measureReserve(ledger);
}

export function release(ledger: Ledger, slot: number | null): void {
  if (slot !== null) ledger.free(slot);
  if (waiters.length > 0) setImmediate(serveWaiters);
}

/**
 * Returns the room that is left once the work of `listOthers` has taken all that it needs.
 */
export function measureUnreserved(ledger: Ledger, stage: Stage, ownSlot: number | null): number {
  const available = measureAvailable(ledger);
  const others = listOthers(ledger, stage, ownSlot);
  const reserved = others.reduce((sum, slot) => sum + ledger.readSize(slot, "need"), 0);

  // The memory that they have taken so far is already missing from the available memory.
  const atStart = others.map((slot) => ledger.readSize(slot, "availableAtStart"));
  const taken = Math.max(available, ...atStart) - available;
  return available - Math.max(0, reserved - taken) - measureReserve(ledger);
}

/**
 * Lists the other running work of this and later stages. The ranges of slots are in the order of
 * the stages. A transfer ignores requests, whose need is only a bound: it would have to begin again
 * for each large body.
 */
function listOthers(ledger: Ledger, stage: Stage, ownSlot: number | null): number[] {
  const isOther = (slot: number): boolean => slot >= SLOTS[stage][0] && slot !== ownSlot;
  const isIgnored = (slot: number): boolean => stage === "transfer" && isOfStage(slot, "intake");
  return ledger.listSlots(SlotState.RUNNING).filter((slot) => isOther(slot) && !isIgnored(slot));
}

const isOfStage = (slot: number, stage: Stage): boolean =>
  slot >= SLOTS[stage][0] && slot < SLOTS[stage][1];

/** Whether a request or a change does not fit now, but may once the running transfers have ended. */
function needsMemoryOfTransfers(ledger: Ledger, { stage, need, needMin = need }: Demand): boolean {
  if (need < LARGE_NEED || (stage !== "intake" && stage !== "change")) return false;

  const transfers = ledger.listSlots(SlotState.RUNNING).filter((s) => isOfStage(s, "transfer"));
  const held = transfers.reduce((sum, slot) => sum + ledger.readSize(slot, "need"), 0);
  const room = measureRoom();
  return needMin > room && needMin <= room + held;
}

let collectedAt = -Infinity;

/**
 * Makes all threads collect their garbage. Waits SETTLE_MS for the result, or until `isEnough` is
 * true.
 */
export async function awaitCollection(isEnough: () => boolean = () => false): Promise<void> {
  // Thousands of zones may lack memory at once, and share a collection.
  if (performance.now() > collectedAt + SETTLE_MS) {
    collectedAt = performance.now();
    sendSignal("collect");
  }

  const end = collectedAt + SETTLE_MS;
  while (!isEnough() && performance.now() < end) await pause(POLL_MS);
}

function awaitTurn(ledger: Ledger, demand: Demand): Promise<number | null> {
  const { waitMsMax = Infinity, signal, isUrgent } = demand;
  const deadline = performance.now() + waitMsMax;

  return new Promise((resolve, reject) => {
    const waiter = (): boolean => {
      const slot = signal?.aborted ? undefined : tryToBegin(ledger, demand);
      if (slot !== undefined) resolve(slot);
      else if (signal?.aborted) reject(signal.reason);
      else if (performance.now() > deadline)
        reject(createRefusal({ kind: "busy" }, "other work is using the memory that it needs"));
      else return false;
      return true;
    };
    if (waiter()) return;

    if (isUrgent) waiters.unshift(waiter);
    else waiters.push(waiter);
    // The waiters are polled, because other threads end their work without a message.
    timer ??= setTimeout(serveWaiters, POLL_MS);
  });
}

/**
 * Only this many waiters are tried at a time, because each costs a measurement. The others follow
 * in order.
 */
const SERVED_MAX = 64;

function serveWaiters(): void {
  clearTimeout(timer);
  waiters = waiters.filter((waiter, i) => i >= SERVED_MAX || !waiter());
  timer = waiters.length === 0 ? undefined : setTimeout(serveWaiters, POLL_MS);
}

/** Returns the slot, null if the work begins without one, or undefined if it has to wait. */
function tryToBegin(ledger: Ledger, demand: Demand): number | null | undefined {
  const { stage, need, runsAlone = false, isUrgent = false } = demand;
  // Hundreds of small changes may be under way. Jobs always take a slot, since their size may be hidden.
  if (need < SMALL_NEED && stage !== "job" && !runsAlone) return null;
  if (needsMemoryOfTransfers(ledger, demand)) return undefined;

  const slot = reserve(ledger, stage, runsAlone ? Math.max(need, LARGE_NEED) : need);
  if (slot === null && !isUrgent) return undefined;
  // Work that is not large begins without regard to others.
  if (need < LARGE_NEED && !runsAlone) return slot;

  // The slot is reserved before the others are examined, so that two threads cannot both overlook
  // each other.
  const isLarge = (other: number): boolean => ledger.readSize(other, "need") >= LARGE_NEED;
  const isAlone = !listOthers(ledger, stage, slot).some(isLarge);
  // Large work begins if no other large work runs, or if it may share and fits beside the others.
  if (isAlone || (!runsAlone && need <= measureUnreserved(ledger, stage, slot))) return slot;

  if (slot !== null) ledger.free(slot);
  return undefined;
}

/** Claims a slot for running work. Returns null if all slots of the stage are taken. */
export function reserve(ledger: Ledger, stage: Stage, need: number): number | null {
  const slot = ledger.claim(stage);
  if (slot === null) return null;

  ledger.setSize(slot, "need", need);
  ledger.setSize(slot, "availableAtStart", measureAvailable(ledger));
  ledger.setState(slot, SlotState.RUNNING);
  return slot;
}
