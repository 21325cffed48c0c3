// SPDX-License-Identifier: Apache-2.0
/** Zones whose secondaries do not get what this server answers with, for the list of troubles. */

import { listUnraisedSerials } from "../../reconciler/jobs/unraised-serials.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { Symptom } from "../../state/documents/symptom.ts";

const RESTEERED = "its steered names have other records, but the serial is the same";

/** `refused`: by apex, the last secondary that was refused for the zone's steered names. Mended zones are deleted from it. */
export function* secondarySymptoms(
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
