// SPDX-License-Identifier: Apache-2.0
/**
 * Runs one check of a zone's DNSSEC keys. It observes what the key state waits for (the servers,
 * the parent's DS, or time), takes the step that is due, writes the new state to the store, and
 * returns when to check again. The rules for the steps are pure functions in src/serving/sign.
 */

import { join } from "node:path";
import type { Fault } from "../../../base/common/faults.ts";
import { reasonOf } from "../../../base/common/reason.ts";
import { sameValue } from "../../../base/common/same-value.ts";
import { isDiskFull } from "../../../cluster/fixed-texts.ts";
import { createUnsavedKeyError } from "../../../runtime/keys/key-folder.ts";
import { awaitsParent, computePhaseEnd, findPhaseRow } from "../../../serving/sign/key-phases.ts";
import { planNextRollover } from "../../../serving/sign/key-rollovers.ts";
import {
  isKeyState,
  type KeyState,
  keepIfDsMismatch,
  type Obstacles,
} from "../../../serving/sign/key-state.ts";
import {
  advanceKeyPhase,
  applyDnssecSetting,
  awaitsServers,
  clearKeyObservations,
  raiseStepAbove,
  recordServedByAll,
  recordZoneTtl,
  rewindKeyState,
  withParent,
  writtenAt,
} from "../../../serving/sign/key-steps.ts";
import { STORE_FILE } from "../../../state/store/database.ts";
import { keyRowWrite } from "../../../state/store/key-rows.ts";
import type { Zone } from "../../../steering/resource/types.ts";
import { JUMP_SECS } from "../clock.ts";
import { readChangeBase, submitKeyWrites } from "./context.ts";
import { findHolders } from "./holders.ts";
import {
  beginRollover,
  createFirstKeys,
  describeUnusableDs,
  getZoneMoment,
  recoverKeyState,
  retireSpareKeys,
} from "./new-keys.ts";
import { maintainOwnDs } from "./own-ds.ts";
import { matchDsToKeys } from "./parent.ts";
import type { Tools } from "./tools.ts";

const NEVER = Number.POSITIVE_INFINITY;
/** A parent that has the right DS is queried less often by this factor. */
const SECURE_FACTOR = 24;
/**
 * A parent with a wrong DS is queried at least this often, so that the alarm ends soon after the
 * repair.
 */
const MISMATCH_SECS = 300;
/**
 * The delays after the first and the second unanswered query to a parent. A lost packet must not
 * hide a wrong DS for long.
 */
const AGAIN_SECS = [30, 300];
/** After a restore, the parents of this many zones are queried each second. */
const RESTORED_PER_SEC = 20;
/**
 * Most servers serve a step within this time, so they are not reported as holders before it has
 * passed.
 */
const QUIET_SECS = 3;
const RETRY_SECS_MAX = 600;
/** The interval between attempts to make the first keys, after a failure on this machine. */
const REPAIR_SECS = 15;

/** Returns the seconds until the next check. A change of the row triggers a check anyway. */
export async function advanceKeyState(tools: Tools, apex: string): Promise<number> {
  const { host, book, clock } = tools.shared;
  const [base, zone, state] = [
    readChangeBase(host),
    tools.shared.zoneOf(apex),
    book.states.get(apex) ?? null,
  ];

  if (zone === undefined || (state !== null && !isKeyState(state))) {
    for (const memory of [tools.askedAt, tools.unanswered, tools.awaited]) memory.delete(apex);
    setObstacle(tools, apex, null);
    return isKeyState(state) ? maintainOwnDs(tools, apex, state, base) : NEVER;
  }

  const next =
    state === null ? await findFirstState(tools, zone) : await computeNextState(tools, zone, state);
  if (next === null) return NEVER;
  if (!isKeyState(next)) {
    setObstacle(tools, apex, next);
    const secs = typeof zone.dnssec === "object" ? zone.dnssec.parentCheckSecs : NEVER;
    return next.key === "DNSSEC_FOREIGN_DS" ? secs : Math.min(secs, REPAIR_SECS);
  }

  if (sameValue(next, state)) {
    // The DS in our own parent zone is changed only once the stored state has the TTL of the DS
    // that it replaces.
    const secs = await maintainOwnDs(tools, apex, next, base);
    return Math.min(secs, findNextCheckTime(tools, zone, next) - clock.nowSecs());
  }

  if (!clock.isTrusted() || tools.shared.isClosed) return 1;
  const askedAt = tools.askedAt.get(apex);
  // If the transaction fails, the parent's answer is lost with it. So the parent counts as not
  // asked until the commit.
  if (askedAt !== undefined) tools.askedAt.set(apex, 0);
  const isDone = await submitKeyWrites(host, base, [keyRowWrite(apex, next)]).catch((error) => {
    if (state === null && isDiskFull(reasonOf(error)))
      setObstacle(tools, apex, createDiskFullFault(tools, apex));
    throw error;
  });
  if (!isDone) return 1;
  if (askedAt !== undefined) tools.askedAt.set(apex, askedAt);
  if (next.step !== state?.step) retireSpareKeys(tools, apex, next);

  return 1;
}

