// SPDX-License-Identifier: Apache-2.0
/**
 * The changes of a zone's key state that an operator requests: roll (begin a rollover), abort it,
 * forget the keys, confirm a change of the DS, and import ("adopt") keys. Each is a function from
 * the present state to the next, which `changeKeyState` applies. Any signer can make them, not only
 * the one that makes the automatic steps. Keys are "handed over" when another signer has taken the
 * zone, so that the parent may keep their DS.
 */

import type { Fault } from "../../../base/common/faults.ts";
import { attempts } from "../../../base/system/attempts.ts";
import type { KeyPair } from "../../../runtime/keys/key-pair.ts";
import {
  applyDsConfirmation,
  type DsConfirmation,
  withParent,
} from "../../../serving/sign/key-parent.ts";
import { findRolloverRefusal, type Rollover } from "../../../serving/sign/key-rollovers.ts";
import { isKeyState, type KeyState, signingKeyIds } from "../../../serving/sign/key-state.ts";
import {
  abortKeyRollover,
  dropAllZoneKeys,
  recordServedByAll,
  replaceKeyState,
} from "../../../serving/sign/key-steps.ts";
import { decodeKeyState, keyRowWrite } from "../../../state/store/key-rows.ts";
import { type Outcome, readChangeBase, submitKeyWrites } from "./context.ts";
import {
  beginRollover,
  createFirstKeys,
  getZoneMoment,
  raiseAboveServed,
  recoverKeyState,
  retireSpareKeys,
  saveNewKeys,
} from "./new-keys.ts";
import { matchDsToKeys } from "./parent.ts";
import { askFleet, createRosterWrite, listPresentServers, readRoster } from "./roster.ts";
import type { Tools } from "./tools.ts";

/**
 * Gets the zone's key state, or null if it has none. Returns the next state, or a fault or string
 * as the reason for a refusal. Null or the same state changes nothing.
 */
export type Change = (state: KeyState | null) => Promise<KeyState | Fault | string | null>;

const TRIES = 5;
const DONE: Outcome = { kind: "done" };
const BUSY: Outcome = {
  kind: "unavailable",
  reason: "the request conflicted with other changes: try again",
};
const refused = (reason: string): Outcome => ({ kind: "refused", reason });
const describeNoKeys = (apex: string): string => `${apex} has no keys`;

/** Applies a change to the latest state in the store, and tries again after a conflict. */
export async function changeKeyState(tools: Tools, apex: string, change: Change): Promise<Outcome> {
  const { host, book } = tools.shared;
  for await (const _ of attempts({ count: TRIES })) {
    // Make sure that this server's store has all that the cluster has agreed on, and read it.
    await host.transfer.store({ method: "confirm" });
    host.store.poll();
    // `base` is the version of the store, so that the write fails after another change. Without a
    // key state, `trouble` gives the fault if the states cannot be read, and otherwise null.
    const [base, state] = [readChangeBase(host), book.states.get(apex) ?? book.trouble()];
    if (state !== null && !isKeyState(state)) return refused(state.detail);

    const next = await change(state);
    if (typeof next === "string") return refused(next);
    if (next === null || next === state) return DONE;
    if (!isKeyState(next)) return refused(next.detail);

    if (await submitKeyWrites(host, base, [keyRowWrite(apex, next)])) {
      retireSpareKeys(tools, apex, next);
      return DONE;
    }
  }
  return BUSY;
}

export function createRollChange(tools: Tools, apex: string, kind: Rollover): Change {
  return async (state) => {
    if (state === null || tools.shared.zoneOf(apex) === undefined) return describeNoKeys(apex);
    return findRolloverRefusal(state, kind) || beginRollover(tools, apex, state, kind);
  };
}

export function createAbortChange(tools: Tools, apex: string): Change {
  return async (state) => {
    if (state === null) return describeNoKeys(apex);

    const answers = await tools.parents.ask(apex, state.policy);
    const moment = getZoneMoment(tools, apex);
    // Note the parent's DS before the abort, which may be the last chance to see the TTL of the new
    // DS. This view is marked as incomplete, so that it cannot end a wait.
    const view = { ...matchDsToKeys(answers, apex, state.keys), isComplete: false };
    const next = abortKeyRollover(withParent(state, view, moment.now), moment);
    if (typeof next === "string") return next;

    const stillSignsKeys = (id: string) => next.keys.some((key) => key.id === id && key.signsKeys);
    const keyWithDs = state.keys.find(
      ({ id, side }) => side === "new" && view.atAny.includes(id) && !stillSignsKeys(id),
    );
    return keyWithDs
      ? `the rollover cannot be aborted, because the parent has the DS of the new key ${keyWithDs.tag} already: let it finish, or have the parent return to the former DS first`
      : next;
  };
}

/**
 * Drops all keys of a zone, without waiting for the parent. A zone that still exists must be signed
 * by another signer by now, unless `isForced`.
 */
export function createForgetChange(tools: Tools, apex: string, isForced: boolean): Change {
  return async (state) => {
    if (state === null) return describeNoKeys(apex);
    if (state.phase === "off") return state;

    const exists = tools.shared.zoneOf(apex) !== undefined;
    // This fault means that the zone's data now comes with the signatures of another signer.
    const isReplaced = tools.shared.host.loop.signing.faultOf(apex)?.key === "DNSSEC_SOURCE_SIGNED";
    if (exists && !isReplaced && !isForced) {
      return `the keys of ${apex} are still in use: first load the zone as signed by the other signer. Or use --force (API: force=true); the last signed version is then served without changes or renewals until you load it`;
    }
    // The keys of a zone that still exists count as handed over: the parent may keep its DS.
    return dropAllZoneKeys(state, exists, getZoneMoment(tools, apex));
  };
}

