// SPDX-License-Identifier: Apache-2.0
/**
 * Finds out why signed zones do not arrive, reports it, and leaves a source that does not deliver
 * (T3). The head of intake.ts explains "failure" and "trouble", and has the invariants.
 */

import { computeBackoff } from "../../base/common/backoff.ts";
import type { Fault } from "../../base/common/faults.ts";
import { listText } from "../../base/common/list-text.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { type IntakeState, reaches, TIMES } from "./intake-state.ts";

/** Resolves when the request may be repeated. */
export function noteFailure(
  state: IntakeState,
  request: "offers" | "pieces",
  error: unknown,
): Promise<void> {
  const { since = state.now() } = state.failures.get(request) ?? {};
  state.failures.set(request, { reason: reasonOf(error), since });
  // The source is left after half the time at which the failure would be reported.
  if (!state.isClosed && state.now() - since > TIMES.failing / 2) switchSource(state);
  return state.pause(TIMES.again);
}

/**
 * Leaves a source that does not deliver (T3). A healthy source resets the pause between switches.
 */
export function judgeSource(state: IntakeState): void {
  if (state.sourceTrouble !== "" || behindMs(state) > TIMES.switchMin || lacksKey(state)) {
    switchSource(state);
    return;
  }

  const isHealthy = state.failures.size === 0 && behindMs(state) === 0;
  if (isHealthy && state.now() > (state.nextSwitch?.at ?? 0)) state.nextSwitch = null;
}

/** Asks the cluster thread for another source, unless the last switch was too recent (T3). */
function switchSource(state: IntakeState): void {
  if (state.nextSwitch !== null && state.now() < state.nextSwitch.at) return;

  const count = (state.nextSwitch?.count ?? 0) + 1;
  const waitMs = computeBackoff(count, { min: TIMES.switchMin, max: TIMES.switchMax });
  state.nextSwitch = { at: state.now() + waitMs, count };
  state.ask({ kind: "turn" }).catch(() => {});
}

/** A signer without the key cannot renew the zone, but another signer may have the key (T3). */
function lacksKey({ loop }: IntakeState): boolean {
  const isKeyFault = ({ key }: Fault): boolean => key.startsWith("DNSSEC_KEY_");
  return loop.core.signingFaults.values().some(isKeyFault);
}

/** The time without progress towards the goal. A large zone may take any time while its pieces keep coming. */
function behindMs(state: IntakeState): number {
  const { goal, fetches, now } = state;
  return isGoalOver(state) ? 0 : now() - Math.max(goal.since, fetches.busyAt());
}

/** A goal also ends with a later revision. That may repair the cause of the delay, so it gets its own time. */
export function isGoalOver({ goal, fetches, own }: IntakeState): boolean {
  return reaches(fetches.stampOf(), goal) || own().revision > goal.revision;
}

/** A lasting failure of requests, or else the trouble of a source that has our revision; "" for neither. */
export function findFailure(state: IntakeState): string {
  for (const { reason, since } of state.failures.values())
    if (reason !== "" && state.now() - since > TIMES.failing) return reason;
  return state.sourceRevision >= state.own().revision ? state.sourceTrouble : "";
}

/** As `findFailure`, but a source that stays behind for too long counts too. */
export function findTrouble(state: IntakeState): string {
  return findFailure(state) || (behindMs(state) > TIMES.behind ? state.fetches.obstacle() : "");
}

/** Why the changed records of one zone do not arrive. A signer that is late with one large zone still sends the others. */
export function findRowsTrouble(state: IntakeState, apex: string): string {
  const isUpToDate =
    !state.awaited.has(apex) && state.fetches.stampOf(apex).version >= state.goal.version;
  return isUpToDate ? findFailure(state) : findTrouble(state);
}

export const notReceived = (reason: string): string => `signed zones are not received: ${reason}`;

/** The most zones that a warning names. */
const NAMED_MAX = 5;

export function describeTrouble(state: IntakeState): string {
  const trouble = findTrouble(state);
  if (trouble === "") return "";

  const { core, received } = state.loop;
  const unserved = core.zones.unsettled
    .values()
    .filter(({ zone, inForce }) => !inForce && received.has(zone.apex))
    .map(({ zone }) => zone.apex)
    .toArray();
  const named = unserved.length === 0 ? "" : ` (not served: ${listText(unserved, NAMED_MAX)})`;
  return `${notReceived(trouble)}${named}`;
}

export function logTrouble(state: IntakeState): void {
  const trouble = findTrouble(state);
  if (trouble !== "" && state.loggedTrouble === "") state.log.warn(notReceived(trouble));
  else if (trouble === "" && state.loggedTrouble !== "")
    state.log.info("signed zones are received again");
  state.loggedTrouble = trouble;
}