/**
 * The fault when the files of the first keys were written, but the disk had no room for their row.
 */
const createDiskFullFault = ({ shared: { host } }: Tools, apex: string): Fault =>
  createUnsavedKeyError(apex, join(host.stateFolder, STORE_FILE), { code: "ENOSPC" }).fault;

function setObstacle({ shared }: Tools, apex: string, obstacle: Fault | null): void {
  if (shared.obstacles.get(apex)?.detail === obstacle?.detail) return;
  if (obstacle === null) shared.obstacles.delete(apex);
  else shared.obstacles.set(apex, obstacle);
  for (const listener of shared.listeners) listener([apex]);
}

/**
 * For a zone without a key state: recovers one from its key files, or makes its first keys. Null if
 * there is nothing to write.
 */
async function findFirstState(
  tools: Tools,
  { apex, dnssec }: Zone,
): Promise<KeyState | Fault | null> {
  const { shared } = tools;
  const isOrphan = shared.isOrphan(apex);
  const recovered =
    typeof dnssec === "object" || isOrphan ? await recoverKeyState(tools, apex) : null;
  if (recovered !== null) return recovered;

  const wasHeld = isOrphan || shared.obstacles.has(apex);
  if (typeof dnssec === "object" && !isOrphan) return createFirstKeys(tools, apex, dnssec, null);
  shared.settle(apex);
  if (wasHeld) for (const listener of shared.listeners) listener([apex]);

  // Its key folder is empty, so it is a new zone. Only the signer that makes the steps may give it
  // keys.
  if (typeof dnssec === "object") shared.due.add(apex);
  return null;
}

const HANDED_OVER =
  "its keys were handed over, so no new ones are made: set `dnssec: off`, import keys, or have the DS removed and run `azimuth dnssec confirm no-ds`";

const withObstacle = (state: KeyState, change: Partial<Obstacles>): KeyState => {
  return { ...state, obstacles: { ...state.obstacles, ...change } };
};

/** Computes the next key state of a zone. It takes at most one step. */
async function computeNextState(
  tools: Tools,
  { apex, dnssec }: Zone,
  stored: KeyState,
): Promise<KeyState> {
  const { host, largestTtls } = tools.shared;
  const getMoment = () => getZoneMoment(tools, apex);
  if (stored.keys.some(({ side }) => side === "new")) retireSpareKeys(tools, apex, stored);

  const facts = host.loop.signing.factsOf(apex);
  // The store is from a backup. Without a higher step, all servers would seem to serve it.
  if (facts !== null && facts.step > stored.step)
    return raiseStepAbove(facts, clearKeyObservations(stored), getMoment());
  // The state was written in the future, so the clock has been set back.
  if (writtenAt(stored) > getMoment().now + JUMP_SECS)
    return rewindKeyState(stored, getMoment().now);

  if (stored.phase === "off") {
    if (typeof dnssec !== "object") return withObstacle(stored, { keys: "" });
    if (stored.isHandedOver) return withObstacle(stored, { keys: HANDED_OVER });
    const next = await createFirstKeys(tools, apex, dnssec, stored);
    return isKeyState(next) ? next : withObstacle(stored, { keys: next.detail });
  }

  // Apply changes of the zone's largest TTL and of its signing policy.
  if ((largestTtls.get(apex) ?? 0) <= stored.zoneTtl.ttlSecs) largestTtls.delete(apex);
  const largestTtl = Math.max(facts?.largestTtl ?? 0, largestTtls.get(apex) ?? 0);
  let state = recordZoneTtl(applyDnssecSetting(stored, dnssec, getMoment()), largestTtl);
  if (state.step !== stored.step) return state;

  // Observe the servers and the parent, and end the phase if its wait is over.
  if (awaitsServers(state, facts?.largestTtl ?? NEVER))
    state = await observeServers(tools, apex, state);

  let isParentSeen = false;
  if (findParentDueTime(tools, apex, state) <= getMoment().now)
    [state, isParentSeen] = await observeParent(tools, apex, state);
  // The parent's answer counts only if the wait had ended before the parent was asked (K3).
  isParentSeen &&= tools.askedAt.get(apex)! >= (computePhaseEnd(state) ?? NEVER);
  state = advanceKeyPhase(state, getMoment(), isParentSeen);

  // Begin a scheduled rollover, if one is due.
  const planned = planNextRollover(state);
  if (state.step !== stored.step) return state;
  if (planned === null || planned.at > getMoment().now) return withObstacle(state, { keys: "" });
  const begun = await beginRollover(tools, apex, state, planned.kind);
  return isKeyState(begun) ? begun : withObstacle(state, { keys: begun.detail });
}

