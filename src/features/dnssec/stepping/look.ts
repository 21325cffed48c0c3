// SPDX-License-Identifier: Apache-2.0
/**
 * Runs one check of a zone's DNSSEC keys. It observes what the key state waits for (the servers,
 * the parent's DS, or time), takes the step that is due, writes the new state to its row in the
 * store, and returns when to check again. The rules for the steps are pure functions in
 * src/serving/sign. A rollover goes through phases. Each begins with a step, a change of what is
 * served, which `state.step` counts; it then waits for caches or for the parent. An obstacle is a
 * text for the operator on what blocks the next step. A holder is a server that does not serve the
 * present step yet. Times are UNIX seconds, by the clock that signing trusts.
 */

import { join } from "node:path";
import type { Fault } from "../../../base/common/faults.ts";
import { reasonOf } from "../../../base/common/reason.ts";
import { sameValue } from "../../../base/common/same-value.ts";
import { createUnsavedKeyError } from "../../../runtime/keys/key-folder.ts";
import { withParent } from "../../../serving/sign/key-parent.ts";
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
/** The longest interval between the checks of a zone that waits for servers, or has an obstacle. */
const RETRY_SECS_MAX = 600;
/** The longest interval between attempts to make the first keys. */
const REPAIR_SECS = 15;

/**
 * Checks one zone, and returns the seconds until the next check. A change of the zone's row
 * triggers a check anyway. The computed next state is one of four: null (the zone needs no keys), a
 * fault (retry later), the same as before (wait for what is due next), or a new one (store it, and
 * check again in a second).
 */
export async function advanceKeyState(tools: Tools, apex: string): Promise<number> {
  const { host, book, clock } = tools.shared;
  // `base` is the version of the store that is read here. A write fails if the row has changed
  // since. `book` has the key states of all zones.
  const [base, zone, state] = [
    readChangeBase(host),
    tools.shared.zoneOf(apex),
    book.states.get(apex) ?? null,
  ];

  // The zone is removed, or its state is unreadable. Only the DS of a removed zone may still need
  // work.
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
    // A foreign DS, one that matches no key of the zone, is checked at the usual interval.
    if (next.key === "DNSSEC_FOREIGN_DS") return secs;
    if (next.key !== "DNSSEC_NO_KEYS") return Math.min(secs, REPAIR_SECS);

    // A silent parent may be a zone of this server that is still being compiled.
    const count = tools.unanswered.get(apex) ?? 0;
    tools.unanswered.set(apex, count + 1);
    return Math.min(secs, 2 ** count, REPAIR_SECS);
  }

  if (sameValue(next, state)) {
    // If the parent is a zone of this server, update the DS there. This waits for an unchanged
    // state, so that the store already has the TTL of the DS that is replaced.
    const secs = await maintainOwnDs(tools, apex, next, base);
    return Math.min(secs, findNextCheckTime(tools, zone, next) - clock.nowSecs());
  }

  // Write nothing after a jump of the clock, or while the server stops.
  if (!clock.isTrusted() || tools.shared.isClosed) return 1;
  const askedAt = tools.askedAt.get(apex);
  // If the transaction fails, the parent's answer is lost with it. So the parent counts as not
  // asked (time 0) until the commit.
  if (askedAt !== undefined) tools.askedAt.set(apex, 0);
  const isDone = await submitKeyWrites(host, base, [keyRowWrite(apex, next)]).catch((error) => {
    // The first words are those of SQLite, the second those of `reasonOf`.
    if (state === null && /disk is full|no space left/.test(reasonOf(error)))
      setObstacle(tools, apex, createDiskFullFault(tools, apex));
    throw error;
  });
  if (!isDone) return 1;
  if (state === null) tools.unanswered.delete(apex);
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
  // An orphan has a key folder, but no state in the store. `dnssec` is an object if the zone has a
  // signing policy.
  const isOrphan = shared.isOrphan(apex);
  const recovered =
    typeof dnssec === "object" || isOrphan ? await recoverKeyState(tools, apex) : null;
  if (recovered !== null) return recovered;

  // An orphan, or a zone with an obstacle, is not signed. `settle` clears both marks, and the
  // listeners then decide anew how to sign the zone.
  const wasHeld = isOrphan || shared.obstacles.has(apex);
  if (typeof dnssec === "object" && !isOrphan) return createFirstKeys(tools, apex, dnssec, null);
  shared.settle(apex);
  if (wasHeld) for (const listener of shared.listeners) listener([apex]);

  // A zone with a policy gets here only as an orphan with an empty key folder, so it is simply a
  // new zone. It is queued again instead of getting keys now: every signer checks its orphans, but
  // only the one that makes the steps may create keys.
  if (typeof dnssec === "object") shared.due.add(apex);
  return null;
}

