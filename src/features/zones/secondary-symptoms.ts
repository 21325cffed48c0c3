// SPDX-License-Identifier: Apache-2.0
/**
 * Reports zones whose secondaries do not get the data that this server answers with: their
 * transfers are refused because of steered names, or the records have changed without a new serial.
 * The symptoms go to the list of troubles.
 */

import { listUnraisedSerials } from "../../reconciler/jobs/unraised-serials.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { Symptom } from "../../state/documents/symptom.ts";

const RESTEERED = "its steered names have other records, but the serial is the same";

/**
 * `refused` has, by apex, the last secondary that was refused because of the zone's steered names.
 * An entry is deleted here once the zone's settings no longer cause the refusal.
 */
export function* listSecondarySymptoms(
  { loop, review }: Pick<Host, "loop" | "review">,
  refused: Map<string, string>,
): Iterable<Symptom> {
  for (const [subject, client] of refused) {
    const zone = loop.core.zones.get(subject)?.zone;
    const isStillRefused =
      zone !== undefined &&
      zone.steered.length > 0 &&
      zone.transfer.steered === "refuse" &&
      zone.transfer.allowTransfer.length > 0;
    if (isStillRefused) yield { kind: "secondary-refused", subject, details: [`${client} asked`] };
    else refused.delete(subject);
  }

  for (const { apex, detail } of listUnraisedSerials(loop))
    yield { kind: "secondary-behind", subject: apex, details: [detail] };
  for (const apex of review.listStaleZones())
    yield { kind: "secondary-behind", subject: apex, details: [RESTEERED] };
}
