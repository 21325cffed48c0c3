// SPDX-License-Identifier: Apache-2.0
/** The changes of a zone's key state that an operator asks for. Any signer makes them. */

import type { Fault } from "../../../base/common/faults.ts";
import { attempts } from "../../../base/system/attempts.ts";
import type { KeyPair } from "../../../runtime/keys/key-pair.ts";
import { type Rollover, rolloverRefusal } from "../../../serving/sign/key-rollovers.ts";
import { isKeyState, type KeyState, signingKeyIds } from "../../../serving/sign/key-state.ts";
import {
  type DsConfirmation,
  succeeding,
  whenServed,
  withAbort,
  withConfirmation,
  withoutKeys,
  withParent,
} from "../../../serving/sign/key-steps.ts";
import { decodeKeyState, keyRowWrite } from "../../../state/store/key-rows.ts";
import { baseOf, type Outcome, submit } from "./context.ts";
import {
  addKeys,
  beginRollover,
  beyondServed,
  dropSpare,
  momentOf,
  recoveredState,
  startingState,
} from "./new-keys.ts";
import { viewOf } from "./parent.ts";
import { askFleet, presentIn, readRoster, rosterWrite } from "./roster.ts";
import type { Tools } from "./tools.ts";

/** The next state, or why there is none. The same state changes nothing. */
export type Change = (state: KeyState | null) => Promise<KeyState | Fault | string | null>;

const TRIES = 5;
const DONE: Outcome = { kind: "done" };
const BUSY: Outcome = {
  kind: "unavailable",
  reason: "the request conflicted with other changes: try again",
};
const refused = (reason: string): Outcome => ({ kind: "refused", reason });
const unsigned = (apex: string): string => `${apex} has no keys`;

export async function changeState(t: Tools, apex: string, change: Change): Promise<Outcome> {
  const { host, book } = t.s;
  for await (const _ of attempts({ count: TRIES })) {
    await host.transfer.store({ method: "confirm" });
    host.store.poll();
    const [base, state] = [baseOf(host), book.states.get(apex) ?? book.trouble()];
    if (state !== null && !isKeyState(state)) return refused(state.detail);
    const next = await change(state);
    if (typeof next === "string") return refused(next);
    if (next === null || next === state) return DONE;
    if (!isKeyState(next)) return refused(next.detail);
    if (await submit(host, base, [keyRowWrite(apex, next)])) {
      dropSpare(t, apex, next);
      return DONE;
    }
  }
  return BUSY;
}

export function rolling(t: Tools, apex: string, kind: Rollover): Change {
  return async (state) => {
    if (state === null || t.s.zoneOf(apex) === undefined) return unsigned(apex);
    return rolloverRefusal(state, kind) || beginRollover(t, apex, state, kind);
  };
}

export function aborting(t: Tools, apex: string): Change {
  return async (state) => {
    if (state === null) return unsigned(apex);
    const answers = await t.parents.ask(apex, state.policy);
    const at = momentOf(t, apex);
    // This may be the last chance to see the TTL of the new DS.
    const view = { ...viewOf(answers, apex, state.keys), isComplete: false };
    const next = withAbort(withParent(state, view, at.now), at);
    if (typeof next === "string") return next;
    const signsOn = (id: string) => next.keys.some((key) => key.id === id && key.signsKeys);
    const needed = state.keys.find(
      ({ id, side }) => side === "new" && view.atAny.includes(id) && !signsOn(id),
    );
    return needed
      ? `the rollover cannot be aborted, because the parent has the DS of the new key ${needed.tag} already: let it finish, or have the parent return to the former DS first`
      : next;
  };
}

export function forgetting(t: Tools, apex: string, isForced: boolean): Change {
  return async (state) => {
    if (state === null) return unsigned(apex);
    if (state.phase === "off") return state;
    const exists = t.s.zoneOf(apex) !== undefined;
    const isReplaced = t.s.host.loop.signing.faultOf(apex)?.key === "DNSSEC_SOURCE_SIGNED";
    if (exists && !isReplaced && !isForced) {
      return `the keys of ${apex} are still in use: first load the zone as signed by the other signer. Or use --force (API: force=true); the last signed version is then served without changes or renewals until you load it`;
    }
    return withoutKeys(state, exists, momentOf(t, apex));
  };
}