const HANDED_OVER =
  "its keys were handed over, so no new ones are made: set `dnssec: off`, import keys, or have the DS removed and run `azimuth dnssec confirm no-ds`";

const withObstacle = (state: KeyState, change: Partial<Obstacles>): KeyState => {
  return { ...state, obstacles: { ...state.obstacles, ...change } };
};

/**
 * Computes the next key state of a zone. It takes at most one step, so it returns as soon as `step`
 * has risen. `{ keys: "" }` clears the obstacle about keys.
 */
async function computeNextState(
  tools: Tools,
  { apex, dnssec }: Zone,
  stored: KeyState,
): Promise<KeyState> {
  const { host, largestTtls } = tools.shared;
  const getMoment = () => getZoneMoment(tools, apex);
  // A key of the side "new" shows that a rollover has begun. Keys that this signer has made for it
  // in vain (spare keys) are no longer needed.
  if (stored.keys.some(({ side }) => side === "new")) retireSpareKeys(tools, apex, stored);

  const facts = host.loop.signing.factsOf(apex);
  // This server serves a later step than the store has, so the store is from a backup. Raise the
  // step, or all servers would seem to serve it already.
  if (facts !== null && facts.step > stored.step)
    return raiseStepAbove(facts, clearKeyObservations(stored), getMoment());
  // The state was written in the future, so the clock has been set back.
  if (writtenAt(stored) > getMoment().now + JUMP_SECS)
    return rewindKeyState(stored, getMoment().now);

  // Signing has ended. With a policy it begins again, unless another signer has taken the zone
  // over.
  if (stored.phase === "off") {
    if (typeof dnssec !== "object") return withObstacle(stored, { keys: "" });
    if (stored.isHandedOver) return withObstacle(stored, { keys: HANDED_OVER });
    const next = await createFirstKeys(tools, apex, dnssec, stored);
    return isKeyState(next) ? next : withObstacle(stored, { keys: next.detail });
  }

  // Apply changes of the zone's largest TTL and of its signing policy. `largestTtls` keeps a TTL
  // that was served until the stored state has it.
  if ((largestTtls.get(apex) ?? 0) <= stored.zoneTtl.ttlSecs) largestTtls.delete(apex);
  const largestTtl = Math.max(facts?.largestTtl ?? 0, largestTtls.get(apex) ?? 0);
  let state = recordZoneTtl(applyDnssecSetting(stored, dnssec, getMoment()), largestTtl);
  if (state.step !== stored.step) return state;

  if (awaitsServers(state, facts?.largestTtl ?? NEVER))
    state = await observeServers(tools, apex, state);

  let isParentSeen = false;
  if (findParentDueTime(tools, apex, state) <= getMoment().now)
    [state, isParentSeen] = await observeParent(tools, apex, state);
  // A key is removed only after the parent was seen without its DS. So the parent's answer counts
  // only if it was asked after the end of the phase's wait.
  isParentSeen &&= tools.askedAt.get(apex)! >= (computePhaseEnd(state) ?? NEVER);
  state = advanceKeyPhase(state, getMoment(), isParentSeen);

  const planned = planNextRollover(state);
  if (state.step !== stored.step) return state;
  if (planned === null || planned.at > getMoment().now) return withObstacle(state, { keys: "" });
  const begun = await beginRollover(tools, apex, state, planned.kind);
  return isKeyState(begun) ? begun : withObstacle(state, { keys: begun.detail });
}

