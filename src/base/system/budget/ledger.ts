// SPDX-License-Identifier: Apache-2.0
/**
 * The memory in which all threads of a server see its work, and the last measurement of available memory.
 *
 * It has slots of a fixed size. The file `work.record` has a copy of those with a name, so the next process knows
 * what was running. That file is never forced to disk and never grows: a killed process leaves it complete, and
 * a full disk does not matter.
 *
 * Invariants
 *   no-lock       A slot is claimed by one atomic exchange, so a thread that is terminated blocks no other.
 *   only-server   Commands have no ledger, and their work is not limited.
 */
import { closeSync, openSync, writeSync } from "node:fs";
import { getEnvironmentData, setEnvironmentData, threadId } from "node:worker_threads";

/** Work contains only work of later stages: a request makes a change, which needs jobs. */
export const STAGES = ["intake", "change", "job"] as const;
export type Stage = (typeof STAGES)[number];

/** What identifies a piece of work, also across a restart. */
export interface WorkName {
  /** With the subject it names the work for an operator, as in `transfer of` and `example.org.` */
  readonly kind: string;
  readonly subject: string;
  /** Changes with the input, as the stamp of a file or a serial does. */
  readonly input: string;
}

/** Work that did not come to its end. */
export interface Setback extends WorkName {
  /** How often in a row the process or its thread ended while it ran. */
  readonly ends: number;
  /** The octets that it needs at least, if it was stopped for a lack of memory. Otherwise 0. */
  readonly need: number;
  /** The limit of memory at that time. Octets. */
  readonly limit: number;
}

/** A slot that is being written is CLAIMED. */
export const SlotState = { FREE: 0, CLAIMED: 1, RUNNING: 2, SETBACK: 3 } as const;

export const SLOT_SIZE = 512;
/** The slots of running work come first. Those of the stage `job` cannot be taken by other stages. */
export const SLOTS = {
  intake: [0, 48],
  change: [48, 64],
  job: [64, 128],
  setback: [128, 192],
} as const;
export const SLOT_COUNT = SLOTS.setback[1];

/** Offsets in a slot, in octets. */
const SLOT = { state: 0, thread: 4, need: 8, availableAtStart: 16, text: 24 } as const;
/** Offsets behind the slots. */
const HEAD = { limit: 0, available: 8, resident: 16, recordPath: 24, incidents: 4200 } as const;
const HEAD_AT = SLOT_COUNT * SLOT_SIZE;
const HEAD_SIZE = 16_384;

const KEY = "azimuth-ledger";

export class Ledger {
  readonly #octets: Buffer;
  readonly #words: Int32Array;
  readonly #numbers: Float64Array;

  constructor(buffer: ArrayBufferLike = new SharedArrayBuffer(HEAD_AT + HEAD_SIZE)) {
    this.#octets = Buffer.from(buffer);
    this.#words = new Int32Array(buffer);
    this.#numbers = new Float64Array(buffer);
  }

