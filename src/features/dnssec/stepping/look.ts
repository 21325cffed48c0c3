// SPDX-License-Identifier: Apache-2.0
/** One look at a zone: observes what its state waits for, takes the step that is due, and writes the row. */
import type { Fault } from "../../../base/faults.ts";
import { sameValue } from "../../../base/same-value.ts";
import type { Zone } from "../../../resource/types.ts";
import { awaitsParent, phaseEnd, phaseRow } from "../../../sign/key-phases.ts";
import { plannedRollover } from "../../../sign/key-rollovers.ts";
import { isKeyState, type KeyState, type Obstacles } from "../../../sign/key-state.ts";
import {
  advanced,
  awaitsServers,
  beyond,
  rewound,
  unobserved,
  whenServed,
  withParent,
  withSetting,
  withZoneTtl,
  writtenAt,
} from "../../../sign/key-steps.ts";
import { keyRowWrite } from "../../../store/key-rows.ts";
import { JUMP_SECS } from "../clock.ts";
import { baseOf, submit } from "./context.ts";
import { findHolders } from "./holders.ts";
import {
  beginRollover,
  dropSpare,
  foreignDs,
  momentOf,
  recoveredState,
  startingState,
} from "./new-keys.ts";
import { viewOf } from "./parent.ts";
import type { Tools } from "./tools.ts";

const NEVER = Number.POSITIVE_INFINITY;
/** A parent that has the DS is asked so many times more rarely. */
const SECURE_FACTOR = 24;
/** Most servers take a step within this time, so they are not named before. */
const QUIET_SECS = 3;
const RETRY_SECS_MAX = 600;
/** Between two attempts at the first keys, after a failure on this machine. */
const REPAIR_SECS = 15;

/** Returns the seconds until the next check. A changed row causes one by itself. */
export async function advanceKeyState(t: Tools, apex: string): Promise<number> {
  const { host, book, clock } = t.s;
  const [base, zone, state] = [baseOf(host), t.s.zoneOf(apex), book.states.get(apex) ?? null];
  if (zone === undefined || (state !== null && !isKeyState(state))) {
    for (const memory of [t.askedAt, t.awaited]) memory.delete(apex);
    setObstacle(t, apex, null);
    return NEVER;
  }
  const next = state === null ? await firstOf(t, zone) : await nextOf(t, zone, state);
  if (next === null) return NEVER;
  if (!isKeyState(next)) {
    setObstacle(t, apex, next);
    const secs = typeof zone.dnssec === "object" ? zone.dnssec.parentCheckSecs : NEVER;
    return next.key === "DNSSEC_FOREIGN_DS" ? secs : Math.min(secs, REPAIR_SECS);
  }
  if (sameValue(next, state)) return nextLookAt(t, zone, next) - clock.nowSecs();
  if (!clock.isTrusted() || t.s.isClosed) return 1;
  const askedAt = t.askedAt.get(apex);
  // If the transaction fails, what the parent has answered is lost with it.
  if (askedAt !== undefined) t.askedAt.set(apex, 0);
  if (!(await submit(host, base, [keyRowWrite(apex, next)]))) return 1;
  if (askedAt !== undefined) t.askedAt.set(apex, askedAt);
  if (next.step !== state?.step) dropSpare(t, apex, next);
  return 1;
}

function setObstacle({ s }: Tools, apex: string, obstacle: Fault | null): void {
  if (s.obstacles.get(apex)?.detail === obstacle?.detail) return;
  if (obstacle === null) s.obstacles.delete(apex);
  else s.obstacles.set(apex, obstacle);
  for (const listener of s.listeners) listener([apex]);
}

async function firstOf(t: Tools, { apex, dnssec }: Zone): Promise<KeyState | Fault | null> {
  const { s } = t;
  const isOrphan = s.isOrphan(apex);
  const found = typeof dnssec === "object" || isOrphan ? await recoveredState(t, apex) : null;
  if (found !== null) return found;
  const wasHeld = isOrphan || s.obstacles.has(apex);
  if (typeof dnssec === "object" && !isOrphan) return startingState(t, apex, dnssec, null);
  s.settle(apex);
  if (wasHeld) for (const listener of s.listeners) listener([apex]);
  // Its folder is empty, so it is a new zone, which is for the signer that steps.
  if (typeof dnssec === "object") s.due.add(apex);
  return null;
}

const withObstacle = (state: KeyState, change: Partial<Obstacles>): KeyState => {
  return { ...state, obstacles: { ...state.obstacles, ...change } };
};

