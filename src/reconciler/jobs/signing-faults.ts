// SPDX-License-Identifier: Apache-2.0
/**
 * Records why a zone is not signed as wanted, and reports that to the core, the log and the
 * listeners of signing.ts.
 */

import type { Fault } from "../../base/common/faults.ts";
import type { ReadyZone } from "../../serving/table/packed-zone.ts";
import { NEVER, type SigningTrouble } from "../core/zone-work.ts";
import { logFaults } from "./log-faults.ts";
import { type LoopParts } from "./parts.ts";
import type { Work } from "./queue.ts";

export interface FaultParts extends LoopParts {
  readonly faultListeners: ((apex: string) => void)[];
}

/** The pause after a failure whose end no event will report. Milliseconds. */
export const RETRY_MS = 30_000;

export function getOrCreateTrouble(work: Work): SigningTrouble {
  work.signing ??= {
    fault: null,
    steeringFault: null,
    refused: null,
    notBefore: 0,
    retryAt: NEVER,
  };
  return work.signing;
}

/**
 * Replaces the signing fault that a zone shows. Its draft was dropped for an earlier reason and is not built again,
 * so the status would otherwise keep that reason.
 */
export function restateFault(
  parts: FaultParts,
  { apex, draft, blocked, signing }: Work,
  newFault: Fault,
): void {
  const record = parts.core.zones.get(apex);
  const isDraftDropped = draft === null && blocked?.by === "signing";
  if (!isDraftDropped || record === undefined || record.compiling) return;

  const earlierDetail = signing?.fault?.detail;
  if (earlierDetail === newFault.detail) return;
  const showsEarlierFault = record.faults.some(({ detail }) => detail === earlierDetail);
  if (!showsEarlierFault) return;

  const faults = record.faults.map((shown) => (shown.detail === earlierDetail ? newFault : shown));
  parts.last.compilations += 1;
  parts.feed({ kind: "zone-compiled", now: parts.now(), apex, built: null, faults });
}

/**
 * Reports the zone's steering fault to the core, with a newly signed version if `built` is not
 * null. The core then schedules a publication.
 */
export function reportSigned(
  { feed, now }: FaultParts,
  { apex, signing }: Work,
  built: ReadyZone | null,
): void {
  feed({ kind: "zone-signed", now: now(), apex, built, fault: signing?.steeringFault ?? null });
}

/**
 * Records why the zone is not signed as wanted; null clears that. `steeringFault` is the fault for
 * which the core refuses new steering. It is the same one, unless the caller passes null.
 */
export function setFault(
  parts: FaultParts,
  work: Work,
  newFault: Fault | null,
  steeringFault = newFault,
): void {
  const trouble = getOrCreateTrouble(work);
  // No event reports the end of such a failure, so it is retried after a pause.
  if (newFault?.key === "DNSSEC_FAILED") trouble.retryAt = parts.now() + RETRY_MS;

  const isFaultChanged = trouble.fault?.detail !== newFault?.detail;
  const isSteeringFaultChanged = trouble.steeringFault?.detail !== steeringFault?.detail;
  if (!isFaultChanged && !isSteeringFaultChanged) return;

  trouble.fault = newFault;
  trouble.steeringFault = steeringFault;
  if (isFaultChanged && newFault !== null) logFaults(parts.log, `zone ${work.apex}`, [newFault]);
  reportSigned(parts, work, null);
  if (isFaultChanged) for (const listener of parts.faultListeners) listener(work.apex);
}

/**
 * Clears the signing fault and returns true. It returns false if the fault must stay, because a
 * later version or later steering is still not signed.
 */
export function clearFault(parts: FaultParts, work: Work): boolean {
  // `refused` is a desired state that the zone could not be signed for.
  const hasRefusedSteering = Boolean(work.signing?.refused);
  const isDraftDropped = work.blocked?.by === "signing";
  if (hasRefusedSteering || isDraftDropped) return false;
  if (work.signing !== null) setFault(parts, work, null);
  return true;
}
