// SPDX-License-Identifier: Apache-2.0
/**
 * The changes of a zone's key state: by the configuration, by what was observed, and by time.
 *
 * Invariants
 *   K1  Each change of the spec raises the step and the serial.
 *   K2  A wait begins when all servers serve its phase, and lasts for the largest TTL that any of them may
 *       have given out. Other changes of the spec do not begin it again.
 *   K3  What a DS needs stays until the parent was seen without that DS, before and after its TTL.
 */
import { sameValue } from "../../base/common/same-value.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import type { SigningPolicy, Zone } from "../../steering/resource/types.ts";
import { awaitsParent, DS_TTL_UNKNOWN_SECS, phaseEnd, phaseRow } from "./key-phases.ts";
import { rolloverReversal } from "./key-reversal.ts";
import { type Position, type Rollover, resumed, rolloverStart } from "./key-rollovers.ts";
import {
  type Cached,
  type KeyState,
  mismatchIn,
  NO_DS,
  NO_OBSTACLES,
  type ParentDs,
  specOf,
} from "./key-state.ts";
import type { PublicKey } from "./types.ts";
import { SERIAL_STEP, serialOffsetAt } from "./windows.ts";

export interface Moment {
  readonly apex: string;
  readonly now: number;
}

/** The DS records at the servers of the parent that have answered. */
export interface ParentView {
  /** All of them have. */
  readonly isComplete: boolean;
  /** Ids of the keys that have a DS at each of them, and at one at least. */
  readonly atAll: readonly string[];
  readonly atAny: readonly string[];
  /** Of all DS records, those of unknown keys too. */
  readonly algorithms: readonly number[];
  /** The largest; null without a DS. */
  readonly ttlSecs: number | null;
}

const REMOVED_MAX = 8;

function offsetOf(state: KeyState, { apex, now }: Moment): number {
  return serialOffsetAt(specOf(state), nameFromText(apex)!, now);
}

/** K1 */
function withNextStep(before: KeyState, after: KeyState, at: Moment): KeyState {
  const { validitySecs, renewSecs } = after.policy;
  // The clock of another signer may have been ahead.
  const since = Math.max(at.now, before.schedule.since);
  const serialOffset = offsetOf(before, { ...at, now: since }) + SERIAL_STEP;
  const schedule = { validitySecs, renewSecs, since, serialOffset };
  return { ...after, step: before.step + 1, schedule };
}

function stepped(before: KeyState, after: KeyState, at: Moment): KeyState {
  const { validitySecs, renewSecs } = after.policy;
  const wanted = { ...specOf(after), schedule: { ...before.schedule, validitySecs, renewSecs } };
  return sameValue(specOf(before), wanted) ? after : withNextStep(before, after, at);
}

/** Nothing that was observed before counts for the present wait. A wrong DS stays wrong. */
export function unobserved(state: KeyState): KeyState {
  const ds = { ...state.ds, changedAt: null, isConfirmed: false };
  const parent = state.phase === "off" ? "" : mismatchIn(state.obstacles.parent);
  return { ...state, servedAt: null, ds, obstacles: { ...NO_OBSTACLES, parent } };
}

function entered(state: KeyState, change: Partial<KeyState>, at: Moment): KeyState {
  const staleUntil = Math.max(state.staleUntil, at.now + state.schedule.validitySecs);
  return stepped(state, unobserved({ ...state, ...change, since: at.now, staleUntil }), at);
}

const atLeast = (cached: Cached, ttlSecs: number): Cached =>
  ttlSecs > cached.ttlSecs ? { ...cached, ttlSecs } : cached;

/** Follows `dnssec` of the zone. Without that line the zone stays signed, by its last policy. */
export function withSetting(state: KeyState, setting: Zone["dnssec"], at: Moment): KeyState {
  if (state.phase === "off") return state;
  const isLeaving = setting === "off";
  const next = typeof setting === "object" ? withPolicy(state, setting, at) : state;
  return isLeaving === next.isLeaving ? next : entered(next, { isLeaving }, at);
}

function withPolicy(state: KeyState, policy: SigningPolicy, at: Moment): KeyState {
  if (sameValue(state.policy, policy)) return state;
  const shapeOf = ({ zskSecs }: SigningPolicy) => (zskSecs === undefined ? "single" : "pair");
  const isShorter = policy.validitySecs < state.policy.validitySecs;
  const next: KeyState = {
    ...state,
    policy,
    denial: policy.denial ?? state.denial,
    shape: shapeOf(policy) === shapeOf(state.policy) ? state.shape : shapeOf(policy),
    dnskeyTtl: atLeast(state.dnskeyTtl, policy.dnskeyTtlSecs),
    staleUntil: Math.max(state.staleUntil, isShorter ? at.now + state.policy.validitySecs : 0),
  };
  return stepped(state, next, at);
}

