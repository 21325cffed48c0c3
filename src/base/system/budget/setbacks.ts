// SPDX-License-Identifier: Apache-2.0
/**
 * Remembers the work that did not come to its end, so that a failure does not repeat.
 *
 * Work that was running when the process or its thread ended is a suspect, and runs by itself next time. That keeps
 * innocent work from a second end, after which work is set aside. A setback is forgotten when the work ends by
 * itself, when its input changes, when the server gets more memory, or when the operator asks again.
 */
import {
  findLedger,
  type Ledger,
  type Setback,
  SLOTS,
  SlotState,
  type WorkName,
} from "./ledger.ts";

export const SET_ASIDE_ENDS = 2;

export const describeWork = ({ kind, subject }: WorkName): string => `${kind} ${subject}`.trim();

export function listSetbacks(): readonly Setback[] {
  const ledger = findLedger();
  return ledger === null ? [] : listEntries(ledger).map(({ setback }) => setback);
}

/** The setback that applies to this work. One of the same subject that applies no longer is forgotten. */
export function findSetback(ledger: Ledger, name: WorkName): Setback | null {
  const found = listEntries(ledger).find(({ setback }) => isSameSubject(setback, name));
  if (found === undefined) return null;

  const { slot, setback } = found;
  if (setback.input === name.input && ledger.readFigure("limit") <= setback.limit) return setback;
  ledger.free(slot);
  return null;
}

/** Replaces the setback of the same work. If all slots are taken, it replaces the least serious one. */
export function saveSetback(ledger: Ledger, setback: Setback): void {
  forgetSetback(ledger, setback);

  const findLeastSerious = () =>
    listEntries(ledger).toSorted((a, b) => a.setback.ends - b.setback.ends)[0]?.slot;
  const slot = ledger.claim("setback") ?? findLeastSerious() ?? SLOTS.setback[0];
  ledger.setEntry(slot, SlotState.SETBACK, setback);
}

/** Notes that the work was running at an end of the process or of its thread. */
export function countEnd(ledger: Ledger, name: WorkName): void {
  const ends = 1 + (findSetback(ledger, name)?.ends ?? 0);
  saveSetback(ledger, { ...name, ends, need: 0, limit: ledger.readFigure("limit") });
}

export function forgetSetback(ledger: Ledger, name: WorkName): void {
  for (const { slot, setback } of listEntries(ledger))
    if (isSameSubject(setback, name)) ledger.free(slot);
}

/** The operator asks again, for one subject or for all. Returns what is forgotten. */
export function forgetSetbacks(subject?: string): readonly Setback[] {
  const asked = listSetbacks().filter(
    (setback) => (subject ?? setback.subject) === setback.subject,
  );
  for (const setback of asked) forgetSetback(findLedger()!, setback);
  return asked;
}

const isSameSubject = (a: WorkName, b: WorkName): boolean =>
  a.kind === b.kind && a.subject === b.subject;

function listEntries(ledger: Ledger): { readonly slot: number; readonly setback: Setback }[] {
  return ledger.listSlots(SlotState.SETBACK).flatMap((slot) => {
    const setback = ledger.readEntry<Setback>(slot);
    return setback === null ? [] : [{ slot, setback }];
  });
}