export function confirming(t: Tools, apex: string, confirmation: DsConfirmation): Change {
  return async (state) => {
    const policy = t.s.zoneOf(apex)?.dnssec;
    const isGone = confirmation.kind === "ds-gone";
    if (isGone && typeof policy === "object" && (state === null || state.phase === "off")) {
      const found = state === null ? await recoveredState(t, apex) : null;
      return found ?? startingState(t, apex, policy, state, true);
    }
    if (state === null) return unsigned(apex);
    if (isGone && state.isHandedOver) return withoutKeys(state, false, momentOf(t, apex));
    const { now } = momentOf(t, apex);
    // Without its keys the zone can never serve the CDS that asks for the removal.
    const isStuck = "place" in t.s.keyring.privateKeysOf(apex, signingKeyIds(state));
    const isExcused = isStuck && isGone && state.isLeaving && state.servedAt === null;
    const served = isExcused ? whenServed(state, state.zoneTtl.ttlSecs, now) : state;
    return withConfirmation(served, confirmation, now);
  };
}

export function adopting(
  t: Tools,
  apex: string,
  next: KeyState,
  pairs: readonly KeyPair[],
  { mayReplace = false, isDryRun = false } = {},
): Change {
  return async (state) => {
    // Keys that nobody was told of may be replaced: the parent was not seen when they were made.
    if (state !== null && state.ds.standing !== "early" && !mayReplace) {
      return `${apex} has keys already, and its parent may have a DS for them`;
    }
    if (isDryRun) return importRefusal(apex, next, pairs) || state;
    const refusal = importRefusal(apex, next, pairs) || (await addKeys(t, apex, pairs));
    if (refusal !== null) return refusal;
    if (state === null) return beyondServed(t, apex, next);
    return succeeding(state, next, momentOf(t, apex));
  };
}

function importRefusal(apex: string, state: KeyState, pairs: readonly KeyPair[]): string {
  const published = state.keys.filter(({ isPublished }) => isPublished);
  if (!published.some(({ signsKeys }) => signsKeys)) return "no key signs the DNSKEY records";
  if (!published.some(({ signsZone }) => signsZone)) return "no key signs the zone";
  const written = new TextEncoder().encode(JSON.stringify(state));
  if (!isKeyState(decodeKeyState(apex, written))) return "the state of the keys is incomplete";
  const id = signingKeyIds(state).find((one) => pairs.every(({ key }) => key.id !== one));
  const missing = state.keys.find((key) => key.id === id);
  return missing === undefined ? "" : `key ${missing.tag} signs, and its private part is missing`;
}

export async function dismiss(t: Tools, name: string): Promise<Outcome> {
  const { host, clock, zones } = t.s;
  const fleet = await askFleet(host);
  if (presentIn(fleet).some((one) => one.name === name)) {
    return refused(`${name} can be reached, so it cannot be confirmed as absent`);
  }
  await host.transfer.store({ method: "confirm" });
  host.store.poll();
  const [base, entry] = [baseOf(host), readRoster(host).get(name)];
  const absent = [...(fleet?.members ?? []), ...(fleet?.absentSubscribers ?? [])];
  const isServer = entry?.isSecondary !== true && (!!entry || absent.some((s) => s.name === name));
  const isNotified = Iterator.from(zones).some(
    ({ transfer }) => transfer.notify.includes(name) || (transfer.notifyNs && name.endsWith(".")),
  );
  if (!isServer && !isNotified)
    return refused(`${name} is not a server, follower or notified secondary`);
  const dismissed = { absentSince: clock.nowSecs(), isDismissed: true, isSecondary: !isServer };
  return (await submit(host, base, [rosterWrite(name, dismissed)])) ? DONE : BUSY;
}