/** A version of the zone with this TTL was served. */
export function withZoneTtl(state: KeyState, largestTtl: number): KeyState {
  const zoneTtl = atLeast(state.zoneTtl, largestTtl);
  return zoneTtl === state.zoneTtl ? state : { ...state, zoneTtl };
}

/** Whether it matters what the other servers serve: for a wait, or for a TTL that was lowered. */
export function awaitsServers(state: KeyState, largestTtl: number): boolean {
  if (phaseRow(state) !== null) return state.servedAt === null;
  const { zoneTtl, dnskeyTtl, policy, phase } = state;
  const isLowered = largestTtl < zoneTtl.ttlSecs || policy.dnskeyTtlSecs < dnskeyTtl.ttlSecs;
  return isLowered && phase === "steady";
}

/** The keys that other providers must publish before the present wait begins (RFC 8901 §6.2). */
export function keysForProviders({ phase, isLeaving, keys }: KeyState): PublicKey[] {
  if (isLeaving || !(phase === "signing" || phase.endsWith("-published"))) return [];
  return keys.filter(({ role, side }) => role !== "ksk" && (side === "new" || phase === "signing"));
}

/** K2: all servers serve the present step. `providerTtl`: of the DNSKEY sets of other providers. */
export function whenServed(
  state: KeyState,
  largestTtl: number,
  now: number,
  providerTtl = 0,
): KeyState {
  const settled = ({ ttlSecs, until }: Cached, present: number): Cached => {
    return { ttlSecs: present, until: Math.max(until, now + Math.max(ttlSecs, present)) };
  };
  return {
    ...state,
    servedAt: now,
    zoneTtl: settled(state.zoneTtl, largestTtl),
    dnskeyTtl: settled(atLeast(state.dnskeyTtl, providerTtl), state.policy.dnskeyTtlSecs),
    obstacles: { ...state.obstacles, servers: [] },
  };
}

function withDs(state: KeyState, change: Partial<ParentDs>): KeyState {
  const ds = { ...state.ds, ...change };
  return sameValue(ds, state.ds) ? state : { ...state, ds };
}

const larger = (a: number | null, b: number | null): number | null =>
  a === null || b === null ? (a ?? b) : Math.max(a, b);

export function withParent(state: KeyState, view: ParentView, now: number): KeyState {
  const { ds, keys } = state;
  const ttlSecs = larger(ds.ttlSecs, view.ttlSecs);
  const hasOne = keys.some(({ id, signsKeys }) => signsKeys && view.atAll.includes(id));
  const isLost = view.atAny.length === 0 && !ds.isConfirmed;
  const isKnown = view.isComplete && ds.standing !== "early";
  const standing = isKnown && hasOne ? "seen" : isKnown && isLost ? "wanted" : ds.standing;
  const seen = withDs(state, { ttlSecs, standing });
  if (!awaitsParent(state)) return seen;
  if (hasOldDs(state, view)) return withDs(seen, { changedAt: null, isConfirmed: false });
  if (!view.isComplete || ds.isConfirmed) return seen;
  const hasNew = state.isLeaving || keys.every((k) => !k.isForParent || view.atAll.includes(k.id));
  if (!hasNew) return withDs(seen, { changedAt: null });
  // Until then the parent may follow an old CDS, and be back before it is asked again.
  const isFinal = state.servedAt !== null && now >= state.dnskeyTtl.until;
  return withDs(seen, { changedAt: ds.changedAt ?? (isFinal ? now : null) });
}

function hasOldDs({ isLeaving, phase, keys }: KeyState, view: ParentView): boolean {
  if (isLeaving) return view.algorithms.length > 0;
  const staying = keys.filter(({ side }) => side !== "old").map(({ algorithm }) => algorithm);
  // Also that of an unknown key: each algorithm of the DS set must sign the zone (RFC 4035 §2.2).
  if (phase === "algorithm-ds" && view.algorithms.some((one) => !staying.includes(one)))
    return true;
  return keys.some(({ id, side }) => side === "old" && view.atAny.includes(id));
}

export interface DsConfirmation {
  readonly kind: "ds-seen" | "ds-gone";
  /** Of the DS that the parent had before. */
  readonly ttlSecs?: number | undefined;
}

/** The operator's word in place of an observation. A text says why it does not fit. */
export function withConfirmation(
  state: KeyState,
  confirmation: DsConfirmation,
  now: number,
): KeyState | string {
  const isSeen = confirmation.kind === "ds-seen";
  const { ds, phase } = state;
  if (phase === "off") return "the zone is not signed";
  if (isSeen && state.isLeaving) return "signing is being turned off, so the DS has to be removed";
  const ttlSecs = larger(ds.ttlSecs, confirmation.ttlSecs ?? null);
  const standing = ds.standing === "early" ? "early" : isSeen ? "seen" : "wanted";
  const next = { ...state, obstacles: { ...state.obstacles, parent: "" } };
  if (awaitsParent(state)) {
    const change = { changedAt: ds.changedAt ?? now, isConfirmed: true };
    return withDs(next, { ...change, standing, ttlSecs: ttlSecs ?? DS_TTL_UNKNOWN_SECS });
  }
  const isEarly = !["steady", "zsk-published", "zsk-active"].includes(phase);
  if (isEarly) return `no change of the DS is expected in phase ${phase}`;
  return withDs(next, { standing, ttlSecs });
}

