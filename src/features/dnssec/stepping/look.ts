// SPDX-License-Identifier: Apache-2.0
/** One look at a zone: observes what its state waits for, takes the step that is due, and writes the row. */

import { join } from "node:path";
import type { Fault } from "../../../base/common/faults.ts";
import { reasonOf } from "../../../base/common/reason.ts";
import { sameValue } from "../../../base/common/same-value.ts";
import { isDiskFull } from "../../../cluster/fixed-texts.ts";
import { unsaved } from "../../../runtime/keys/key-folder.ts";
import { awaitsParent, phaseEnd, phaseRow } from "../../../serving/sign/key-phases.ts";
import { plannedRollover } from "../../../serving/sign/key-rollovers.ts";
import {
  isKeyState,
  type KeyState,
  mismatchIn,
  type Obstacles,
} from "../../../serving/sign/key-state.ts";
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
} from "../../../serving/sign/key-steps.ts";
import { STORE_FILE } from "../../../state/store/database.ts";
import { keyRowWrite } from "../../../state/store/key-rows.ts";
import type { Zone } from "../../../steering/resource/types.ts";
import { JUMP_SECS } from "../clock.ts";
import { baseOf, submit } from "./context.ts";
import { findHolders } from "./holders.ts";
import {
  beginRollover,
  dropSpare,
  momentOf,
  recoveredState,
  startingState,
  unusableDs,
} from "./new-keys.ts";
import { keepOwnDs } from "./own-ds.ts";
import { viewOf } from "./parent.ts";
import type { Tools } from "./tools.ts";

const NEVER = Number.POSITIVE_INFINITY;
/** A parent that has the DS is asked so many times more rarely. */
const SECURE_FACTOR = 24;
/** A parent with a wrong DS is asked at least so often, so that the alarm ends soon after the repair. */
const MISMATCH_SECS = 300;
/** After the first and the second silence of a parent. A lost packet must not hide a wrong DS for long. */
const AGAIN_SECS = [30, 300];
/** After a restore, the parents of so many zones are asked in a second. */
const RESTORED_PER_SEC = 20;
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
    for (const memory of [t.askedAt, t.unanswered, t.awaited]) memory.delete(apex);
    setObstacle(t, apex, null);
    return isKeyState(state) ? keepOwnDs(t, apex, state, base) : NEVER;
  }
  const next = state === null ? await firstOf(t, zone) : await nextOf(t, zone, state);
  if (next === null) return NEVER;
  if (!isKeyState(next)) {
    setObstacle(t, apex, next);
    const secs = typeof zone.dnssec === "object" ? zone.dnssec.parentCheckSecs : NEVER;
    return next.key === "DNSSEC_FOREIGN_DS" ? secs : Math.min(secs, REPAIR_SECS);
  }
  if (sameValue(next, state)) {
    // Only now the row has the TTL of the DS that is replaced.
    const secs = await keepOwnDs(t, apex, next, base);
    return Math.min(secs, nextLookAt(t, zone, next) - clock.nowSecs());
  }
  if (!clock.isTrusted() || t.s.isClosed) return 1;
  const askedAt = t.askedAt.get(apex);
  // If the transaction fails, what the parent has answered is lost with it.
  if (askedAt !== undefined) t.askedAt.set(apex, 0);
  const isDone = await submit(host, base, [keyRowWrite(apex, next)]).catch((error) => {
    if (state === null && isDiskFull(reasonOf(error))) setObstacle(t, apex, unstored(t, apex));
    throw error;
  });
  if (!isDone) return 1;
  if (askedAt !== undefined) t.askedAt.set(apex, askedAt);
  if (next.step !== state?.step) dropSpare(t, apex, next);
  return 1;
}

/** The files of the first keys were written, and their row did not fit any more. */
const unstored = ({ s: { host } }: Tools, apex: string): Fault =>
  unsaved(apex, join(host.stateFolder, STORE_FILE), { code: "ENOSPC" }).fault;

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

