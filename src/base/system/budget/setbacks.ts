// SPDX-License-Identifier: Apache-2.0
/**
 * Remembers setbacks: work that did not finish, because memory ran out or because the process or
 * its thread ended. This keeps a failure from repeating, also across restarts.
 *
 * Work that was running at such an end is suspected of causing it, and runs alone the next time, so
 * that innocent work is not blamed twice. After a second end, the work is set aside, that is,
 * refused. A setback is forgotten when the work finishes, when its input changes, when the server
 * gets more memory, or when the operator requests the work again.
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

/**
 * Returns the setback that applies to this work. One of the same subject is forgotten if the input
 * has changed or the memory limit has risen.
 */
export function findSetback(ledger: Ledger, name: WorkName): Setback | null {
  const entry = listEntries(ledger).find(({ setback }) => isSameSubject(setback, name));
  if (entry === undefined) return null;

  const { slot, setback } = entry;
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

/** Forgets the setbacks of one subject, or all, at the operator's request. Returns them. */
export function forgetSetbacks(subject?: string): readonly Setback[] {
  const matching = listSetbacks().filter(
    (setback) => (subject ?? setback.subject) === setback.subject,
  );
  for (const setback of matching) forgetSetback(findLedger()!, setback);
  return matching;
}

const isSameSubject = (a: WorkName, b: WorkName): boolean =>
  a.kind === b.kind && a.subject === b.subject;

function listEntries(ledger: Ledger): { readonly slot: number; readonly setback: Setback }[] {
  return ledger.listSlots(SlotState.SETBACK).flatMap((slot) => {
    const setback = ledger.readEntry<Setback>(slot);
    return setback === null ? [] : [{ slot, setback }];
  });
}