/**
 * The operator states that the parent has the DS, or has none (`isGone`). There are three cases. If
 * it has none, and the zone has a policy but no keys in use, the zone gets keys. If it has none,
 * and the keys were handed over, that mark is removed. Otherwise the statement goes to the phase
 * that waits for it.
 */
export function createConfirmChange(
  tools: Tools,
  apex: string,
  confirmation: DsConfirmation,
): Change {
  return async (state) => {
    const policy = tools.shared.zoneOf(apex)?.dnssec;
    const isGone = confirmation.kind === "ds-gone";
    if (isGone && typeof policy === "object" && (state === null || state.phase === "off")) {
      const recovered = state === null ? await recoverKeyState(tools, apex) : null;
      // `true` passes on the operator's statement that no DS needs earlier keys.
      return recovered ?? createFirstKeys(tools, apex, policy, state, true);
    }

    if (state === null) return describeNoKeys(apex);
    if (isGone && state.isHandedOver)
      // `false`: the keys no longer count as handed over.
      return dropAllZoneKeys(state, false, getZoneMoment(tools, apex));

    const { now } = getZoneMoment(tools, apex);
    // `dnssec: off` (`isLeaving`) first waits until all servers serve the CDS that asks for the
    // removal of the DS; `servedAt` is null until then. Without readable keys (a fault has `place`)
    // the zone can never serve it. So if the DS is gone anyway, that wait counts as over.
    const areKeysUnreadable =
      "place" in tools.shared.keyring.privateKeysOf(apex, signingKeyIds(state));
    const canSkipWait = areKeysUnreadable && isGone && state.isLeaving && state.servedAt === null;
    const served = canSkipWait ? recordServedByAll(state, state.zoneTtl.ttlSecs, now) : state;
    return applyDsConfirmation(served, confirmation, now);
  };
}

/**
 * Gives the zone the imported state `next`. `mayReplace` allows that even if its present keys may
 * have a DS.
 */
export function createAdoptChange(
  tools: Tools,
  apex: string,
  next: KeyState,
  pairs: readonly KeyPair[],
  { mayReplace = false, isDryRun = false } = {},
): Change {
  return async (state) => {
    // Present keys may be replaced as long as the parent was never asked for their DS (standing
    // "early"). Such keys may have been made by mistake, while the parent's DS could not be seen.
    if (state !== null && state.ds.standing !== "early" && !mayReplace) {
      return `${apex} has keys already, and its parent may have a DS for them`;
    }

    if (isDryRun) return findImportRefusal(apex, next, pairs) || state;
    const refusal = findImportRefusal(apex, next, pairs) || (await saveNewKeys(tools, apex, pairs));
    if (refusal !== null) return refusal;
    if (state === null) return raiseAboveServed(tools, apex, next);
    return replaceKeyState(state, next, getZoneMoment(tools, apex));
  };
}

/** Returns why the zone could not be signed with this state and these private keys, or "". */
function findImportRefusal(apex: string, state: KeyState, pairs: readonly KeyPair[]): string {
  const published = state.keys.filter(({ isPublished }) => isPublished);
  if (!published.some(({ signsKeys }) => signsKeys)) return "no key signs the DNSKEY records";
  if (!published.some(({ signsZone }) => signsZone)) return "no key signs the zone";

  // The state must survive being stored and read again.
  const written = new TextEncoder().encode(JSON.stringify(state));
  if (!isKeyState(decodeKeyState(apex, written))) return "the state of the keys is incomplete";
  const id = signingKeyIds(state).find((signingId) =>
    pairs.every(({ key }) => key.id !== signingId),
  );
  const missing = state.keys.find((key) => key.id === id);
  return missing === undefined ? "" : `key ${missing.tag} signs, and its private part is missing`;
}

/** Records that a server or secondary is gone, so that rollovers no longer wait for it. */
export async function dismissServer(tools: Tools, name: string): Promise<Outcome> {
  const { host, clock, zones } = tools.shared;
  const fleet = await askFleet(host);
  if (listPresentServers(fleet).some((server) => server.name === name)) {
    return refused(`${name} can be reached, so it cannot be confirmed as absent`);
  }

  // Make sure that this server's store has all that the cluster has agreed on, and read it.
  await host.transfer.store({ method: "confirm" });
  host.store.poll();
  // The roster has a row in the store for each follower, and for each dismissed server.
  const [base, entry] = [readChangeBase(host), readRoster(host).get(name)];

  const absent = [...(fleet?.members ?? []), ...(fleet?.absentSubscribers ?? [])];
  // A server of the cluster or a follower: either the roster has it, or the cluster lists it. It
  // cannot be reached, as checked above.
  const isServer =
    entry?.isSecondary !== true && (!!entry || absent.some((server) => server.name === name));
  // A secondary: a remote that a zone notifies, or a host name (with a final dot) if a zone
  // notifies its NS records.
  const isNotified = Iterator.from(zones).some(
    ({ transfer }) => transfer.notify.includes(name) || (transfer.notifyNs && name.endsWith(".")),
  );
  if (!isServer && !isNotified)
    return refused(`${name} is not a server, follower or notified secondary`);

  const dismissed = { absentSince: clock.nowSecs(), isDismissed: true, isSecondary: !isServer };
  return (await submitKeyWrites(host, base, [createRosterWrite(name, dismissed)])) ? DONE : BUSY;
}
