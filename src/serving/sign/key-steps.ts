// SPDX-License-Identifier: Apache-2.0
/**
 * The transitions of a zone's key state (key-state.ts), as pure functions from one state to the
 * next. They are caused by the configuration, by observations of the servers, by the operator, and
 * by time. Those that record the DS set of the parent are in key-parent.ts.
 *
 * Words
 *   spec       the part of the state that the zone is signed with. `step` counts its changes
 *   phase      a stage of a rollover. It ends after a "wait", in which old records leave the caches
 *   side       of a key: "new" if the running rollover brings it in, "old" if it removes it
 *   standing   of the DS: `early` (no CDS is published yet), `wanted`, or `seen` at the parent
 *   leaving    signing is being turned off
 *   obstacles  texts for the operator about what blocks the next phase
 *
 * Invariants
 *   K1  Each change of the spec raises the step and the serial.
 *   K2  A wait begins when all servers serve its phase, and lasts for the largest TTL that any of
 *       them may have given out. Other changes of the spec do not restart it.
 *   K3  The keys and signatures that a DS depends on stay until the parent was seen without that
 *       DS, both before and after its TTL.
 */
import { sameValue } from "../../base/common/same-value.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import type { SigningPolicy, Zone } from "../../steering/resource/types.ts";
import { awaitsParent, computePhaseEnd, findPhaseRow } from "./key-phases.ts";
import { reverseRollover } from "./key-reversal.ts";
import {
  buildRolloverStart,
  type Position,
  type Rollover,
  resumeKskRollover,
} from "./key-rollovers.ts";
import {
  type Cached,
  type KeyState,
  keepIfDsMismatch,
  NO_DS,
  NO_OBSTACLES,
  signingSpecFromState,
} from "./key-state.ts";
import type { PublicKey } from "./types.ts";
import { SERIAL_STEP, serialOffsetAt } from "./windows.ts";

/** The zone, and the time of a transition in UNIX seconds. */
export interface Moment {
  readonly apex: string;
  readonly now: number;
}

/** How many removed keys are remembered, so that their tags are not used again. */
const REMOVED_MAX = 8;

/** How far the served serial is ahead of that of the source. */
function currentSerialOffset(state: KeyState, { apex, now }: Moment): number {
  return serialOffsetAt(signingSpecFromState(state), nameFromText(apex)!, now);
}

/** Raises the step and the serial, as each change of the spec must (K1). */
function raiseStep(before: KeyState, after: KeyState, moment: Moment): KeyState {
  const { validitySecs, renewSecs } = after.policy;
  // `since` never goes back, even if the signer that wrote it had a clock that was ahead.
  const since = Math.max(moment.now, before.schedule.since);
  const serialOffset = currentSerialOffset(before, { ...moment, now: since }) + SERIAL_STEP;
  const schedule = { validitySecs, renewSecs, since, serialOffset };
  return { ...after, step: before.step + 1, schedule };
}

/** Returns `after`, with a raised step and serial if its spec differs from that of `before`. */
function raiseStepIfSpecChanged(before: KeyState, after: KeyState, moment: Moment): KeyState {
  const { validitySecs, renewSecs } = after.policy;
  // The schedule of `after` is ignored, except for the two durations that its policy asks for.
  const wanted = {
    ...signingSpecFromState(after),
    schedule: { ...before.schedule, validitySecs, renewSecs },
  };
  return sameValue(signingSpecFromState(before), wanted) ? after : raiseStep(before, after, moment);
}

/**
 * Forgets what was observed of the servers and the parent, so that the wait starts anew. A DS
 * mismatch stays reported.
 */
export function clearKeyObservations(state: KeyState): KeyState {
  const ds = { ...state.ds, changedAt: null, isConfirmed: false };
  const parent = state.phase === "off" ? "" : keepIfDsMismatch(state.obstacles.parent);
  return { ...state, servedAt: null, ds, obstacles: { ...NO_OBSTACLES, parent } };
}

/** Applies `change`, and starts the waits anew. */
function enterPhase(state: KeyState, change: Partial<KeyState>, moment: Moment): KeyState {
  // A server that misses this phase can serve its old signatures until they expire.
  const staleUntil = Math.max(state.staleUntil, moment.now + state.schedule.validitySecs);
  return raiseStepIfSpecChanged(
    state,
    clearKeyObservations({ ...state, ...change, since: moment.now, staleUntil }),
    moment,
  );
}

const raiseTtl = (cached: Cached, ttlSecs: number): Cached =>
  ttlSecs > cached.ttlSecs ? { ...cached, ttlSecs } : cached;

