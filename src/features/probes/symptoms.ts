// SPDX-License-Identifier: Apache-2.0
/**
 * Finds problems of endpoints that do not affect their health, for the list of troubles: expiring
 * certificates, unknown loads, and failures of probes that only observe.
 */

import type { CoreView } from "../../reconciler/core/state.ts";
import { warnAtMs } from "../../reconciler/reload/expiries.ts";
import type { Symptom } from "../../state/documents/symptom.ts";
import { probeIdOf } from "../../steering/health/targets.ts";
import { describeEndpointLoad } from "../../steering/planning/loads.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { listVisibleEndpoints } from "../../steering/rules/endpoints.ts";
import type { Observed } from "./observed.ts";

/**
 * The earliest warning before an expiry. Certificates of endpoints are renewed by others, often
 * late.
 */
const WARN_MS_MAX = 7 * 86_400_000;

export function* listEndpointSymptoms(
  core: CoreView,
  observed: Observed,
  nowMs: number,
): Generator<Symptom> {
  const { endpoints, targets, verdicts } = servingConfiguration(core);
  const expiring = findExpiringCertificates(core, nowMs);
  const hasLoads = core.loadTable.plan.endpoints.size > 0;
  if (expiring.size === 0 && !hasLoads && targets.observed.length === 0) return;

  for (const [i, { id: subject }] of listVisibleEndpoints(endpoints).entries()) {
    const { v4, v6, whole } = targets.endpoints.get(subject) ?? {};
    const [expiry] =
      expiring.size === 0
        ? []
        : [v4, v6, whole].flat().flatMap((key) => expiring.get(key ?? "") ?? []);
    if (expiry !== undefined) {
      const isCritical = expiry.toMs < nowMs;
      const details = [
        `it ${isCritical ? "expired" : "expires"} at ${new Date(expiry.toMs).toISOString()}`,
      ];
      yield { kind: "endpoint-certificate", subject, details, isCritical, sinceMs: expiry.sinceMs };
    }

    // The other symptoms would only repeat that the endpoint is not up.
    if (verdicts[i]?.status !== "up") continue;
    const load = describeEndpointLoad(core.loadTable, subject);
    if (load !== null && load.fact === null) {
      yield { kind: "load-unknown", subject, details: load.refusal ? [load.refusal.reason] : [] };
    }

    const details = observed
      .of(subject)
      .flatMap(({ target, track }) =>
        track.status === "down" ? `${probeIdOf(target.probe)}: ${track.reason}` : [],
      );
    if (details.length > 0) yield { kind: "probe-observes", subject, details };
  }
}

function findExpiringCertificates({ tracks }: CoreView, nowMs: number) {
  const expiring = new Map<string, { readonly toMs: number; readonly sinceMs: number }>();
  for (const [key, { certificate }] of tracks) {
    if (certificate === null) continue;
    const toMs = 1000 * certificate.toSecs;
    const sinceMs = Math.max(toMs - WARN_MS_MAX, warnAtMs(1000 * certificate.fromSecs, toMs));
    if (sinceMs <= nowMs) expiring.set(key, { toMs, sinceMs });
  }
  return expiring;
}
