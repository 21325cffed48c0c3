// SPDX-License-Identifier: Apache-2.0
/** Zones that are not served as they should be, for the list of troubles. */
import { mainFault } from "../../base/common/faults.ts";
import { phaseOf } from "../../reconciler/core/serving.ts";
import { isAwaited } from "../../reconciler/core/state.ts";
import { faultText } from "../../reconciler/desired/unserved-text.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { SecondaryStatus } from "../../runtime/dataplane/transfer-link.ts";
import { type Symptoms, warned } from "../../state/documents/symptom.ts";

/** Zones between two pauses. The number of pauses also decides how soon the next look begins. */
const STEP = 10;

export function* zoneSymptoms(
  { loop, catalogs, storedZones }: Host,
  secondaries: ReadonlyMap<string, SecondaryStatus>,
  ofSignatures: Symptoms,
): Symptoms {
  yield* ofSignatures;
  yield* warned("catalogs", catalogs.warnings());
  yield* warned("stored-changes", storedZones.warnings());
  const { unsettled } = loop.core.zones;
  let count = 0;
  for (const record of unsettled.values()) {
    const [subject, phase] = [record.zone.apex, phaseOf(loop.core, record)];
    if (record.zone.forward !== undefined || phase === "loaded") continue;
    const { lastError = null, expiresAt = null } = secondaries.get(subject) ?? {};
    const isFirstTransfer =
      phase === "failed" &&
      record.phase === "failed" &&
      secondaries.has(subject) &&
      isAwaited(loop.core, { apex: subject, faults: record.faults });
    if ((phase === "loading" || isFirstTransfer) && lastError === null) {
      count += 1;
      if (count % STEP === 0) yield null;
      continue;
    }
    const fault = mainFault(record.phase === "loaded" ? loop.core.refusal : record.faults);
    const details = lastError !== null ? [lastError] : fault ? [faultText(fault)] : [];
    const hasEnded = phase === "expired" && expiresAt !== null && expiresAt <= Date.now();
    const kind =
      phase !== "loading"
        ? (`zone-${phase}` as const)
        : record.inForce
          ? "zone-unrefreshed"
          : "zone-failed";
    yield { kind, subject, details, sinceMs: hasEnded ? expiresAt : undefined };
  }
  if (count > 0) yield { kind: "zones-loading", subject: "", details: [], figures: { count } };
  for (const { apex: subject, lastError, expiresAt } of secondaries.values()) {
    if (lastError === null || unsettled.has(subject)) continue;
    const end = expiresAt === null ? [] : [`it expires at ${new Date(expiresAt).toISOString()}`];
    yield { kind: "zone-unrefreshed", subject, details: [[lastError, ...end].join("; ")] };
  }
}