/**
 * Applies the zone's `dnssec` setting. Without the setting the zone stays signed, by its last
 * policy.
 */
export function applyDnssecSetting(
  state: KeyState,
  setting: Zone["dnssec"],
  moment: Moment,
): KeyState {
  if (state.phase === "off") return state;
  const isLeaving = setting === "off";
  const next = typeof setting === "object" ? applyPolicy(state, setting, moment) : state;
  return isLeaving === next.isLeaving ? next : enterPhase(next, { isLeaving }, moment);
}

function applyPolicy(state: KeyState, policy: SigningPolicy, moment: Moment): KeyState {
  if (sameValue(state.policy, policy)) return state;
  // A policy with a lifetime for the ZSK asks for a KSK/ZSK pair, and any other for a single key.
  const shapeOf = ({ zskSecs }: SigningPolicy) => (zskSecs === undefined ? "single" : "pair");
  const isShorter = policy.validitySecs < state.policy.validitySecs;
  const next: KeyState = {
    ...state,
    policy,
    denial: policy.denial ?? state.denial,
    shape: shapeOf(policy) === shapeOf(state.policy) ? state.shape : shapeOf(policy),
    dnskeyTtl: raiseTtl(state.dnskeyTtl, policy.dnskeyTtlSecs),
    /** Signatures that were made with the longer validity stay valid for that long. */
    staleUntil: Math.max(state.staleUntil, isShorter ? moment.now + state.policy.validitySecs : 0),
  };
  return raiseStepIfSpecChanged(state, next, moment);
}

/** Records that a version of the zone with this largest TTL was served. */
export function recordZoneTtl(state: KeyState, largestTtl: number): KeyState {
  const zoneTtl = raiseTtl(state.zoneTtl, largestTtl);
  return zoneTtl === state.zoneTtl ? state : { ...state, zoneTtl };
}

/**
 * Whether it must be checked that all servers serve the current step: to begin the wait of a phase,
 * or to rely on a lowered TTL. `largestTtl` is the largest TTL in the zone now.
 */
export function awaitsServers(state: KeyState, largestTtl: number): boolean {
  if (findPhaseRow(state) !== null) return state.servedAt === null;
  const { zoneTtl, dnskeyTtl, policy, phase } = state;
  const isLowered = largestTtl < zoneTtl.ttlSecs || policy.dnskeyTtlSecs < dnskeyTtl.ttlSecs;
  return isLowered && phase === "steady";
}

/**
 * If several providers sign the zone: our keys that the others must publish before the present wait
 * begins (RFC 8901 §6.2). These are the keys that are about to sign the zone.
 */
export function listKeysForProviders({ phase, isLeaving, keys }: KeyState): PublicKey[] {
  if (isLeaving || !(phase === "signing" || phase.endsWith("-published"))) return [];
  return keys.filter(({ role, side }) => role !== "ksk" && (side === "new" || phase === "signing"));
}

/**
 * Records that all servers serve the current step, which begins its waits (K2). `providerTtl` is
 * the TTL of the DNSKEY sets of other providers.
 */
export function recordServedByAll(
  state: KeyState,
  largestTtl: number,
  now: number,
  providerTtl = 0,
): KeyState {
  // Records that are cached now expire after the larger of the former and the current TTL. From now
  // on, only the current TTL is given out.
  const startExpiry = ({ ttlSecs, until }: Cached, currentTtlSecs: number): Cached => {
    return {
      ttlSecs: currentTtlSecs,
      until: Math.max(until, now + Math.max(ttlSecs, currentTtlSecs)),
    };
  };
  return {
    ...state,
    servedAt: now,
    zoneTtl: startExpiry(state.zoneTtl, largestTtl),
    dnskeyTtl: startExpiry(raiseTtl(state.dnskeyTtl, providerTtl), state.policy.dnskeyTtlSecs),
    obstacles: { ...state.obstacles, servers: [] },
  };
}

/**
 * Enters the next phase if its time has come. `isParentSeen`: all servers of the parent were
 * observed just now, which a phase that waits for the DS requires (K3).
 */
export function advanceKeyPhase(state: KeyState, moment: Moment, isParentSeen: boolean): KeyState {
  const [row, end] = [findPhaseRow(state), computePhaseEnd(state)];
  if (row === null || end === null || moment.now < end) return state;
  if (awaitsParent(state) && !isParentSeen && !state.ds.isConfirmed) return state;

  const keys = state.keys.flatMap((key) => row.change(key, state.keys) ?? []);
  return moveToPosition(state, { phase: row.next, keys }, moment);
}