const HANDED_OVER =
  "its keys were handed over, so no new ones are made: set `dnssec: off`, import keys, or have the DS removed and run `azimuth dnssec confirm no-ds`";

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
    if (stored.isHandedOver) return withObstacle(stored, { keys: HANDED_OVER });
    const next = await startingState(t, apex, dnssec, stored);
    return isKeyState(next) ? next : withObstacle(stored, { keys: next.detail });
  }
  if ((largestTtls.get(apex) ?? 0) <= stored.zoneTtl.ttlSecs) largestTtls.delete(apex);
  const highest = Math.max(facts?.largestTtl ?? 0, largestTtls.get(apex) ?? 0);
  let state = withZoneTtl(withSetting(stored, dnssec, at()), highest);
  if (state.step !== stored.step) return state;
  if (awaitsServers(state, facts?.largestTtl ?? NEVER))
    state = await observeServers(t, apex, state);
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

async function observeServers(t: Tools, apex: string, state: KeyState): Promise<KeyState> {
  const { host, clock } = t.s;
  const phase = host.loop.core.zones.get(apex)?.phase;
  // A zone without data can never serve the CDS that asks for the removal. The parent is still awaited.
  if (state.isLeaving && (phase === "failed" || phase === "expired")) {
    return whenServed(state, state.zoneTtl.ttlSecs, clock.nowSecs());
  }
  const facts = host.loop.signing.factsOf(apex);
  const { texts, providerTtl } = await findHolders(t, apex, state);
  const now = clock.nowSecs();
  if (texts.length === 0 && facts !== null)
    return whenServed(state, facts.largestTtl, now, providerTtl);
  const isShown = phaseRow(state) !== null && now - state.since >= QUIET_SECS;
  return isShown ? withObstacle(state, { servers: texts }) : state;
}

async function observe(t: Tools, apex: string, before: KeyState): Promise<[KeyState, boolean]> {
  const { now } = momentOf(t, apex);
  const answers = await t.parents.ask(apex, before.policy);
  t.askedAt.set(apex, now);
  const view = viewOf(answers, apex, before.keys);
  const state = withParent(before, view, momentOf(t, apex).now);
  if (view.isComplete) t.unanswered.delete(apex);
  else t.unanswered.set(apex, (t.unanswered.get(apex) ?? 0) + 1);
  // A silent parent has repaired nothing.
  const mismatch =
    answers.sets.length === 0
      ? mismatchIn(state.obstacles.parent)
      : await unusableDs(t, apex, state, answers);
  const isAwaited = awaitsParent(state) ? !state.ds.isConfirmed : state.ds.standing === "wanted";
  const command = `azimuth dnssec confirm ${state.isLeaving ? "no-ds" : "ds"} ${apex}`;
  const unseen = `the parent cannot be observed (${answers.trouble}). Set \`parents\`, or run \`${command}\` when it has made the change`;
  const parent = mismatch || (isAwaited && !view.isComplete ? unseen : "");
  return [withObstacle(state, { parent }), view.isComplete];
}

function parentInterval(t: Tools, apex: string, state: KeyState): number {
  const { policy, ds, obstacles } = state;
  if (mismatchIn(obstacles.parent) !== "") return Math.min(policy.parentCheckSecs, MISMATCH_SECS);
  const againSecs = AGAIN_SECS[(t.unanswered.get(apex) ?? 0) - 1];
  if (againSecs !== undefined) return Math.min(policy.parentCheckSecs, againSecs);
  const isSecure = ds.standing === "seen" && !awaitsParent(state) && obstacles.parent === "";
  const isRare = isSecure && !t.unanswered.has(apex) && t.parents.ownOf(apex, policy) === null;
  return policy.parentCheckSecs * (isRare ? SECURE_FACTOR : 1);
}

/** After a start, zones that wait for nothing are spread over the interval. Seconds. */
function firstDelay({ s, startedAt }: Tools, apex: string, state: KeyState, interval: number) {
  if (awaitsParent(state)) return 0;
  // Earlier keys that the saved table lacks are from a backup, and the DS may have changed since.
  const isRestored = state.since < startedAt && !s.host.loop.signing.signedAtStart.has(apex);
  const span = isRestored ? Math.floor(s.book.states.size / RESTORED_PER_SEC) : interval;
  return Math.ceil(Math.random() * Math.min(span, interval));
}

function parentDueAt(t: Tools, apex: string, state: KeyState): number {
  const { askedAt, s } = t;
  const [isAwaited, interval] = [awaitsParent(state), parentInterval(t, apex, state)];
  const last =
    askedAt.get(apex) ?? s.clock.nowSecs() - interval + firstDelay(t, apex, state, interval);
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
