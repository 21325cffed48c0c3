// SPDX-License-Identifier: Apache-2.0
/**
 * Reads and writes the file `work.record` in the state folder. It shows a starting server whether
 * the previous process stopped cleanly, and which work was running if not. The file has the slots
 * of the ledger, followed by one octet that is set while a server runs.
 */
import { closeSync, constants, openSync, readFileSync, writeSync } from "node:fs";
import { join } from "node:path";
import { Ledger, type Setback, SLOT_COUNT, SLOT_SIZE, SlotState, type WorkName } from "./ledger.ts";
import { countEnd, describeWork, saveSetback } from "./setbacks.ts";

export const RECORD_NAME = "work.record";
const RUNNING_MARK_AT = SLOT_COUNT * SLOT_SIZE;

/** Something that has interrupted the server. Only the last of each kind is kept. */
export interface Incident {
  /** `memory-low`: the main thread has stopped work, or restarted threads. */
  readonly kind: "unclean-end" | "memory-low";
  /** When it was noticed. Milliseconds of UNIX time. */
  readonly atMs: number;
  /** The work that was running, in words. */
  readonly running: readonly string[];
}

/** The most pieces of work that an incident lists. */
const NAMED_MAX = 10;

export function noteIncident(ledger: Ledger, kind: Incident["kind"], work: readonly WorkName[]) {
  const running = work.slice(0, NAMED_MAX).map(describeWork);
  const incident: Incident = { kind, atMs: Date.now(), running };
  const others = ledger.readIncidents<Incident>().filter((other) => other.kind !== kind);
  ledger.setIncidents([...others, incident]);
  return incident;
}

export function listRunning(ledger: Ledger): readonly WorkName[] {
  return ledger.listSlots(SlotState.RUNNING).flatMap((slot) => ledger.readEntry(slot) ?? []);
}

/** Takes over the setbacks of the last process. Returns the incident if that process did not stop cleanly. */
export function readRecord(ledger: Ledger, stateFolder: string): Incident | null {
  const octets = readOrNull(join(stateFolder, RECORD_NAME));
  if (octets?.length !== RUNNING_MARK_AT + 1) return null;

  const previousLedger = new Ledger();
  previousLedger.viewSlots().set(octets.subarray(0, RUNNING_MARK_AT));
  for (const slot of previousLedger.listSlots(SlotState.SETBACK)) {
    const setback = previousLedger.readEntry<Setback>(slot);
    // A new process may have more room, so setbacks from a shortage of memory are not taken over.
    if (setback !== null && setback.ends > 0) saveSetback(ledger, setback);
  }
  if (octets[RUNNING_MARK_AT] === 0) return null;

  const running = listRunning(previousLedger);
  for (const name of running) countEnd(ledger, name);
  return noteIncident(ledger, "unclean-end", running);
}

/**
 * Writes the whole file. With `isRunning`, later changes of the ledger are copied to it; without,
 * it marks a clean stop. Throws if it cannot be written.
 */
export function writeRecord(ledger: Ledger, stateFolder: string, isRunning: boolean): void {
  const path = join(stateFolder, RECORD_NAME);
  ledger.setRecordPath(isRunning ? path : "");

  // It is overwritten in place, which needs no space on a full disk.
  const descriptor = openSync(path, constants.O_WRONLY | constants.O_CREAT, 0o600);
  try {
    writeSync(descriptor, Buffer.concat([ledger.viewSlots(), Uint8Array.of(Number(isRunning))]));
  } finally {
    closeSync(descriptor);
  }
}

function readOrNull(path: string): Buffer | null {
  try {
    return readFileSync(path);
  } catch {
    return null;
  }
}
