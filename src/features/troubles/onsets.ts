// SPDX-License-Identifier: Apache-2.0
/**
 * Notes when each symptom began.
 *
 * Invariants
 *   O1  A symptom that a look does not find has ended. If it returns, it has a new onset.
 *   O2  What is found while the server is still learning its state may be older. It gets the onset
 *       that the last run has saved, or else one that is marked as not known.
 */
import type { Symptom, Symptoms } from "../../state/documents/symptom.ts";
import { type TroubleKind, troubleKinds } from "../../state/documents/trouble-kinds.ts";

/** Queries per second by country. */
export type Rates = Readonly<Record<string, number>>;

export interface Onset {
  /** UNIX time in milliseconds. */
  readonly sinceMs: number;
  readonly isKnown: boolean;
  /** Of a POP: its traffic before it failed. */
  readonly before?: Rates | undefined;
}

export interface Noted {
  readonly symptom: Symptom;
  readonly onset: Onset;
}

/** By kind and subject. */
export type Book = ReadonlyMap<TroubleKind, ReadonlyMap<string, Noted>>;

export interface OnsetsOptions {
  /** Of the last run, by `idOf`. */
  readonly saved: ReadonlyMap<string, Onset>;
  readonly trafficOf: (pop: string) => Generator<void, Rates | undefined>;
}

export interface Onsets {
  /** Takes all symptoms of one look, and counts its steps. `ageMs`: since the start. */
  note(symptoms: Symptoms, nowMs: number, ageMs: number): Generator<void, number>;
  book(): Book;
  /** Rises whenever `rows` has changed. */
  version(): number;
  /** What is to be saved. */
  rows(): ReadonlyMap<string, Onset>;
}

/** O2: the longest time. Milliseconds. */
const LEARNING_MS = 60_000;
/** While one of these is found, the server does not know its state. */
const UNSETTLED: readonly TroubleKind[] = ["not-ready", "endpoints-unknown", "zones-loading"];
/** These depend on answers from outside, which may come after the server is ready. */
const LATE = /^(source|alias|server|endpoint|signatures)-|^(lookups|upstreams|probe-observes)$/;
/** Of one kind. The oldest are saved, so the onset of many together stays right. */
const SAVED_MAX = 500;

export function idOf({ kind, subject }: Pick<Symptom, "kind" | "subject">): string {
  return subject === "" ? kind : `${kind}:${subject}`;
}

const isLate = (kind: TroubleKind): boolean =>
  LATE.test(kind) || troubleKinds.get(kind)?.afterSecs !== undefined;

export function createOnsets(options: OnsetsOptions): Onsets {
  const saved = new Map(options.saved);
  let book: Book = new Map();
  let [version, size] = [0, 0];
  let learning: "all" | "late" | "nothing" = "all";

  const firstOnset = function* (symptom: Symptom, nowMs: number): Generator<void, Onset> {
    const { kind, subject } = symptom;
    const mayBeOlder = learning === "all" || (learning === "late" && isLate(kind));
    const earlier = mayBeOlder ? saved.get(idOf(symptom)) : undefined;
    if (earlier !== undefined) saved.delete(idOf(symptom));
    if (earlier !== undefined && earlier.sinceMs <= nowMs) return earlier;
    const before = kind === "pop-down" ? yield* options.trafficOf(subject) : undefined;
    return { sinceMs: nowMs, isKnown: !mayBeOlder, before };
  };

  const learn = (ageMs: number): void => {
    if (ageMs >= LEARNING_MS) learning = "nothing";
    else if (learning === "all" && !UNSETTLED.some((kind) => book.has(kind))) learning = "late";
    if (learning === "all") return;
    for (const id of saved.keys()) {
      if (learning === "late" && isLate(id.split(":", 1)[0] as TroubleKind)) continue;
      saved.delete(id);
      version += 1;
    }
  };

  return {
    *note(symptoms, nowMs, ageMs) {
      const next = new Map<TroubleKind, Map<string, Noted>>();
      let [count, steps] = [0, 0];
      for (const found of symptoms) {
        steps += 1;
        yield;
        if (found === null) continue;
        const { kind, subject, sinceMs } = found;
        const ofKind = next.get(kind) ?? new Map<string, Noted>();
        next.set(kind, ofKind);
        // Several services may report one kind for this server.
        const twin = ofKind.get(subject);
        const symptom = twin
          ? { ...found, details: [...new Set([...twin.symptom.details, ...found.details])] }
          : found;
        const known = (twin ?? book.get(kind)?.get(subject))?.onset;
        let onset = known ?? (yield* firstOnset(symptom, nowMs));
        if (sinceMs !== undefined && sinceMs !== onset.sinceMs) onset = { sinceMs, isKnown: true };
        if (onset !== known) version += 1;
        ofKind.set(subject, { symptom, onset });
        count += 1;
      }
      if (count !== size) version += 1;
      [book, size] = [next, count];
      learn(ageMs);
      return steps;
    },
    book: () => book,
    version: () => version,
    rows() {
      const rows = new Map(saved);
      for (const [kind, ofKind] of book) {
        // Each start has them anew.
        if (UNSETTLED.includes(kind)) continue;
        const all = [...ofKind.values()].sort((a, b) => a.onset.sinceMs - b.onset.sinceMs);
        for (const { symptom, onset } of all.slice(0, SAVED_MAX)) rows.set(idOf(symptom), onset);
      }
      return rows;
    },
  };
}
