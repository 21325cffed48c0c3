// SPDX-License-Identifier: Apache-2.0
/**
 * Records when each symptom began: its onset. watch.ts scans all services for symptoms every few
 * seconds, and passes each scan to `note`.
 *
 * Invariants
 *   O1  A symptom that a scan does not find has ended. If it returns, it has a new onset.
 *   O2  A symptom that is found just after the start, while the server is still learning its state,
 *       may be older. It gets the onset that the last run saved, or else one that is marked as not
 *       known.
 */
import type { Symptom, Symptoms } from "../../state/documents/symptom.ts";
import { type TroubleKind, troubleKinds } from "../../state/documents/trouble-kinds.ts";

/** Queries per second by country. */
export type Rates = Readonly<Record<string, number>>;

export interface Onset {
  /** UNIX time in milliseconds. */
  readonly sinceMs: number;
  /** False if the symptom was first seen at `sinceMs`, but may have begun earlier. */
  readonly isKnown: boolean;
  /** For a POP that is down: its traffic before it failed. */
  readonly before?: Rates | undefined;
}

export interface DatedSymptom {
  readonly symptom: Symptom;
  readonly onset: Onset;
}

export type SymptomsByKind = ReadonlyMap<TroubleKind, ReadonlyMap<string, DatedSymptom>>;

export interface OnsetsOptions {
  /** The onsets that the last run saved, by `symptomToId`. */
  readonly saved: ReadonlyMap<string, Onset>;
  /** Returns the recent traffic of a POP, which is kept in the onset when it goes down. */
  readonly trafficOf: (pop: string) => Generator<void, Rates | undefined>;
}

export interface Onsets {
  /**
   * Records all symptoms of one scan, and returns the number of its steps. A null symptom only
   * offers a pause. `ageMs` is the time since the watch began.
   */
  note(symptoms: Symptoms, nowMs: number, ageMs: number): Generator<void, number>;
  book(): SymptomsByKind;
  /** Rises whenever `rows` has changed. */
  version(): number;
  rows(): ReadonlyMap<string, Onset>;
}

/** The longest time after the start in which a new symptom may be an old one (O2). */
const LEARNING_MS = 60_000;
/** While one of these is found, the server does not know its state. */
const UNSETTLED: readonly TroubleKind[] = ["not-ready", "endpoints-unknown", "zones-loading"];
/** These kinds depend on answers from outside, which may come after the server is ready. */
const LATE = /^(source|alias|server|endpoint|signatures)-|^(lookups|upstreams|probe-observes)$/;
/**
 * Onsets of one kind that are saved. The oldest are chosen, so the onset of a merged trouble stays
 * right.
 */
const SAVED_MAX = 500;

export function symptomToId({ kind, subject }: Pick<Symptom, "kind" | "subject">): string {
  return subject === "" ? kind : `${kind}:${subject}`;
}

const isLate = (kind: TroubleKind): boolean =>
  LATE.test(kind) || troubleKinds.get(kind)?.afterSecs !== undefined;

export function createOnsets(options: OnsetsOptions): Onsets {
  const saved = new Map(options.saved);
  let current: SymptomsByKind = new Map();
  let [version, lastCount] = [0, 0];
  // The kinds of symptoms that may still be older than their first sighting (O2): "all" until the
  // server knows its state, then only the "late" ones, and "nothing" after LEARNING_MS.
  let learning: "all" | "late" | "nothing" = "all";

  // Returns the onset of a symptom that the last scan did not have. A saved onset is used only
  // once, and not if it lies in the future.
  const findFirstOnset = function* (symptom: Symptom, nowMs: number): Generator<void, Onset> {
    const { kind, subject } = symptom;
    const mayBeOlder = learning === "all" || (learning === "late" && isLate(kind));
    const savedOnset = mayBeOlder ? saved.get(symptomToId(symptom)) : undefined;
    if (savedOnset !== undefined) saved.delete(symptomToId(symptom));
    if (savedOnset !== undefined && savedOnset.sinceMs <= nowMs) return savedOnset;

    const before = kind === "pop-down" ? yield* options.trafficOf(subject) : undefined;
    return { sinceMs: nowMs, isKnown: !mayBeOlder, before };
  };

  const advanceLearning = (ageMs: number): void => {
    if (ageMs >= LEARNING_MS) learning = "nothing";
    else if (learning === "all" && !UNSETTLED.some((kind) => current.has(kind))) learning = "late";

    if (learning === "all") return;
    for (const id of saved.keys()) {
      // An id begins with the kind.
      if (learning === "late" && isLate(id.split(":", 1)[0] as TroubleKind)) continue;
      saved.delete(id);
      version += 1;
    }
  };

  return {
    *note(symptoms, nowMs, ageMs) {
      const next = new Map<TroubleKind, Map<string, DatedSymptom>>();
      let [count, steps] = [0, 0];
      for (const reported of symptoms) {
        steps += 1;
        yield;
        if (reported === null) continue;

        const { kind, subject, sinceMs } = reported;
        const ofKind = next.get(kind) ?? new Map<string, DatedSymptom>();
        next.set(kind, ofKind);
        // Several services may report one kind for this server.
        const duplicate = ofKind.get(subject);
        const symptom = duplicate
          ? {
              ...reported,
              details: [...new Set([...duplicate.symptom.details, ...reported.details])],
            }
          : reported;

        // The onset comes from this scan or the last one, or is new. A time that the service itself
        // reports overrides it.
        const knownOnset = (duplicate ?? current.get(kind)?.get(subject))?.onset;
        let onset = knownOnset ?? (yield* findFirstOnset(symptom, nowMs));
        if (sinceMs !== undefined && sinceMs !== onset.sinceMs) onset = { sinceMs, isKnown: true };
        if (onset !== knownOnset) version += 1;
        ofKind.set(subject, { symptom, onset });
        count += 1;
      }

      // New symptoms have raised the version above. This catches those that have ended.
      if (count !== lastCount) version += 1;
      [current, lastCount] = [next, count];
      advanceLearning(ageMs);
      return steps;
    },
    book: () => current,
    version: () => version,
    rows() {
      // The saved onsets that may still be used are saved again.
      const rows = new Map(saved);
      for (const [kind, ofKind] of current) {
        // These kinds begin again at each start.
        if (UNSETTLED.includes(kind)) continue;
        const oldestFirst = [...ofKind.values()].sort((a, b) => a.onset.sinceMs - b.onset.sinceMs);
        for (const { symptom, onset } of oldestFirst.slice(0, SAVED_MAX))
          rows.set(symptomToId(symptom), onset);
      }
      return rows;
    },
  };
}
