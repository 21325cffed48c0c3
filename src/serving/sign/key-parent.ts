// SPDX-License-Identifier: Apache-2.0
/**
 * The transitions of a zone's key state that record the DS set of the parent: as it was observed,
 * or as the operator has confirmed it. key-steps.ts has the other transitions, the words and the
 * invariants.
 */
import { sameValue } from "../../base/common/same-value.ts";
import { awaitsParent, DS_TTL_UNKNOWN_SECS } from "./key-phases.ts";
import type { KeyState, ParentDs } from "./key-state.ts";

/** The DS records at the servers of the parent that have answered. */
export interface ParentView {
  /** All servers of the parent have answered. */
  readonly isComplete: boolean;
  /**
   * The ids of the keys that have a DS at every such server (`atAll`), and at one or more
   * (`atAny`).
   */
  readonly atAll: readonly string[];
  readonly atAny: readonly string[];
  /** The algorithms of all DS records, including those of unknown keys. */
  readonly algorithms: readonly number[];
  /** The largest TTL of a DS; null without a DS. */
  readonly ttlSecs: number | null;
}

/** Records the DS set that was observed at the parent, and since when it is as the phase needs it. */
export function withParent(state: KeyState, view: ParentView, now: number): KeyState {
  const { ds, keys } = state;
  const ttlSecs = larger(ds.ttlSecs, view.ttlSecs);
  const observed = updateDs(state, { ttlSecs, standing: deriveDsStanding(state, view) });
  if (!awaitsParent(state)) return observed;
  // `changedAt` starts the wait for the TTL of the DS. An old DS at any server resets it, even
  // after the operator's confirmation. Otherwise only a complete view changes it, and only if the
  // operator has not confirmed.
  if (hasOldDs(state, view)) return updateDs(observed, { changedAt: null, isConfirmed: false });
  if (!view.isComplete || ds.isConfirmed) return observed;

  // While signing is being turned off, no DS is wanted. Otherwise each key with a CDS needs its DS
  // at all servers.
  const hasNewDs =
    state.isLeaving || keys.every((key) => !key.isForParent || view.atAll.includes(key.id));
  if (!hasNewDs) return updateDs(observed, { changedAt: null });

  // The change counts only once the old CDS has left all caches. Until then the parent may follow
  // that CDS, and go back to the old DS between two checks.
  const isFinal = state.servedAt !== null && now >= state.dnskeyTtl.until;
  return updateDs(observed, { changedAt: ds.changedAt ?? (isFinal ? now : null) });
}

/**
 * The standing of the DS after this observation. It becomes `seen` once all servers of the parent
 * have the DS of a key that signs the DNSKEY set. It goes back to `wanted` if no server has the DS
 * of any known key, unless the operator has confirmed the DS. An incomplete view changes nothing,
 * and `early` ends only with its phase.
 */
function deriveDsStanding({ ds, keys }: KeyState, view: ParentView): ParentDs["standing"] {
  if (!view.isComplete || ds.standing === "early") return ds.standing;
  if (keys.some(({ id, signsKeys }) => signsKeys && view.atAll.includes(id))) return "seen";

  const isLost = view.atAny.length === 0 && !ds.isConfirmed;
  return isLost ? "wanted" : ds.standing;
}

/** Whether any server of the parent still has a DS that the phase needs removed. */
function hasOldDs({ isLeaving, phase, keys }: KeyState, view: ParentView): boolean {
  if (isLeaving) return view.algorithms.length > 0;
  const staying = keys.filter(({ side }) => side !== "old").map(({ algorithm }) => algorithm);
  // The DS of an unknown key counts too: each algorithm of the DS set must sign the zone (RFC 4035
  // §2.2).
  if (phase === "algorithm-ds" && view.algorithms.some((algorithm) => !staying.includes(algorithm)))
    return true;
  return keys.some(({ id, side }) => side === "old" && view.atAny.includes(id));
}

export interface DsConfirmation {
  readonly kind: "ds-seen" | "ds-gone";
  /** The TTL of the DS that the parent had before. */
  readonly ttlSecs?: number | undefined;
}

/**
 * Applies the operator's confirmation of a DS change, in place of an observation. A returned text
 * is the reason for a refusal.
 */
export function applyDsConfirmation(
  state: KeyState,
  confirmation: DsConfirmation,
  now: number,
): KeyState | string {
  const isSeen = confirmation.kind === "ds-seen";
  const { ds, phase } = state;
  if (phase === "off") return "the zone is not signed";
  if (isSeen && state.isLeaving) return "signing is being turned off, so the DS has to be removed";

  const ttlSecs = larger(ds.ttlSecs, confirmation.ttlSecs ?? null);
  const confirmedStanding = isSeen ? "seen" : "wanted";
  const standing = ds.standing === "early" ? "early" : confirmedStanding;
  const next = { ...state, obstacles: { ...state.obstacles, parent: "" } };
  if (awaitsParent(state)) {
    const change = { changedAt: ds.changedAt ?? now, isConfirmed: true };
    return updateDs(next, { ...change, standing, ttlSecs: ttlSecs ?? DS_TTL_UNKNOWN_SECS });
  }

  // No phase waits for the DS now. The confirmation is still recorded, unless the zone is newly
  // signed or its DS is about to change.
  const isUnexpected = !["steady", "zsk-published", "zsk-active"].includes(phase);
  if (isUnexpected) return `no change of the DS is expected in phase ${phase}`;
  return updateDs(next, { standing, ttlSecs });
}

function updateDs(state: KeyState, change: Partial<ParentDs>): KeyState {
  const ds = { ...state.ds, ...change };
  return sameValue(ds, state.ds) ? state : { ...state, ds };
}

/** The larger number; null only if both are null. */
const larger = (a: number | null, b: number | null): number | null =>
  a === null || b === null ? (a ?? b) : Math.max(a, b);
