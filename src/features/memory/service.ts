// SPDX-License-Identifier: Apache-2.0
/**
 * Reports the ledger of the memory budget as symptoms and metrics: recent incidents, work that is
 * set aside, and a lack of memory.
 */

import { findLedger, type Ledger } from "../../base/system/budget/ledger.ts";
import type { Incident } from "../../base/system/budget/record.ts";
import { MIB, measureAvailable, measureRoom } from "../../base/system/budget/room.ts";
import { describeWork, listSetbacks, SET_ASIDE_ENDS } from "../../base/system/budget/setbacks.ts";
import { defineService } from "../../reconciler/service-host/service.ts";
import { single } from "../../runtime/telemetry/metrics.ts";
import type { Symptom } from "../../state/documents/symptom.ts";
import { symptomsFromWarnings } from "../../state/documents/symptom.ts";

/** How long an incident is shown. A restarted thread is shown equally long. */
const INCIDENT_SHOWN_MS = 3_600_000;

export const service = defineService("memory", () => {
  const ledger = findLedger();
  if (ledger === null) return { metrics: () => [single("azimuth_work_set_aside", 0)] };

  return {
    symptoms: () => [
      ...listIncidents(ledger),
      ...symptomsFromWarnings("set-aside", listSetAside()),
      ...symptomsFromWarnings("memory-full", measureRoom() < 0 ? [describeUse(ledger)] : []),
    ],
    metrics: () => [
      single("azimuth_memory_limit_bytes", ledger.readFigure("limit")),
      single("azimuth_memory_room_bytes", Math.max(0, Math.round(measureRoom()))),
      single("azimuth_work_set_aside", listSetAside().length),
    ],
  };
});

function listIncidents(ledger: Ledger): readonly Symptom[] {
  const recent = ledger
    .readIncidents<Incident>()
    .filter(({ atMs }) => Date.now() < atMs + INCIDENT_SHOWN_MS);

  return recent.map(({ kind, atMs, running }) => ({
    kind,
    subject: "",
    sinceMs: atMs,
    details:
      running.length === 0
        ? ["no build, transfer or large request was running"]
        : running.map((work) => `${work} was running`),
  }));
}

function listSetAside(): readonly string[] {
  return listSetbacks()
    .filter(({ ends }) => ends >= SET_ASIDE_ENDS)
    .map(describeWork);
}

function describeUse(ledger: Ledger): string {
  const toMiB = (octets: number): number => Math.max(0, Math.round(octets / MIB));
  return `${toMiB(measureAvailable(ledger))} of ${toMiB(ledger.readFigure("limit"))} MiB are available`;
}
