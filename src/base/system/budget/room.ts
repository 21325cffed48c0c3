// SPDX-License-Identifier: Apache-2.0
/**
 * Measures the room for work, and creates the errors with which work is refused. The room is the
 * available memory minus a reserve that keeps the server answering. Any thread can check it before
 * a step whose size depends on its input.
 */
import { type Fault } from "../../common/faults.ts";
import { findLedger, type Ledger } from "./ledger.ts";

export const MIB = 1024 * 1024;

/**
 * The reserve absorbs what runaway work allocates until the main thread has stopped it. It is a
 * share of the memory beyond 192 MiB, because a small server has next to nothing to spare: 9 MiB of
 * 256, 46 of 512, and 119 of 1,024.
 */
const RESERVE = { beyond: 192 * MIB, share: 1 / 7, min: 8 * MIB, max: 128 * MIB } as const;

/** A step that needs less is not worth a measurement. */
export const SMALL_NEED = MIB;

export function measureReserve(ledger: Ledger): number {
  const { beyond, share, min, max } = RESERVE;
  return Math.max(min, Math.min(max, share * (ledger.readFigure("limit") - beyond)));
}

/** Returns the last measurement of the main thread, minus what the process has grown by since. */
export function measureAvailable(ledger: Ledger): number {
  const resident = ledger.readFigure("resident");
  return ledger.readFigure("available") - ((measureResident() ?? resident) - resident);
}

/** Returns the resident size of the process, or null if no file descriptor is free to read it. */
export function measureResident(): number | null {
  try {
    return process.memoryUsage.rss();
  } catch {
    return null;
  }
}

/**
 * Returns the room in octets. It is negative once the reserve is touched, and infinite for a
 * command, which has no budget.
 */
export function measureRoom(): number {
  const ledger = findLedger();
  return ledger === null ? Infinity : measureAvailable(ledger) - measureReserve(ledger);
}

/** Throws a shortage unless `need` more octets fit. */
export function requireRoom(need: number): void {
  const room = need < SMALL_NEED ? Infinity : measureRoom();
  if (need > room) throw createShortage(need, room);
}

/** Throws a shortage if `need` octets could not fit even under the whole limit, so that waiting is in vain. */
export function requireWithinLimit(need: number, ledger = findLedger()): void {
  if (ledger === null || need <= ledger.readFigure("limit")) return;
  const room = measureRoom();
  if (need > room) throw createShortage(need, room);
}

/** Like `requireRoom`, but returns the message instead of throwing, or null if the octets fit. */
export function explainShortage(need: number): string | null {
  const room = need < SMALL_NEED ? Infinity : measureRoom();
  return need > room ? createShortage(need, room).message : null;
}

export const lacksMemory = ({ key }: Fault): boolean => key === "MEMORY_SHORT";

/** Why work is not done. */
export type Refusal =
  /** In octets. The need is an estimate, or what the work had when it was stopped. */
  | { readonly kind: "shortage"; readonly need: number; readonly room: number }
  /** Other work held the memory for as long as this work could wait. */
  | { readonly kind: "busy" }
  /** The work was running at two failures of the server (setbacks.ts). */
  | { readonly kind: "set-aside" };

/**
 * The refusal is the `cause` of a plain Error, because a subclass would be lost between threads.
 */
export function createRefusal(refusal: Refusal, message: string): Error {
  return new Error(message, { cause: { refusal } });
}

/** Returns the refusal in an error, or null for any other error. */
export function findRefusal(error: unknown): Refusal | null {
  return (error as { cause?: { refusal?: Refusal } } | null)?.cause?.refusal ?? null;
}

export function createShortage(need: number, room: number): Error {
  const limit = Math.round((findLedger()?.readFigure("limit") ?? 0) / MIB);
  const free = Math.max(0, Math.floor(room / MIB));

  // For work that was stopped midway the need is unknown, except that it exceeds the room.
  const message =
    need < Math.max(MIB, 1.05 * room)
      ? `it needs more than the ${free} MiB of memory that are free for it, of the server's ${limit} MiB`
      : `it needs ${Math.ceil(need / MIB)} MiB of memory or more, but only ${free} of the server's ${limit} MiB are free for it`;
  return createRefusal({ kind: "shortage", need, room }, message);
}
