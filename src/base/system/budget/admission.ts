// SPDX-License-Identifier: Apache-2.0
/**
 * Decides when work may begin: at once if its need fits beside the other work, and otherwise by itself.
 *
 * Example: with 330 MiB of room, four imports of 250 MiB each run one after the other. A change of one record needs
 * next to nothing, and passes them.
 *
 * Invariants
 *   no-deadlock   Work waits only for work of its own or a later stage. Earlier stages may be waiting for it.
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
  SMALL_NEED,
} from "./room.ts";
import { sendSignal } from "./signals.ts";

/** All sizes are octets. */
export interface Demand {
  readonly stage: Stage;
  /** The expected growth of the process. Other work leaves that much alone. */
  readonly need: number;
  /** The work is refused if not even this fits. The default is `need`. */
  readonly needMin?: number;
  /** It begins only when no other large work runs. */
  readonly runsAlone?: boolean;
  /** It passes the work that waits in this thread, and begins without a slot if all are taken. */
  readonly isUrgent?: boolean | undefined;
  /** The default is no limit. */
  readonly waitMsMax?: number;
  readonly signal?: AbortSignal | undefined;
}

/** Work with a smaller need does not wait for other work to end, and holds up none. */
export const LARGE_NEED = 4 * MIB;

/** The estimates of jobs lean low. */
const JOB_MARGIN = 1.5;

const POLL_MS = 50;
/** By then idle threads have ended, and collected memory is back with the system. */
const SETTLE_MS = 2000;

/** The function of each waiter begins its work if it can, and returns whether the wait is over. */
let waiters: (() => boolean)[] = [];
let timer: NodeJS.Timeout | undefined;

/** Resolves with the slot of the work, or with null if it runs without one. Rejects with a refusal. */
export async function admit(ledger: Ledger, demand: Demand): Promise<number | null> {
  const { stage, need, needMin = need } = demand;
  if (needMin > ledger.readFigure("limit") + Math.max(0, measureRoom()))
    throw createShortage(needMin, measureRoom());

  const slot = await awaitTurn(ledger, demand);
  // Small work may use half of the reserve, so a full server can still be changed.
  const measureOwnRoom = () => measureRoom() + (need < LARGE_NEED ? measureReserve(ledger) / 2 : 0);
  // A job that begins beside garbage may reach the limit before its stop has an effect.
  const isLargeJob = stage === "job" && need >= LARGE_NEED && !demand.isUrgent;
  const wanted = isLargeJob ? JOB_MARGIN * need : needMin;
  if (wanted <= measureOwnRoom()) return slot;

  await awaitCollection(() => wanted <= measureOwnRoom());
  if (slot !== null) ledger.setSize(slot, "availableAtStart", measureAvailable(ledger));
  if (needMin <= measureOwnRoom()) return slot;

  const shortage = createShortage(needMin, measureOwnRoom());
  release(ledger, slot);
  throw shortage;
}

export function release(ledger: Ledger, slot: number | null): void {
  if (slot !== null) ledger.free(slot);
  if (waiters.length > 0) setImmediate(serveWaiters);
}

/** The room that is left when the running work of this and later stages has taken what it needs. */
export function measureUnreserved(ledger: Ledger, stage: Stage, own: number | null): number {
  const available = measureAvailable(ledger);
  const others = listOthers(ledger, stage, own);
  const reserved = others.reduce((sum, slot) => sum + ledger.readSize(slot, "need"), 0);

  // What they have taken so far is missing from the available memory already.
  const atStart = others.map((slot) => ledger.readSize(slot, "availableAtStart"));
  const taken = Math.max(available, ...atStart) - available;
  return available - Math.max(0, reserved - taken) - measureReserve(ledger);
}

function listOthers(ledger: Ledger, stage: Stage, own: number | null): number[] {
  const isOther = (slot: number): boolean => slot >= SLOTS[stage][0] && slot !== own;
  return ledger.listSlots(SlotState.RUNNING).filter(isOther);
}

let collectedAt = -Infinity;

/** Has all threads collect their garbage, and waits for the result unless `isEnough` holds earlier. */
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
    // Other threads end their work without a message.
    timer ??= setTimeout(serveWaiters, POLL_MS);
  });
}

/** Only so many are asked in a turn, since each costs a measurement. The others follow in order. */
const SERVED_MAX = 64;

function serveWaiters(): void {
  clearTimeout(timer);
  waiters = waiters.filter((waiter, i) => i >= SERVED_MAX || !waiter());
  timer = waiters.length === 0 ? undefined : setTimeout(serveWaiters, POLL_MS);
}

/** The slot, null for work without one, or undefined if the work has to wait. */
function tryToBegin(ledger: Ledger, demand: Demand): number | null | undefined {
  const { stage, need, runsAlone = false, isUrgent = false } = demand;
  // Hundreds of small changes may be under way. Jobs always take a slot, since their size may be hidden.
  if (need < SMALL_NEED && stage !== "job" && !runsAlone) return null;

  const slot = reserve(ledger, stage, runsAlone ? Math.max(need, LARGE_NEED) : need);
  if (slot === null && !isUrgent) return undefined;
  if (need < LARGE_NEED && !runsAlone) return slot;

  // The reservation comes before the look at the others, so two threads cannot both overlook each other.
  const isLarge = (other: number): boolean => ledger.readSize(other, "need") >= LARGE_NEED;
  const isAlone = !listOthers(ledger, stage, slot).some(isLarge);
  if (isAlone || (!runsAlone && need <= measureUnreserved(ledger, stage, slot))) return slot;

  if (slot !== null) ledger.free(slot);
  return undefined;
}

/** Null if all slots of the stage are taken. */
export function reserve(ledger: Ledger, stage: Stage, need: number): number | null {
  const slot = ledger.claim(stage);
  if (slot === null) return null;

  ledger.setSize(slot, "need", need);
  ledger.setSize(slot, "availableAtStart", measureAvailable(ledger));
  ledger.setState(slot, SlotState.RUNNING);
  return slot;
}
