// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the symptoms of zones that are loading, stale, failed, expired or not refreshed from their
 * primaries. The feature `troubles` collects the symptoms of all services.
 */
import { mainFault } from "../../base/common/faults.ts";
import { getShownPhase } from "../../reconciler/core/serving.ts";
import {
  isAwaitingFirstTransfer,
  type ZonePhase,
  type ZoneRecord,
} from "../../reconciler/core/state.ts";
import { faultText } from "../../reconciler/desired/unserved-text.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import type { SecondaryStatus } from "../../runtime/dataplane/transfer-link.ts";
import {
  type Symptom,
  type Symptoms,
  symptomsFromWarnings,
} from "../../state/documents/symptom.ts";

/**
 * The generator yields null, a pause, after this many loading zones. The number of pauses also
 * decides how soon the next collection begins.
 */
const ZONES_PER_PAUSE = 10;

export function* listZoneSymptoms(
  { loop, catalogs, storedZones }: Host,
  secondaries: ReadonlyMap<string, SecondaryStatus>,
  signatureSymptoms: Symptoms,
): Symptoms {
  yield* signatureSymptoms;
  yield* symptomsFromWarnings("catalogs", catalogs.warnings());
  yield* symptomsFromWarnings("stored-changes", storedZones.warnings());

  const { unsettled } = loop.core.zones;
  let count = 0;
  for (const record of unsettled.values()) {
    const [subject, phase] = [record.zone.apex, getShownPhase(loop.core, record)];
    if (record.zone.forward !== undefined || phase === "loaded") continue;

    // A zone that is loading, or waits for its first transfer, is only counted unless a transfer
    // has failed.
    const secondary = secondaries.get(subject);
    const isPending =
      phase === "loading" || (secondary !== undefined && awaitsFirstTransfer(loop, record, phase));
    if (isPending && (secondary?.lastError ?? null) === null) {
      count += 1;
      if (count % ZONES_PER_PAUSE === 0) yield null;
      continue;
    }

    yield makeUnsettledSymptom(loop, record, phase, secondary);
  }
  if (count > 0) yield { kind: "zones-loading", subject: "", details: [], figures: { count } };

  // These secondary zones are served, but their last refresh has failed.
  for (const { apex: subject, lastError, expiresAt } of secondaries.values()) {
    if (lastError === null || unsettled.has(subject)) continue;
    const expiryText =
      expiresAt === null ? [] : [`it expires at ${new Date(expiresAt).toISOString()}`];
    yield { kind: "zone-unrefreshed", subject, details: [[lastError, ...expiryText].join("; ")] };
  }
}

/** Whether a secondary zone counts as failed only because it has not been transferred yet. */
function awaitsFirstTransfer(loop: Host["loop"], record: ZoneRecord, phase: ZonePhase): boolean {
  if (phase !== "failed" || record.phase !== "failed") return false;
  return isAwaitingFirstTransfer(loop.core, { apex: record.zone.apex, faults: record.faults });
}

/** Describes a zone that is not loaded, by the error of its last transfer or else by its fault. */
function makeUnsettledSymptom(
  loop: Host["loop"],
  record: ZoneRecord,
  phase: Exclude<ZonePhase, "loaded">,
  secondary: SecondaryStatus | undefined,
): Symptom {
  const { lastError = null, expiresAt = null } = secondary ?? {};
  const fault = mainFault(record.phase === "loaded" ? loop.core.refusal : record.faults);
  let details: string[] = [];
  if (lastError !== null) details = [lastError];
  else if (fault) details = [faultText(fault)];

  const hasExpired = phase === "expired" && expiresAt !== null && expiresAt <= Date.now();
  const kindWhileLoading = record.inForce ? "zone-unrefreshed" : "zone-failed";
  const kind = phase === "loading" ? kindWhileLoading : (`zone-${phase}` as const);
  return { kind, subject: record.zone.apex, details, sinceMs: hasExpired ? expiresAt : undefined };
}
