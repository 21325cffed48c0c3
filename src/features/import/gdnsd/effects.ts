// SPDX-License-Identifier: Apache-2.0
/**
 * Attributes the notes of the gdnsd import to the DNS names that they affect. Maps, service types
 * and resources are converted only once, but a difference in them affects every name that uses
 * them. So their notes are held back, and then repeated for each such name.
 */
import { type Draft, type ImportNote, note, type Subject } from "../draft.ts";

export interface HeldNotes {
  /** The same draft, but with a separate list of notes. */
  readonly draft: Draft;
  /**
   * Runs `work` once for each key. A later call returns the same value, and repeats the notes that
   * it made.
   */
  once<T>(key: string, work: () => T): T;
  /**
   * Moves the held notes to the real draft. A note without an effect marks `subject` as
   * approximated.
   */
  release(subject: Subject): void;
}

export function holdNotes(outer: Draft): HeldNotes {
  const draft: Draft = { ...outer, notes: [], noteKeys: new Set() };
  const results = new Map<string, { value: unknown; notes: readonly ImportNote[] }>();
  return {
    draft,
    once<T>(key: string, work: () => T): T {
      const cached = results.get(key);
      for (const heldNote of cached?.notes ?? [])
        note(draft, heldNote, heldNote.text, heldNote.effect);
      if (cached !== undefined) return cached.value as T;

      const start = draft.notes.length;
      draft.noteKeys.clear();
      const value = work();
      results.set(key, { value, notes: draft.notes.slice(start) });
      return value;
    },
    release(subject) {
      for (const heldNote of draft.notes.splice(0)) {
        note(
          outer,
          heldNote,
          heldNote.text,
          heldNote.effect ?? { kind: "approximated", ...subject },
        );
      }
      draft.noteKeys.clear();
    },
  };
}

/** For a setting that changes no answer. */
export const HARMLESS = { kind: "none" } as const;