/** Starts the phase's wait if all servers serve the step. Otherwise records the holders. */
async function observeServers(tools: Tools, apex: string, state: KeyState): Promise<KeyState> {
  const { host, clock } = tools.shared;
  const phase = host.loop.core.zones.get(apex)?.phase;
  // A zone without data can never serve the CDS that asks for the removal. The parent is still awaited.
  if (state.isLeaving && (phase === "failed" || phase === "expired")) {
    return recordServedByAll(state, state.zoneTtl.ttlSecs, clock.nowSecs());
  }

  const facts = host.loop.signing.factsOf(apex);
  const { texts, providerTtl } = await findHolders(tools, apex, state);
  const now = clock.nowSecs();
  if (texts.length === 0 && facts !== null)
    return recordServedByAll(state, facts.largestTtl, now, providerTtl);

  const isShown = findPhaseRow(state) !== null && now - state.since >= QUIET_SECS;
  return isShown ? withObstacle(state, { servers: texts }) : state;
}

/**
 * Queries the parent for the DS. Returns the updated state, and whether all its servers answered.
 */
async function observeParent(
  tools: Tools,
  apex: string,
  before: KeyState,
): Promise<[KeyState, boolean]> {
  const { now } = getZoneMoment(tools, apex);
  const answers = await tools.parents.ask(apex, before.policy);
  tools.askedAt.set(apex, now);
  const view = matchDsToKeys(answers, apex, before.keys);
  const state = withParent(before, view, getZoneMoment(tools, apex).now);

  if (view.isComplete) tools.unanswered.delete(apex);
  else tools.unanswered.set(apex, (tools.unanswered.get(apex) ?? 0) + 1);
  // If no server of the parent answers, an earlier mismatch stays.
  const mismatch =
    answers.sets.length === 0
      ? keepIfDsMismatch(state.obstacles.parent)
      : await describeUnusableDs(tools, apex, state, answers);

  const isAwaited = awaitsParent(state) ? !state.ds.isConfirmed : state.ds.standing === "wanted";
  const command = `azimuth dnssec confirm ${state.isLeaving ? "no-ds" : "ds"} ${apex}`;
  const unseen = `the parent cannot be observed (${answers.trouble}). Set \`parents\`, or run \`${command}\` when it has made the change`;
  const parent = mismatch || (isAwaited && !view.isComplete ? unseen : "");
  return [withObstacle(state, { parent }), view.isComplete];
}

function chooseParentInterval(tools: Tools, apex: string, state: KeyState): number {
  const { policy, ds, obstacles } = state;
  if (keepIfDsMismatch(obstacles.parent) !== "")
    return Math.min(policy.parentCheckSecs, MISMATCH_SECS);
  const againSecs = AGAIN_SECS[(tools.unanswered.get(apex) ?? 0) - 1];
  if (againSecs !== undefined) return Math.min(policy.parentCheckSecs, againSecs);

  const isSecure = ds.standing === "seen" && !awaitsParent(state) && obstacles.parent === "";
  const isRare =
    isSecure && !tools.unanswered.has(apex) && tools.parents.ownOf(apex, policy) === null;
  return policy.parentCheckSecs * (isRare ? SECURE_FACTOR : 1);
}

/**
 * The seconds until the first query to the parent after a start. Zones that wait for nothing are
 * spread over the interval.
 */
function chooseFirstDelay(
  { shared, startedAt }: Tools,
  apex: string,
  state: KeyState,
  interval: number,
) {
  if (awaitsParent(state)) return 0;
  // Old keys that the saved table lacks come from a backup. The DS may have changed since, so it is
  // checked soon.
  const isRestored = state.since < startedAt && !shared.host.loop.signing.signedAtStart.has(apex);
  const span = isRestored ? Math.floor(shared.book.states.size / RESTORED_PER_SEC) : interval;
  return Math.ceil(Math.random() * Math.min(span, interval));
}

/**
 * When to query the parent next: after the interval, or earlier if a wait that depends on it ends.
 */
function findParentDueTime(tools: Tools, apex: string, state: KeyState): number {
  const { askedAt, shared } = tools;
  const [isAwaited, interval] = [awaitsParent(state), chooseParentInterval(tools, apex, state)];
  const last =
    askedAt.get(apex) ??
    shared.clock.nowSecs() - interval + chooseFirstDelay(tools, apex, state, interval);
  askedAt.set(apex, last);
  const ends = isAwaited ? [state.since, state.dnskeyTtl.until, computePhaseEnd(state) ?? 0] : [];
  return Math.min(last + interval, ...ends.filter((end) => end > last));
}

function findNextCheckTime(tools: Tools, { apex, dnssec }: Zone, state: KeyState): number {
  const now = tools.shared.clock.nowSecs();
  const longest = Math.min(state.policy.parentCheckSecs, RETRY_SECS_MAX);
  // The longer a phase has lasted, the less often it is checked.
  const retryAt = now + Math.max(1, Math.min((now - state.since) / 4, longest));

  if (state.phase === "off") return typeof dnssec === "object" ? retryAt : NEVER;
  const largestTtl = tools.shared.host.loop.signing.factsOf(apex)?.largestTtl ?? NEVER;
  const [end, planned] = [computePhaseEnd(state) ?? NEVER, planNextRollover(state)?.at ?? NEVER];
  return Math.min(
    awaitsServers(state, largestTtl) ? retryAt : NEVER,
    findParentDueTime(tools, apex, state),
    end > now || !awaitsParent(state) ? end : NEVER,
    state.obstacles.keys === "" ? planned : retryAt,
  );
}