/**
 * Starts the phase's wait if all servers serve the step. Otherwise records the holders, those that
 * do not.
 */
async function observeServers(tools: Tools, apex: string, state: KeyState): Promise<KeyState> {
  const { host, clock } = tools.shared;
  // The state of the zone's data on this server, not the phase of the rollover.
  const loadPhase = host.loop.core.zones.get(apex)?.phase;
  // `isLeaving`: `dnssec: off` is under way. A zone without data can never serve the CDS that asks
  // for the removal of the DS, so it counts as served. The parent is still awaited.
  if (state.isLeaving && (loadPhase === "failed" || loadPhase === "expired")) {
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
  // `mismatch` describes a DS that matches no usable key; it is empty if there is none. If no
  // server of the parent answers, an earlier mismatch stays.
  const mismatch =
    answers.sets.length === 0
      ? keepIfDsMismatch(state.obstacles.parent)
      : await describeUnusableDs(tools, apex, state, answers);

  // A silent parent is an obstacle only while it has to act: the phase waits for a change that the
  // operator has not confirmed, or the first DS is wanted.
  const isAwaited = awaitsParent(state) ? !state.ds.isConfirmed : state.ds.standing === "wanted";
  const command = `azimuth dnssec confirm ${state.isLeaving ? "no-ds" : "ds"} ${apex}`;
  const unseen = `the parent cannot be observed (${answers.trouble}). Set \`parents\`, or run \`${command}\` when it has made the change`;
  const parent = mismatch || (isAwaited && !view.isComplete ? unseen : "");
  return [withObstacle(state, { parent }), view.isComplete];
}

/**
 * The seconds between queries to the parent. They are shorter than the policy's while the DS is
 * wrong, and after the first two unanswered queries. They are longer while the DS is right and
 * nothing waits, unless the parent is a zone of this server.
 */
function chooseParentInterval(tools: Tools, apex: string, state: KeyState): number {
  const { policy, ds, obstacles } = state;
  if (keepIfDsMismatch(obstacles.parent) !== "")
    return Math.min(policy.parentCheckSecs, MISMATCH_SECS);
  const againSecs = AGAIN_SECS[(tools.unanswered.get(apex) ?? 0) - 1];
  if (againSecs !== undefined) return Math.min(policy.parentCheckSecs, againSecs);

  const isSecure = ds.standing === "seen" && !awaitsParent(state) && obstacles.parent === "";
  const canAskRarely =
    isSecure && !tools.unanswered.has(apex) && tools.parents.ownOf(apex, policy) === null;
  return policy.parentCheckSecs * (canAskRarely ? SECURE_FACTOR : 1);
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
  // Keys from before the start, for a zone that the saved table did not have signed, come from a
  // backup. The DS may have changed since, so such zones are checked soon, `RESTORED_PER_SEC` in
  // each second.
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
  // Without an earlier query, a time for one is made up and kept, so that the first is due after
  // `chooseFirstDelay`.
  const lastAskedAt =
    askedAt.get(apex) ??
    shared.clock.nowSecs() - interval + chooseFirstDelay(tools, apex, state, interval);
  askedAt.set(apex, lastAskedAt);
  // While the parent is awaited, it is also asked when the phase begins, when the old DNSKEY TTL
  // has run out, and when the phase's wait ends.
  const ends = isAwaited ? [state.since, state.dnskeyTtl.until, computePhaseEnd(state) ?? 0] : [];
  return Math.min(lastAskedAt + interval, ...ends.filter((end) => end > lastAskedAt));
}

/**
 * Returns the time of the next check, the earliest of four: a retry while servers are awaited; the
 * next query to the parent; the end of the phase, unless that has passed and only the parent is
 * missing; and the planned rollover, or a retry if its keys could not be made.
 */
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
