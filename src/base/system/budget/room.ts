// SPDX-License-Identifier: Apache-2.0
/**
 * The room is the available memory less a reserve, which keeps the answers going. Any thread may ask for it, before
 * a step whose size an input decides.
 */
import { type Fault } from "../../common/faults.ts";
import { findLedger, type Ledger } from "./ledger.ts";

export const MIB = 1024 * 1024;

/**
 * The reserve is what work may fill until the main thread has stopped it. It is a share of the memory beyond that of
 * a small server, which has next to nothing to spare: 9 MiB of 256, 46 of 512, and 119 of 1,024.
 */
const RESERVE = { beyond: 192 * MIB, share: 1 / 7, min: 8 * MIB, max: 128 * MIB } as const;

/** A step that needs less is not worth a measurement. */
export const SMALL_NEED = MIB;

export function measureReserve(ledger: Ledger): number {
  const { beyond, share, min, max } = RESERVE;
  return Math.max(min, Math.min(max, share * (ledger.readFigure("limit") - beyond)));
}

/** The last measurement of the main thread, less what the process has taken since. */
export function measureAvailable(ledger: Ledger): number {
  const resident = ledger.readFigure("resident");
  return ledger.readFigure("available") - ((measureResident() ?? resident) - resident);
}

/** Null without a free descriptor. */
export function measureResident(): number | null {
  try {
    return process.memoryUsage.rss();
  } catch {
    return null;
  }
}

/** Octets; negative within the reserve, and infinite for a command. */
export function measureRoom(): number {
  const ledger = findLedger();
  return ledger === null ? Infinity : measureAvailable(ledger) - measureReserve(ledger);
}

/** Throws a shortage unless so many more octets fit now. */
export function requireRoom(need: number): void {
  const room = need < SMALL_NEED ? Infinity : measureRoom();
  if (need > room) throw createShortage(need, room);
}

/** The same for a caller that reports and does not throw. Null if they fit. */
export function explainShortage(need: number): string | null {
  const room = need < SMALL_NEED ? Infinity : measureRoom();
  return need > room ? createShortage(need, room).message : null;
}

export const lacksMemory = ({ key }: Fault): boolean => key === "MEMORY_SHORT";

/** Why work is not done. */
export type Refusal =
  /** Octets. The need is an estimate, or what the work had when it was stopped. */
  | { readonly kind: "shortage"; readonly need: number; readonly room: number }
  /** Other work had the memory for as long as this one could wait. */
  | { readonly kind: "busy" }
  | { readonly kind: "set-aside" };

/** The refusal is the cause of a plain error, because a class of errors is lost between threads. */
export function createRefusal(refusal: Refusal, message: string): Error {
  return new Error(message, { cause: { refusal } });
}

/** Null for any other error. */
export function findRefusal(error: unknown): Refusal | null {
  return (error as { cause?: { refusal?: Refusal } } | null)?.cause?.refusal ?? null;
}

export function createShortage(need: number, room: number): Error {
  const limit = Math.round((findLedger()?.readFigure("limit") ?? 0) / MIB);
  const free = Math.max(0, Math.floor(room / MIB));

  // Work that was ended on its way has shown only that the room is too small.
  const message =
    need < Math.max(MIB, 1.05 * room)
      ? `it needs more than the ${free} MiB of memory that are free for it, of the server's ${limit} MiB`
      : `it needs ${Math.ceil(need / MIB)} MiB of memory or more, but only ${free} of the server's ${limit} MiB are free for it`;
  return createRefusal({ kind: "shortage", need, room }, message);
}