async function nextOf(t: Tools, { apex, dnssec }: Zone, stored: KeyState): Promise<KeyState> {
  const { host, largestTtls } = t.s;
  const at = () => momentOf(t, apex);
  if (stored.keys.some(({ side }) => side === "new")) dropSpare(t, apex, stored);
  const facts = host.loop.signing.factsOf(apex);
  // The store is from a backup. Without a higher step, all servers would seem to serve it.
  if (facts !== null && facts.step > stored.step) return beyond(facts, unobserved(stored), at());
  if (writtenAt(stored) > at().now + JUMP_SECS) return rewound(stored, at().now);
  if (stored.phase === "off") {
    if (typeof dnssec !== "object") return withObstacle(stored, { keys: "" });
    const next = await startingState(t, apex, dnssec, stored);
    return isKeyState(next) ? next : withObstacle(stored, { keys: next.detail });
  }
  if ((largestTtls.get(apex) ?? 0) <= stored.zoneTtl.ttlSecs) largestTtls.delete(apex);
  const highest = Math.max(facts?.largestTtl ?? 0, largestTtls.get(apex) ?? 0);
  let state = withZoneTtl(withSetting(stored, dnssec, at()), highest);
  if (state.step !== stored.step) return state;
  if (awaitsServers(state, facts?.largestTtl ?? NEVER)) {
    const { texts, providerTtl } = await findHolders(t, apex, state);
    const isShown = phaseRow(state) !== null && at().now - state.since >= QUIET_SECS;
    if (texts.length === 0 && facts !== null) {
      state = whenServed(state, facts.largestTtl, at().now, providerTtl);
    } else if (isShown) state = withObstacle(state, { servers: texts });
  }
  let isParentSeen = false;
  if (parentDueAt(t, apex, state) <= at().now)
    [state, isParentSeen] = await observe(t, apex, state);
  // K3: the wait must have ended before the parent was asked.
  isParentSeen &&= t.askedAt.get(apex)! >= (phaseEnd(state) ?? NEVER);
  state = advanced(state, at(), isParentSeen);
  const planned = plannedRollover(state);
  if (state.step !== stored.step) return state;
  if (planned === null || planned.at > at().now) return withObstacle(state, { keys: "" });
  const begun = await beginRollover(t, apex, state, planned.kind);
  return isKeyState(begun) ? begun : withObstacle(state, { keys: begun.detail });
}

async function observe(t: Tools, apex: string, before: KeyState): Promise<[KeyState, boolean]> {
  const { now } = momentOf(t, apex);
  const answers = await t.parents.ask(apex, before.policy);
  t.askedAt.set(apex, now);
  const view = viewOf(answers, apex, before.keys);
  const state = withParent(before, view, momentOf(t, apex).now);
  const foreign = state.isLeaving ? null : await foreignDs(t, apex, state, answers);
  const isAwaited = awaitsParent(state) ? !state.ds.isConfirmed : state.ds.standing === "wanted";
  const command = `azimuth dnssec confirm ${state.isLeaving ? "no-ds" : "ds"} ${apex}`;
  const unseen = `the parent cannot be observed (${answers.trouble}). Set \`parents\`, or run \`${command}\` when it has made the change`;
  const parent = foreign?.detail ?? (isAwaited && !view.isComplete ? unseen : "");
  return [withObstacle(state, { parent }), view.isComplete];
}

function parentDueAt({ askedAt, s }: Tools, apex: string, state: KeyState): number {
  const isAwaited = awaitsParent(state);
  const isSecure = state.ds.standing === "seen" && !isAwaited && state.obstacles.parent === "";
  const interval = state.policy.parentCheckSecs * (isSecure ? SECURE_FACTOR : 1);
  // After a start, zones that wait for nothing are spread over the interval.
  const ageSecs = isAwaited ? interval : Math.floor(Math.random() * interval);
  const last = askedAt.get(apex) ?? s.clock.nowSecs() - ageSecs;
  askedAt.set(apex, last);
  const ends = isAwaited ? [state.since, state.dnskeyTtl.until, phaseEnd(state) ?? 0] : [];
  return Math.min(last + interval, ...ends.filter((end) => end > last));
}

function nextLookAt(t: Tools, { apex, dnssec }: Zone, state: KeyState): number {
  const now = t.s.clock.nowSecs();
  const longest = Math.min(state.policy.parentCheckSecs, RETRY_SECS_MAX);
  // The longer something has taken, the more rarely it is asked for.
  const retryAt = now + Math.max(1, Math.min((now - state.since) / 4, longest));
  if (state.phase === "off") return typeof dnssec === "object" ? retryAt : NEVER;
  const largestTtl = t.s.host.loop.signing.factsOf(apex)?.largestTtl ?? NEVER;
  const [end, planned] = [phaseEnd(state) ?? NEVER, plannedRollover(state)?.at ?? NEVER];
  return Math.min(
    awaitsServers(state, largestTtl) ? retryAt : NEVER,
    parentDueAt(t, apex, state),
    end > now || !awaitsParent(state) ? end : NEVER,
    state.obstacles.keys === "" ? planned : retryAt,
  );
}
