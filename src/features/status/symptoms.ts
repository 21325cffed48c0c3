// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the symptoms of the server itself and of its configuration, for `azimuth troubles`. The
 * zones feature reports those of zones.
 */

import { type Fault, severityOf } from "../../base/common/faults.ts";
import { remembered } from "../../base/common/remembered.ts";
import {
  faultText,
  JOINING,
  ONLY_SAVED,
  refusedText,
} from "../../reconciler/desired/unserved-text.ts";
import type { ConfigurationState } from "../../reconciler/reload/config-state.ts";
import { readCertificateExpiries } from "../../reconciler/reload/expiries.ts";
import { listRefusedFiles } from "../../reconciler/reload/refused-files.ts";
import type { Host } from "../../reconciler/service-host/service.ts";
import { tableUse } from "../../runtime/dataplane/publisher.ts";
import { type Symptom, symptomsFromWarnings } from "../../state/documents/symptom.ts";
import { findSteeringPolicies } from "../../steering/planning/in-service.ts";
import { listPlaceWarnings } from "../../steering/planning/places.ts";
import { listRefutedUnused } from "../../steering/resource/check/check-unused.ts";
import { type DesiredState } from "../../steering/resource/types.ts";
import { type Reported, readSavedTableTime } from "./metrics.ts";
import { listXdpWarnings } from "./xdp.ts";
import type { RecentXdp } from "./xdp-part.ts";

export interface ServerFacts {
  readonly reported: Reported;
  readonly reasons: readonly string[];
  /** The last restart of each thread, as UNIX time in milliseconds. */
  readonly restartedAt: ReadonlyMap<string, number>;
  readonly recentXdp?: RecentXdp | null;
}

const RESTART_SHOWN_MS = 3_600_000;
/** The part of the table that may be used without a symptom. */
const TABLE_USED_MAX = 0.7;

export function listServerSymptoms(host: Host, facts: ServerFacts): readonly Symptom[] {
  const { reported, reasons, restartedAt } = facts;
  const { core, publisher } = host.loop;
  const restarts = [...restartedAt].filter(([, atMs]) => Date.now() < atMs + RESTART_SHOWN_MS);
  const { total, free } = tableUse(publisher);
  // `count` is the percentage of the table that is used.
  const figures = { count: Math.round(100 * (1 - free / total)) };
  // `core.refusal` says why a new table could not be put into force. That has its own symptom.
  const isNearlyFull = figures.count > 100 * TABLE_USED_MAX && core.refusal.length === 0;

  return [
    ...symptomsFromWarnings("not-ready", reasons),
    ...symptomsFromWarnings("store-unreadable", textToList(host.store.trouble())),
    ...symptomsFromWarnings("table-refused", core.refusal.map(faultText)),
    ...symptomsFromWarnings("disk", textToList(host.unsaved())),
    ...symptomsFromWarnings("listeners", [...reported.missing, ...listXdpWarnings(reported.xdp)]),
    ...symptomsFromWarnings("xdp-unused", facts.recentXdp?.explain(reported.listen.length) ?? []),
    ...symptomsFromWarnings("cluster", [
      ...(host.joining.isHolding() ? [JOINING] : []),
      ...listPlaceWarnings(core),
    ]),
    ...symptomsFromWarnings(
      "thread-restarted",
      restarts.map(([name, atMs]) => `${name} at ${new Date(atMs).toISOString()}`),
    ),
    ...(isNearlyFull
      ? [{ kind: "table-nearly-full", subject: "", details: [], figures } as const]
      : []),
    ...listConfigurationSymptoms(host),
  ];
}

const textToList = (text: string | null): readonly string[] => (text ? [text] : []);
const isError = (fault: Fault): boolean => severityOf(fault) === "error";

/**
 * Returns the texts of the "unused resource" warnings that are wrong for the served state. A check
 * of the files does not see uses that were made by API. The result is cached for each state.
 */
const findRefutedUnused = remembered((state: DesiredState) =>
  listRefutedUnused(state, findSteeringPolicies(state.zones)),
);

const isUsedAtRunTime = ({ key, detail }: Fault, state: DesiredState): boolean =>
  key === "CONFIG_UNUSED" && findRefutedUnused(state).has(detail);

function listConfigurationSymptoms({
  configuration: { state },
  loop: { core },
  memory,
}: Host): readonly Symptom[] {
  // `isConfigured`: a configuration is in force. `isRefused`: the last one that was read is not.
  // `isHeld`: it waits until this server has joined its cluster.
  const { faults, credentialFaults, isConfigured, isRefused, isHeld } = state;
  const mapFaults = [...core.maps.values()].flatMap((map) => map.faults);
  // The faults of a refused configuration belong to a file that is not in force, so they are not
  // shown as warnings.
  const warnings = [
    ...(isRefused ? [] : faults).filter((fault) => !isUsedAtRunTime(fault, core.desired)),
    ...[...credentialFaults, ...mapFaults].filter((fault) => !isError(fault)),
  ];

  const details = [
    ...(isConfigured ? [] : [refusedText(false)]),
    ...faults.filter(isError).map(faultText),
  ];
  const refused = {
    kind: "configuration-refused",
    subject: "",
    details,
    isCritical: !isConfigured,
  } as const;

  // The table that an earlier run saved is a symptom in two cases. In the first, there is no
  // configuration, and neither a refusal nor a hold explains that.
  const isOnlySaved = !isConfigured && !isRefused && !isHeld;
  // The time is 0 once a freshly compiled table is in force.
  const savedAt = new Date(1000 * readSavedTableTime(memory));
  // In the second case, there is a configuration, but its table has not replaced the saved one, and
  // was not refused.
  const isStillSaved = isConfigured && savedAt.getTime() > 0 && core.refusal.length === 0;
  return [
    ...(isRefused ? [refused] : []),
    ...symptomsFromWarnings(
      "saved-table",
      isOnlySaved ? [ONLY_SAVED] : isStillSaved ? [`saved at ${savedAt.toISOString()}`] : [],
    ),
    ...[...listRefusedFiles(state, core)].flatMap(([subject, why]) =>
      why.length === 0 || isExpiredClusterCertificate(state, subject)
        ? []
        : [{ kind: "file-refused", subject, details: why } as const],
    ),
    /** `unapplied` lists the changed options that only a restart puts into force. */
    ...symptomsFromWarnings("restart-needed", state.unapplied),
    ...symptomsFromWarnings("configuration-warnings", warnings.map(faultText)),
  ];
}

/**
 * Whether the file is the cluster's certificate, and has expired. The cluster reports that itself,
 * and the file's previous content would not help.
 */
function isExpiredClusterCertificate(
  { credentialFaults }: ConfigurationState,
  file: string,
): boolean {
  return (
    credentialFaults.some(
      ({ key, place }) => key === "CLUSTER_CERTIFICATE" && place.file === file,
    ) &&
    readCertificateExpiries({ certificate: file, ca: "" }).some(({ atMs }) => atMs < Date.now())
  );
}
