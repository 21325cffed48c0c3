// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the names that a note is about. Maps, service types and resources are converted once, and
 * what differs in them differs for each name that uses them. So their notes are held back, and
 * repeated for each of these names.
 */
import { type Draft, type ImportNote, note, type Subject } from "../draft.ts";

export interface HeldNotes {
  /** The same configuration, with notes of its own. */
  readonly draft: Draft;
  /** Does `work` once for each key, and makes its notes each time. */
  once<T>(key: string, work: () => T): T;
  /** Passes on the notes since the last call. Those without an effect approximate the subject. */
  release(subject: Subject): void;
}

export function holdNotes(outer: Draft): HeldNotes {
  const draft: Draft = { ...outer, notes: [], noteKeys: new Set() };
  const done = new Map<string, { value: unknown; notes: readonly ImportNote[] }>();
  return {
    draft,
    once<T>(key: string, work: () => T): T {
      const before = done.get(key);
      for (const one of before?.notes ?? []) note(draft, one, one.text, one.effect);
      if (before !== undefined) return before.value as T;
      const start = draft.notes.length;
      draft.noteKeys.clear();
      const value = work();
      done.set(key, { value, notes: draft.notes.slice(start) });
      return value;
    },
    release(subject) {
      for (const one of draft.notes.splice(0)) {
        note(outer, one, one.text, one.effect ?? { kind: "approximated", ...subject });
      }
      draft.noteKeys.clear();
    },
  };
}

/** For a setting that changes no answer. */
export const HARMLESS = { kind: "none" } as const;
