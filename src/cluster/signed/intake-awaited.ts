// SPDX-License-Identifier: Apache-2.0
/**
 * Ends the core's wait for signed zones and for the signatures of new steering. The words and the
 * invariants T1 to T4 are in intake.ts.
 */

import { fault } from "../../base/common/faults.ts";
import { listUncoveredZones } from "../../reconciler/core/signed-zones.ts";
import { NOT_ARRIVED } from "../../reconciler/desired/unserved-text.ts";
import { type Awaited, type IntakeState, reaches, TIMES } from "./intake-state.ts";
import { findTrouble } from "./intake-trouble.ts";

/**
 * Ends the wait for each zone that has arrived (T1), has taken too long (T2), or is unsigned (T4).
 */
export function settleAwaited(state: IntakeState): void {
  const { awaited, fetches, loop } = state;
  if (awaited.size === 0) return;

  const trouble = findTrouble(state);
  const ownStamp = state.own();
  for (const [apex, goal] of awaited) {
    const { faults } = fetches.statusOf(apex);
    // If this server's own stamp has fallen below the goal, the cluster was set up anew, and the goal is void.
    const target = reaches(ownStamp, goal) ? goal : ownStamp;
    const isReached = reaches(fetches.stampOf(apex), target);
    const hasArrived = isReached && fetches.isOffered(apex);

    // The wait is over if the zone is no longer wanted, or has arrived with the stamp of its goal
    // (T1). For a zone that the core waits for, `settle` reports the result to the loop; if it
    // returns false, the wait goes on.
    const isOver =
      !loop.received.has(apex) ||
      (hasArrived && (goal.isSaved || loop.received.settle(apex, faults)));
    if (isOver) {
      awaited.delete(apex);
      continue;
    }
    if (isReached) goal.reachedAt ??= state.now();

    // A zone that the source has not offered is unsigned (T4). Before the first revision every
    // stamp is reached, even without a source, and that proves nothing.
    const hasRevision = Math.min(goal.revision, ownStamp.revision) > 0;
    const isNotOffered = isReached && !hasArrived && hasRevision && trouble === "";
    if (isNotOffered && state.specOf(apex) === null && !loop.received.isSigned(apex))
      loop.received.markUnsigned(apex);

    faultIfOverdue(state, apex, goal, trouble);
  }
}

/**
 * Gives the zone a fault if it is overdue (T2). Once a fault names a cause, it stays. Only the
 * general reason NOT_ARRIVED, which is marked `isLate`, may be replaced.
 */
function faultIfOverdue(state: IntakeState, apex: string, goal: Awaited, trouble: string): void {
  if (goal.hasCause) return;
  const reason = findFaultReason(goal, trouble, state.now());
  if (reason === "" || reason === goal.reason) return;

  goal.reason = reason;
  goal.hasCause = goal.isSaved || trouble !== "";
  const missing = fault("DNSSEC_NOT_RECEIVED", NOWHERE, `zone ${apex}: ${reason}`);
  state.loop.received.settle(apex, [goal.hasCause ? missing : { ...missing, isLate: true }]);
}

/** Returns why an awaited zone gets a fault (T2); "" while it may still wait. */
function findFaultReason(
  { isSaved, since, reachedAt }: Awaited,
  trouble: string,
  now: number,
): string {
  // A saved zone is still served, so its time runs only from when the source has reached the goal
  // without offering it.
  if (isSaved) return now - (reachedAt ?? now) > TIMES.behind ? "no server has signed it" : "";
  return trouble || (now - since > TIMES.awaited ? NOT_ARRIVED : "");
}

/**
 * Makes the core refuse new steering whose signatures do not arrive (T2). The core does so if any
 * zone that lacks them has a signing fault, so one such zone is given one. `received.put` with null
 * sets a zone's status and leaves its data alone. The zone's next offer replaces the fault.
 */
export function refuseSteering(state: IntakeState): void {
  const { core, received } = state.loop;
  const trouble = findTrouble(state);

  // An earlier refusal stays while the trouble lasts. Afterwards it is withdrawn, unless an offer
  // has replaced it.
  if (state.refusal !== null) {
    const { apex, fault } = state.refusal;
    const isStillSet = core.signingFaults.get(apex) === fault;
    if (isStillSet && trouble !== "") return;
    if (isStillSet) received.put(apex, null, {});
    state.refusal = null;
  }

  const isRefused = core.steeringRefusal.length > 0;
  if (trouble === "" || !state.loop.serving.hasNewSteering() || isRefused) return;
  const apex = listUncoveredZones(core).find(received.has);
  if (apex === undefined) return;

  const detail = `${apex} is not signed for the new pools and policies: ${trouble}`;
  state.refusal = { apex, fault: fault("DNSSEC_NOT_RECEIVED", NOWHERE, detail) };
  received.put(apex, null, { signingFault: state.refusal.fault });
}

const NOWHERE = { file: "", line: 0, column: 0 } as const;