/** The next phase if its time has come. K3: `isParentSeen` if all of the parent was observed just now. */
export function advanced(state: KeyState, at: Moment, isParentSeen: boolean): KeyState {
  const [row, end] = [phaseRow(state), phaseEnd(state)];
  if (row === null || end === null || at.now < end) return state;
  if (awaitsParent(state) && !isParentSeen && !state.ds.isConfirmed) return state;
  const keys = state.keys.flatMap((key) => row.change(key, state.keys) ?? []);
  return movedTo(state, { phase: row.next, keys }, at);
}

function movedTo(state: KeyState, position: Position, at: Moment): KeyState {
  const { phase, keys } = resumed(position);
  const left = state.keys.filter(({ id }) => keys.every((key) => key.id !== id));
  const removed = [...state.removed, ...left.map(({ id, tag }) => ({ id, tag }))];
  const standing = state.ds.standing === "early" ? "wanted" : state.ds.standing;
  const ds = phase === "off" ? NO_DS : { ...state.ds, standing };
  const change = { phase, keys, removed: removed.slice(-REMOVED_MAX), ds };
  return entered(state, { ...change, isLeaving: false }, at);
}

/** `made`: a key for each of `rolloverNeeds`. */
export function withRollover(
  state: KeyState,
  kind: Rollover,
  made: readonly PublicKey[],
  at: Moment,
): KeyState {
  return entered(state, rolloverStart(state, kind, made, at.now), at);
}

/** On the way back to the keys from before the rollover. A text says why there is none. */
export function withAbort(state: KeyState, at: Moment): KeyState | string {
  const position = rolloverReversal(state);
  return typeof position === "string" ? position : movedTo(state, position, at);
}

/** Without keys at once, and without a request to the parent. */
export function withoutKeys(state: KeyState, isHandedOver: boolean, at: Moment): KeyState {
  const { isHandedOver: _, ...off } = movedTo(state, { phase: "off", keys: [] }, at);
  return withNextStep(state, { ...off, ...(isHandedOver && { isHandedOver }) }, at);
}

/** A first or imported state in the place of `before`, whose records may still be cached. */
export function succeeding(before: KeyState, next: KeyState, at: Moment): KeyState {
  const merged = (a: Cached, b: Cached): Cached => atLeast(a, b.ttlSecs);
  const left = [...before.removed, ...before.keys.map(({ id, tag }) => ({ id, tag }))];
  const kept: KeyState = {
    ...next,
    removed: left.filter(({ id }) => next.keys.every((key) => key.id !== id)).slice(-REMOVED_MAX),
    zoneTtl: merged(before.zoneTtl, next.zoneTtl),
    dnskeyTtl: merged(before.dnskeyTtl, next.dnskeyTtl),
  };
  return beyond({ step: before.step, serialOffset: offsetOf(before, at) }, kept, at);
}

/** The same state with a step and a serial above those that were served. */
export function beyond(
  earlier: { readonly step: number; readonly serialOffset: number },
  state: KeyState,
  at: Moment,
): KeyState {
  const serialOffset = Math.max(offsetOf(state, at), earlier.serialOffset + SERIAL_STEP);
  const schedule = { ...state.schedule, since: at.now, serialOffset };
  return { ...state, step: Math.max(state.step, earlier.step) + 1, schedule };
}

/** The last time that a signer has written into the state. */
export function writtenAt({ since, servedAt, ds }: KeyState): number {
  return Math.max(since, servedAt ?? 0, ds.changedAt ?? 0);
}

/** A state that was written by a clock which was ahead: its waits begin again. */
export function rewound(state: KeyState, now: number): KeyState {
  const left = (until: number, leastSecs: number): number =>
    Math.min(until, now + Math.max(leastSecs, until - writtenAt(state)));
  const cached = ({ ttlSecs, until }: Cached): Cached => ({ ttlSecs, until: left(until, ttlSecs) });
  return unobserved({
    ...state,
    since: Math.min(state.since, now),
    keys: state.keys.map((key) => ({ ...key, since: Math.min(key.since, now) })),
    staleUntil: left(state.staleUntil, state.schedule.validitySecs),
    zoneTtl: cached(state.zoneTtl),
    dnskeyTtl: cached(state.dnskeyTtl),
  });
}
