// SPDX-License-Identifier: Apache-2.0
/**
 * Describes the state of a zone's keys for operators: the phase, what it waits for, and what they
 * have to do.
 */
import { timeText } from "../../dns/protocol/fields-dnssec.ts";
import { awaitsParent, computePhaseEnd, findPhaseRow } from "./key-phases.ts";
import { planNextRollover, type Rollover } from "./key-rollovers.ts";
import { type KeyState, PHASES, signingSpecFromState } from "./key-state.ts";
import type { KeyUse } from "./types.ts";

/**
 * The phases as operators see them. `steady` is shown as `awaiting-ds` or `secure`, depending on
 * whether the parent has a DS.
 */
export const KEY_PHASES = [
  "awaiting-ds",
  "secure",
  "unsigning",
  ...PHASES.filter((phase) => phase !== "steady"),
] as const;
export type KeyPhase = (typeof KEY_PHASES)[number];

export interface KeyStatus {
  readonly phase: KeyPhase;
  readonly since: number;
  /** What happens next, and when. */
  readonly next: string;
  /** `next` without its time; given if `until` is. */
  readonly nextStep?: string;
  /** When that happens; null if it depends on others, or if nothing is planned. */
  readonly until: number | null;
  /** What blocks the next step. */
  readonly waitsFor: readonly string[];
  /** What the operator has to do, unless the parent follows CDS records. */
  readonly action: string | null;
  /** The keys whose DS belongs at the parent now. */
  readonly dsKeys: readonly KeyUse[];
}

const ROLLOVER_TEXTS: Readonly<Record<Rollover, string>> = {
  zsk: "a rollover of the ZSK begins",
  ksk: "a rollover of the KSK begins",
  algorithm: "a rollover of the algorithm begins",
  single: "the change to a single key begins",
};

/** Formats UNIX seconds as `2027-01-05T18:00:00Z`. */
export function dateText(secs: number): string {
  return timeText(Math.ceil(secs)).replace(/(.{4})(..)(..)(..)(..)(..)/, "$1-$2-$3T$4:$5:$6Z");
}

export function keyPhaseOf({ phase, isLeaving, ds }: KeyState): KeyPhase {
  if (isLeaving) return "unsigning";
  if (phase !== "steady") return phase;
  return ds.standing === "seen" ? "secure" : "awaiting-ds";
}

export function describeKeyState(state: KeyState, nowSecs: number): KeyStatus {
  const { servers, parent, keys } = state.obstacles;
  const dsKeys = signingSpecFromState(state).keys.filter((key) => key.isForParent);
  return {
    phase: keyPhaseOf(state),
    since: state.since,
    ...describeNextStep(state, nowSecs),
    waitsFor: [...servers, parent, keys].filter((text) => text !== ""),
    action: describeOperatorAction(state, dsKeys),
    dsKeys,
  };
}

/**
 * There are three cases: no change is under way, so the next rollover is described; the end of the
 * phase is known; or the phase still waits for the servers or the parent.
 */
function describeNextStep(
  state: KeyState,
  nowSecs: number,
): Pick<KeyStatus, "next" | "nextStep" | "until"> {
  const describeTimed = (text: string, until: number) => {
    const when = until > nowSecs ? `at ${dateText(until)}` : `(due since ${dateText(until)})`;
    return { next: `${text} ${when}`, nextStep: text, until };
  };

  const row = findPhaseRow(state);
  if (row === null) {
    const planned = planNextRollover(state);
    if (planned !== null) return describeTimed(ROLLOVER_TEXTS[planned.kind], planned.at);
    const isAwaited = keyPhaseOf(state) === "awaiting-ds";
    const next = isAwaited ? "the zone is secure when the parent has the DS" : "nothing is planned";
    return { next, until: null };
  }

  const end = computePhaseEnd(state);
  if (end !== null) return describeTimed(row.text, end);

  const change = state.isLeaving ? "removed" : "changed";
  const awaited =
    state.servedAt === null ? "all servers serve this step" : `the parent has ${change} the DS`;
  return { next: `${row.text} when ${awaited} and caches have expired`, until: null };
}

function describeOperatorAction(state: KeyState, dsKeys: readonly KeyUse[]): string | null {
  const tags = dsKeys.map(({ tag }) => tag).join(" and ");
  if (keyPhaseOf(state) === "awaiting-ds") return `give the DS of key ${tags} to the parent`;
  if (!awaitsParent(state) || state.ds.changedAt !== null) return null;
  if (state.isLeaving) return "have the parent remove all DS records";
  return `have the parent replace the old DS by that of key ${tags}`;
}