  /** Threads that are started from now on find this ledger. */
  share(): void {
    setEnvironmentData(KEY, this.#octets.buffer as SharedArrayBuffer);
    shared = this;
  }

  /** `resident` is the size of the process at that moment. */
  setMeasurement(figures: Readonly<Record<"limit" | "available" | "resident", number>>): void {
    for (const key of ["limit", "available", "resident"] as const)
      this.#numbers[(HEAD_AT + HEAD[key]) / 8] = figures[key];
  }

  readFigure(key: "limit" | "available" | "resident"): number {
    return this.#numbers[(HEAD_AT + HEAD[key]) / 8]!;
  }

  /** Null if all slots of that range are taken. */
  claim(range: keyof typeof SLOTS): number | null {
    const [first, end] = SLOTS[range];
    for (let slot = first as number; slot < end; slot += 1) {
      const at = (slot * SLOT_SIZE + SLOT.state) / 4;
      if (Atomics.compareExchange(this.#words, at, SlotState.FREE, SlotState.CLAIMED) !== 0)
        continue;

      this.#words[(slot * SLOT_SIZE + SLOT.thread) / 4] = threadId;
      this.#writeText(slot * SLOT_SIZE + SLOT.text, "");
      return slot;
    }
    return null;
  }

  readState(slot: number): number {
    return Atomics.load(this.#words, (slot * SLOT_SIZE + SLOT.state) / 4);
  }

  setState(slot: number, state: number): void {
    Atomics.store(this.#words, (slot * SLOT_SIZE + SLOT.state) / 4, state);
  }

  listSlots(state: number): number[] {
    const slots: number[] = [];
    for (let slot = 0; slot < SLOT_COUNT; slot += 1)
      if (this.readState(slot) === state) slots.push(slot);
    return slots;
  }

  readThread(slot: number): number {
    return this.#words[(slot * SLOT_SIZE + SLOT.thread) / 4]!;
  }

  readSize(slot: number, key: "need" | "availableAtStart"): number {
    return this.#numbers[(slot * SLOT_SIZE + SLOT[key]) / 8]!;
  }

  setSize(slot: number, key: "need" | "availableAtStart", octets: number): void {
    this.#numbers[(slot * SLOT_SIZE + SLOT[key]) / 8] = octets;
  }

  /** Null if the slot has no name, or is being written. */
  readEntry<T extends WorkName>(slot: number): T | null {
    return parseOrNull(this.#readText(slot * SLOT_SIZE + SLOT.text));
  }

  /** Gives the slot a name and a state, also in the record. The caller keeps the texts short enough. */
  setEntry(slot: number, state: number, entry: WorkName): void {
    const text = JSON.stringify(entry);
    const fits = Buffer.byteLength(text) <= SLOT_SIZE - SLOT.text - 2;
    this.#writeText(slot * SLOT_SIZE + SLOT.text, fits ? text : "");
    this.setState(slot, state);
    this.#record(slot, this.viewSlots().subarray(slot * SLOT_SIZE, (slot + 1) * SLOT_SIZE));
  }

  free(slot: number): void {
    // The record comes first, because another thread may claim a free slot at once.
    if (this.#readText(slot * SLOT_SIZE + SLOT.text) !== "") this.#record(slot, new Uint8Array(4));
    this.setState(slot, SlotState.FREE);
  }

  /** A view of all slots, in the format of the record. */
  viewSlots(): Uint8Array {
    return this.#octets.subarray(0, HEAD_AT);
  }

  /** Later changes are written to this file too; "" ends that. */
  setRecordPath(path: string): void {
    this.#writeText(HEAD_AT + HEAD.recordPath, path);
  }

  readIncidents<T>(): readonly T[] {
    return parseOrNull(this.#readText(HEAD_AT + HEAD.incidents)) ?? [];
  }

  /** For the main thread alone. */
  setIncidents(incidents: readonly object[]): void {
    this.#writeText(HEAD_AT + HEAD.incidents, JSON.stringify(incidents));
  }

  /** The file is opened for each write: a shared descriptor could be closed and reused meanwhile. */
  #record(slot: number, octets: Uint8Array): void {
    const path = this.#readText(HEAD_AT + HEAD.recordPath);
    if (path === "") return;

    try {
      const descriptor = openSync(path, "r+");
      try {
        writeSync(descriptor, octets, 0, octets.length, slot * SLOT_SIZE);
      } finally {
        closeSync(descriptor);
      }
    } catch {
      // The work goes on without a record. Other reports name a state folder that cannot be written.
    }
  }

  /** A text has its length before it, in two octets. */
  #readText(at: number): string {
    return this.#octets.toString("utf8", at + 2, at + 2 + this.#octets.readUInt16LE(at));
  }

  #writeText(at: number, text: string): void {
    this.#octets.writeUInt16LE(this.#octets.write(text, at + 2), at);
  }
}

let shared: Ledger | null | undefined;

/** The ledger of this process; null if it is no server. */
export function findLedger(): Ledger | null {
  if (shared !== undefined) return shared;

  const buffer = getEnvironmentData(KEY) as SharedArrayBuffer | undefined;
  shared = buffer === undefined ? null : new Ledger(buffer);
  return shared;
}

function parseOrNull<T>(text: string): T | null {
  try {
    return text === "" ? null : JSON.parse(text);
  } catch {
    return null;
  }
}