/**
 * Enters a phase with these keys, and remembers the keys that are dropped. If a ZSK rollover ends
 * here, a KSK rollover that it had paused goes on. It also ends the standing `early`, so that the
 * CDS is published.
 */
function moveToPosition(state: KeyState, position: Position, moment: Moment): KeyState {
  const { phase, keys } = resumeKskRollover(position);
  const dropped = state.keys.filter(({ id }) => keys.every((key) => key.id !== id));
  const removed = [...state.removed, ...dropped.map(({ id, tag }) => ({ id, tag }))];

  const standing = state.ds.standing === "early" ? "wanted" : state.ds.standing;
  const ds = phase === "off" ? NO_DS : { ...state.ds, standing };
  const change = { phase, keys, removed: removed.slice(-REMOVED_MAX), ds };
  return enterPhase(state, { ...change, isLeaving: false }, moment);
}

/** Begins a rollover. `newKeys` has a key for each result of `listRolloverKeyNeeds`. */
export function beginKeyRollover(
  state: KeyState,
  kind: Rollover,
  newKeys: readonly PublicKey[],
  moment: Moment,
): KeyState {
  return enterPhase(state, buildRolloverStart(state, kind, newKeys, moment.now), moment);
}

/**
 * Begins the return to the keys from before the rollover. A returned text is the reason why that is
 * impossible.
 */
export function abortKeyRollover(state: KeyState, moment: Moment): KeyState | string {
  const position = reverseRollover(state);
  return typeof position === "string" ? position : moveToPosition(state, position, moment);
}

/**
 * Drops all keys at once, without asking the parent to remove the DS. `isHandedOver`: another
 * signer has taken the zone over.
 */
export function dropAllZoneKeys(state: KeyState, isHandedOver: boolean, moment: Moment): KeyState {
  const { isHandedOver: _, ...off } = moveToPosition(state, { phase: "off", keys: [] }, moment);
  return raiseStep(state, { ...off, ...(isHandedOver && { isHandedOver }) }, moment);
}

/**
 * Replaces `before` with a first or imported state. It keeps the TTLs and key tags of `before`,
 * whose records may still be cached.
 */
export function replaceKeyState(before: KeyState, next: KeyState, moment: Moment): KeyState {
  const merged = (a: Cached, b: Cached): Cached => raiseTtl(a, b.ttlSecs);
  const formerKeys = [...before.removed, ...before.keys.map(({ id, tag }) => ({ id, tag }))];
  const kept: KeyState = {
    ...next,
    removed: formerKeys
      .filter(({ id }) => next.keys.every((key) => key.id !== id))
      .slice(-REMOVED_MAX),
    zoneTtl: merged(before.zoneTtl, next.zoneTtl),
    dnskeyTtl: merged(before.dnskeyTtl, next.dnskeyTtl),
  };
  return raiseStepAbove(
    { step: before.step, serialOffset: currentSerialOffset(before, moment) },
    kept,
    moment,
  );
}

/** The same state with a step and a serial above those that were served. */
export function raiseStepAbove(
  earlier: { readonly step: number; readonly serialOffset: number },
  state: KeyState,
  moment: Moment,
): KeyState {
  const serialOffset = Math.max(
    currentSerialOffset(state, moment),
    earlier.serialOffset + SERIAL_STEP,
  );
  const schedule = { ...state.schedule, since: moment.now, serialOffset };
  return { ...state, step: Math.max(state.step, earlier.step) + 1, schedule };
}

/** The latest timestamp that a signer has written into the state. */
export function writtenAt({ since, servedAt, ds }: KeyState): number {
  return Math.max(since, servedAt ?? 0, ds.changedAt ?? 0);
}

/**
 * Repairs a state that was written by a clock that was ahead: its times move back, and its waits
 * begin again.
 */
export function rewindKeyState(state: KeyState, now: number): KeyState {
  // Moves a deadline back. It keeps the time that was left when the state was written, but at least
  // `leastSecs`, and counts it from now. A deadline never moves later.
  const rewindDeadline = (until: number, leastSecs: number): number =>
    Math.min(until, now + Math.max(leastSecs, until - writtenAt(state)));
  const rewindCached = ({ ttlSecs, until }: Cached): Cached => ({
    ttlSecs,
    until: rewindDeadline(until, ttlSecs),
  });
  return clearKeyObservations({
    ...state,
    since: Math.min(state.since, now),
    keys: state.keys.map((key) => ({ ...key, since: Math.min(key.since, now) })),
    staleUntil: rewindDeadline(state.staleUntil, state.schedule.validitySecs),
    zoneTtl: rewindCached(state.zoneTtl),
    dnskeyTtl: rewindCached(state.dnskeyTtl),
  });
}
