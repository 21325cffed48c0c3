// SPDX-License-Identifier: Apache-2.0
/**
 * Reports zones whose secondaries do not get the data that this server answers with: their
 * transfers are refused because of steered names, or lack the ZONEMD that they may demand.
 * It also reports the secondaries that stay behind. The symptoms go to the list of troubles.
 */

import type { Host } from "../../reconciler/service-host/service.ts";
import type { SecondarySummary } from "../../runtime/dataplane/transfer-link.ts";
import type { Symptom } from "../../state/documents/symptom.ts";
import { describeSecondaryAnswer } from "./secondary-text.ts";

/**
 * `refused` has, by apex, the last secondary that was refused because of the zone's steered names.
 * An entry is deleted here once the zone's settings no longer cause the refusal.
 */
export function* listSecondarySymptoms(
  { loop }: Pick<Host, "loop">,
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

  for (const { zone, faults } of loop.core.zones.faulty.values()) {
    const lack = faults.find(({ key }) => key === "ZONEMD_NOT_MADE");
    if (lack !== undefined && zone.transfer.allowTransfer.length > 0)
      yield { kind: "digest-missing", subject: zone.apex, details: [lack.detail] };
  }
}

/** A secondary has one symptom of each kind, however many zones it lacks. */
export function* listSerialSymptoms(
  { loop }: Pick<Host, "loop">,
  secondaries: readonly SecondarySummary[],
): Iterable<Symptom> {
  for (const { name: subject, counts, examples } of secondaries) {
    const total = Object.values(counts).reduce((sum, count) => sum + count, 0);
    for (const state of ["behind", "unknown"] as const) {
      if (counts[state] === 0) continue;

      const details = examples
        .filter((example) => example.state === state)
        .map((example) => {
          const ours = loop.core.zones.get(example.apex)?.serial ?? 0;
          return `${example.apex}: ${describeSecondaryAnswer(example, ours)}`;
        });
      const figures = { count: counts[state], total };
      yield { kind: `secondary-${state}`, subject, details, figures };
    }
  }
}
