// SPDX-License-Identifier: Apache-2.0
/**
 * The ledger of the memory budget: shared memory in which all threads of a server record their
 * running work and its need. It also holds the last measurement of available memory, and the
 * setbacks (work that has failed before).
 *
 * Each piece of work has a slot of fixed size. Slots with a name are copied to the file
 * `work.record`, so that the next process knows what was running. That file is never synced and
 * never grows, so a killed process leaves it complete, and a full disk does not matter.
 *
 * Invariants
 *   no-lock       A slot is claimed by one atomic exchange, so a thread that is terminated blocks no other.
 *   only-server   Commands have no ledger, and their work is not limited.
 */
import { closeSync, openSync, writeSync } from "node:fs";
import { getEnvironmentData, setEnvironmentData, threadId } from "node:worker_threads";

/**
 * Work may start only work of a later stage: a request (`intake`) makes a change, which needs jobs.
 * A `transfer` needs jobs too, but a peer sets its pace, so it may last an hour.
 */
export const STAGES = ["transfer", "intake", "change", "job"] as const;
export type Stage = (typeof STAGES)[number];

/** What identifies a piece of work, also across a restart. */
export interface WorkName {
  /** With the subject it names the work for an operator, as in `transfer of` and `example.org.` */
  readonly kind: string;
  readonly subject: string;
  /** Changes with the input, as the stamp of a file or a serial does. */
  readonly input: string;
}

/** Work that did not finish. */
export interface Setback extends WorkName {
  /** How many times in a row the process or its thread ended while this work ran. */
  readonly ends: number;
  /** The octets that it needs at least, if it was stopped for a lack of memory. Otherwise 0. */
  readonly need: number;
  /** The memory limit at that time, in octets. */
  readonly limit: number;
}

/** A slot that is being written is CLAIMED. */
export const SlotState = { FREE: 0, CLAIMED: 1, RUNNING: 2, SETBACK: 3 } as const;

export const SLOT_SIZE = 512;
/**
 * The ranges of slots, as [first, end). Those of running work come first. Each stage has its own,
 * so that others cannot take the slots of jobs.
 */
export const SLOTS = {
  transfer: [0, 24],
  intake: [24, 48],
  change: [48, 64],
  job: [64, 128],
  setback: [128, 192],
} as const;
export const SLOT_COUNT = SLOTS.setback[1];

/**
 * Offsets in a slot, in octets. `need` is the memory that is reserved for the work,
 * `availableAtStart` the available memory when it began, and `text` its name as JSON. An offset is
 * divided by 4 to index `#words`, and by 8 to index `#numbers`.
 */
const SLOT = { state: 0, thread: 4, need: 8, availableAtStart: 16, text: 24 } as const;
/** The offsets of the global fields, which follow the slots at HEAD_AT. */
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
      const stateIndex = (slot * SLOT_SIZE + SLOT.state) / 4;
      // The exchange returns the former state, and 0 is FREE.
      if (Atomics.compareExchange(this.#words, stateIndex, SlotState.FREE, SlotState.CLAIMED) !== 0)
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

  /**
   * Sets the name and state of a slot, and copies it to `work.record`. A name that does not fit is
   * dropped, so the caller must keep it short.
   */
  setEntry(slot: number, state: number, entry: WorkName): void {
    const text = JSON.stringify(entry);
    // Two octets hold the length of the text.
    const fits = Buffer.byteLength(text) <= SLOT_SIZE - SLOT.text - 2;
    this.#writeText(slot * SLOT_SIZE + SLOT.text, fits ? text : "");
    this.setState(slot, state);
    this.#writeToRecordFile(
      slot,
      this.viewSlots().subarray(slot * SLOT_SIZE, (slot + 1) * SLOT_SIZE),
    );
  }

  free(slot: number): void {
    // The file is cleared first, because another thread may claim a free slot at once. Four zero
    // octets set the state there to FREE.
    if (this.#readText(slot * SLOT_SIZE + SLOT.text) !== "")
      this.#writeToRecordFile(slot, new Uint8Array(4));
    this.setState(slot, SlotState.FREE);
  }

  /** A view of all slots, in the format of the record. */
  viewSlots(): Uint8Array {
    return this.#octets.subarray(0, HEAD_AT);
  }

  /** Later changes are also written to this file. "" turns that off. */
  setRecordPath(path: string): void {
    this.#writeText(HEAD_AT + HEAD.recordPath, path);
  }

  readIncidents<T>(): readonly T[] {
    return parseOrNull(this.#readText(HEAD_AT + HEAD.incidents)) ?? [];
  }

  /** Only the main thread may call this. */
  setIncidents(incidents: readonly object[]): void {
    this.#writeText(HEAD_AT + HEAD.incidents, JSON.stringify(incidents));
  }

  /** The file is opened for each write: a shared descriptor could be closed and reused meanwhile. */
  #writeToRecordFile(slot: number, octets: Uint8Array): void {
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
      // The work continues without a record. Other code reports a state folder that cannot be
      // written.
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

/** Undefined until the first lookup, and null in a process without a ledger. */
let shared: Ledger | null | undefined;

/** Returns the ledger of this process, or null if the process is not a server. */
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
