// SPDX-License-Identifier: Apache-2.0
/**
 * Keeps the summary (phase and condition, see summary.ts) of all signed zones up to date, for
 * warnings and metrics, and records each change in the list of transitions. A zone is assessed
 * again when it has changed, or when its signatures pass an expiry limit.
 */

import type { TransitionRing } from "../../runtime/telemetry/transitions.ts";
import { isKeyState } from "../../serving/sign/key-state.ts";
import { describeKeyState } from "../../serving/sign/key-status.ts";
import { assessZoneSigning, type SigningSummary, type ZoneFacts } from "./summary.ts";

export interface Watch {
  /** The zones that are signed, or are meant to be. */
  readonly zones: ReadonlyMap<string, SigningSummary>;
  /** Those with a bad condition, or with keys but no option `dnssec`. */
  readonly troubled: ReadonlyMap<string, SigningSummary>;
  /** The apexes in `zones`, and those that are not assessed yet. */
  apexes(): ReadonlySet<string>;
  /** How often a zone has begun to fail, or has failed for a new cause. */
  failures(): number;
  changed(apexes: Iterable<string>): void;
  /** Assesses a limited number of the changed zones, which takes a few milliseconds at most. */
  update(): void;
}

export interface WatchOptions {
  /** Null for a zone that is neither signed nor meant to be. */
  readonly factsOf: (apex: string) => ZoneFacts | null;
  readonly nowSecs: () => number;
  readonly transitions: Pick<TransitionRing, "record">;
}

const UPDATE_MAX = 1000;

export function createWatch({ factsOf, nowSecs, transitions }: WatchOptions): Watch {
  const zones = new Map<string, SigningSummary>();
  const troubled = new Map<string, SigningSummary>();
  const dirty = new Set<string>();
  let worseAt = Infinity;
  let failures = 0;
  const startedAt = Math.floor(nowSecs());

  /**
   * Whether the first summary of a zone is worth a transition. Keys are made before it is first
   * assessed, and may need the operator by then.
   */
  const isNoteworthy = ({ state }: ZoneFacts, { condition, hasAction }: SigningSummary): boolean =>
    condition !== "ok" || (hasAction && isKeyState(state) && state.since >= startedAt);

  const assessZone = (apex: string, now: number): void => {
    const [facts, before] = [factsOf(apex), zones.get(apex)];
    troubled.delete(apex);
    if (facts === null) return void zones.delete(apex);

    const summary = assessZoneSigning(facts, now);
    zones.set(apex, summary);
    if (summary.condition !== "ok" || summary.lacksOption) troubled.set(apex, summary);

    const isFailing = facts.fault !== null || facts.obstacle?.kind === "failed";
    if (isFailing && summary.cause !== before?.cause) failures += 1;
    worseAt = Math.min(worseAt, summary.worseAt);

    const [from, to] = [
      before === undefined ? "unknown" : summaryToWord(before),
      summaryToWord(summary),
    ];
    if (from === to || (before === undefined && !isNoteworthy(facts, summary))) return;
    const reason = summary.problem || describeNextStep(facts, now);
    transitions.record({ atMs: Date.now(), kind: "dnssec", subject: apex, from, to, reason });
  };

  return {
    zones,
    troubled,
    apexes: () => new Set([...zones.keys(), ...dirty]),
    failures: () => failures,
    changed(apexes) {
      for (const apex of apexes) dirty.add(apex);
    },
    update() {
      const now = nowSecs();
      if (now > worseAt) {
        worseAt = Infinity;
        for (const [apex, summary] of zones) {
          if (now > summary.worseAt) dirty.add(apex);
          else worseAt = Math.min(worseAt, summary.worseAt);
        }
      }

      for (const apex of dirty.values().take(UPDATE_MAX)) {
        dirty.delete(apex);
        assessZone(apex, now);
      }
    },
  };
}

const summaryToWord = ({ phase, condition }: SigningSummary): string =>
  condition === "ok" ? phase : condition;

function describeNextStep({ state }: ZoneFacts, nowSecs: number): string {
  if (!isKeyState(state)) return "";
  const { action, next } = describeKeyState(state, nowSecs);
  return action ?? next;
}
