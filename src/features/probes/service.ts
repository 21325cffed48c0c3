// SPDX-License-Identifier: Apache-2.0
/**
 * The service that shows the health and load of endpoints: it builds their API documents and
 * metrics, accepts pushed load reports, and saves health over a restart. The probes themselves run
 * in another thread (rounds.ts).
 */

import type { CoreView } from "../../reconciler/core/state.ts";
import { listForcedStatuses } from "../../reconciler/service-host/forced-statuses.ts";
import { defineService, type Host, type Service } from "../../reconciler/service-host/service.ts";
import type { Ranked } from "../../runtime/http/ranked.ts";
import type { EndpointStatus } from "../../state/documents/documents.ts";
import { symptomsFromWarnings } from "../../state/documents/symptom.ts";
import { findPendingDelay } from "../../steering/health/delay.ts";
import { listRegionalOutages } from "../../steering/health/endpoint-status.ts";
import { addressWithPort, probeIdOf } from "../../steering/health/targets.ts";
import type { Track } from "../../steering/health/track.ts";
import type { LoadFigures, ProbeTarget } from "../../steering/health/types.ts";
import { listUnresolvedWarnings, unresolvedText } from "../../steering/health/unresolved.ts";
import {
  type DoubtedSite,
  describeDoubt,
  listDoubtedSites,
} from "../../steering/planning/estimate.ts";
import type { Restored } from "../../steering/planning/event.ts";
import { subjectText } from "../../steering/planning/forced.ts";
import { describeEndpointLoad, listEndpointResources } from "../../steering/planning/loads.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import type { Endpoint } from "../../steering/resource/types.ts";
import { listVisibleEndpoints } from "../../steering/rules/endpoints.ts";
import { createFirstSeen, createHistory, type HistoryOf } from "./history.ts";
import { buildEndpointMetrics, createStatusChangeCounter } from "./metrics.ts";
import { createObserved, type Observed } from "./observed.ts";
import { createSavedDelays } from "./saved-delays.ts";
import { createSavedHealth } from "./saved-health.ts";
import { listEndpointSymptoms } from "./symptoms.ts";
import { createProbeWatch } from "./watch.ts";

export interface EndpointFilter {
  readonly pool?: string | undefined;
  readonly pop?: string | undefined;
  readonly status?: string | undefined;
  /** "true" adds the history of each endpoint's status. */
  readonly history?: string | undefined;
}

export interface ProbeService extends Service {
  /** The saved health, which the core takes with its first configuration. */
  restored(): Pick<Restored, "earlier" | "recalled">;
  listEndpoints(filter: EndpointFilter): readonly Ranked<EndpointStatus>[];
  /** Takes the load that an endpoint pushes; false if it is not configured to push any. */
  reportLoad(endpoint: string, figures: LoadFigures): boolean;
}

export const service = defineService("probes", (host): ProbeService => {
  const { loop, transitions, now } = host;
  const { core } = loop;
  const delays = createSavedDelays(host);
  const health = createSavedHealth(host);
  const watch = createProbeWatch({ core, transitions, wallTime: Date.now });
  const plan = () => servingConfiguration(core).targets;
  const observed = createObserved({ plan, transitions, now, wallTime: Date.now });
  const changes = createStatusChangeCounter(core);
  const firstSeen = createFirstSeen();
  const noteEndpoints = () => firstSeen.note(servingConfiguration(core).endpoints.at, Date.now());

  return {
    onTransition(transition) {
      changes.note(transition);
      // An endpoint that goes down is saved early.
      if (transition.kind !== "endpoint" || transition.to !== "down") return;
      host.hurrySave();
      health.hurry();
    },
    restored: () => ({ earlier: health.earlier, recalled: health.recall() }),
    onProbes(report) {
      if (report.kind === "stats") watch.report(report);
      if (report.kind === "outcomes") observed.take(report.outcomes);
    },
    tick() {
      noteEndpoints();
      delays.tick();
      health.tick();
    },
    metrics: () => [
      ...buildEndpointMetrics(core),
      changes.family(),
      ...watch.families(),
      ...observed.families(),
    ],
    warnings: () => [
      ...watch.warnings(),
      ...listUnresolvedWarnings(servingConfiguration(core).desired.pools),
    ],
    symptoms: () => [
      ...symptomsFromWarnings("probes", watch.warnings()),
      ...symptomsFromWarnings(
        "lookups",
        listUnresolvedWarnings(servingConfiguration(core).desired.pools),
      ),
      ...listEndpointSymptoms(core, observed, Date.now()),
    ],
    stopping: delays.close,
    close: health.close,
    listEndpoints(filter) {
      noteEndpoints();
      const hasHistory = filter.history === "true";
      const getHistory = hasHistory
        ? createHistory(transitions.list(), firstSeen.times, Date.now())
        : null;
      return listEndpoints(host, filter, createDocumentBuilder(host, observed, getHistory));
    },
    reportLoad(endpoint, figures) {
      const { plan } = core.loadTable;
      const key = plan.endpoints.get(endpoint)?.key ?? "";
      if (plan.targets.get(key)?.load?.format !== "push") return false;
      host.reportProbes({ kind: "loads", readings: [{ key, at: now(), figures, reason: "" }] });
      return true;
    },
  };
});

function describeDiscoveryOrigin({
  from,
}: Endpoint): Pick<EndpointStatus, "source" | "listedSince"> {
  if (from === undefined || !("source" in from)) return {};
  return { source: from.source, listedSince: new Date(from.sinceMs ?? 0).toISOString() };
}

/** The sort order of the list: the worst status first. */
const RANKS = { down: 0, degraded: 1, unknown: 2, draining: 3, up: 5 } as const;
/**
 * The rank of an endpoint that is up, but is forced, down for some regions, or failing its probes.
 */
const RANK_UNUSUAL = 4;

function listEndpoints(
  { loop: { core } }: Host,
  filter: EndpointFilter,
  buildDocument: (index: number) => EndpointStatus,
): readonly Ranked<EndpointStatus>[] {
  const { endpoints, verdicts, byProbes } = servingConfiguration(core);
  const rows: Ranked<EndpointStatus>[] = [];
  for (const [i, { id, pool, pop, endpoint }] of listVisibleEndpoints(endpoints).entries()) {
    const { status = "unknown", forced, downFor } = verdicts[i] ?? {};
    // A filter that is absent matches every endpoint.
    if ((filter.pool ?? pool) !== pool || (filter.pop ?? pop.id) !== pop.id) continue;
    if ((filter.status ?? status) !== status) continue;

    // `byProbes` is the status by the probes alone, without forced states.
    const isUnusual = status === "up" && (forced || downFor || byProbes[i]?.status !== "up");
    rows.push({
      id,
      rank: isUnusual ? RANK_UNUSUAL : RANKS[status],
      words: () =>
        [id, pop.id, status, endpoint.v4, endpoint.v6, endpoint.host, endpoint.target].join(" "),
      document: () => buildDocument(i),
    });
  }
  return rows;
}

function describeAnswerData({
  weight,
  v4,
  v6,
  target,
  records,
}: Endpoint): Partial<EndpointStatus> {
  return {
    weight,
    ...(v4 !== null && { v4 }),
    ...(v6 !== null && { v6 }),
    ...(target !== null && { target }),
    ...(records && { recordTypes: records.map(({ type }) => type) }),
  };
}

/** Returns a function that builds the API document of the endpoint with a given index. */
function createDocumentBuilder(
  host: Host,
  observed: Observed,
  getHistory: HistoryOf | null,
): (index: number) => EndpointStatus {
  const { core } = host.loop;
  const { endpoints, targets, verdicts, byProbes } = servingConfiguration(core);
  // The sites (`pool@pop`) whose reported load is not believed.
  const doubted = listDoubtedSites(core);
  const forced = new Map(listForcedStatuses(core).map((status) => [status.subject, status]));

  return (i) => {
    // `parent` is set for a member, which is one address of an endpoint with a host name. It is the
    // index of that endpoint.
    const { id, pool, pop, endpoint, parent } = endpoints.endpoints[i]!;
    const forcedState = verdicts[i]?.forced ?? null;
    const probes = targets.endpoints.get(id);
    const keys = [...(probes?.v4 ?? []), ...(probes?.v6 ?? []), ...(probes?.whole ?? [])];

    return {
      endpoint: id,
      pool,
      pop: pop.id,
      status: verdicts[i]?.status ?? "unknown",
      probed: byProbes[i]?.status ?? "unknown",
      forced: forcedState === null ? null : (forced.get(subjectText(forcedState)) ?? null),
      downFor: listRegionalOutages(verdicts[i] ?? {}),
      delay: forcedState === null ? buildDelayStatus(host, id, pool) : null,
      load: buildLoadStatus(core, id, doubted.get(`${pool}@${pop.id}`)),
      ...(endpoint.host !== undefined && { host: endpoint.host }),
      ...(parent !== undefined && { memberOf: endpoints.endpoints[parent]!.id }),
      ...describeDiscoveryOrigin(endpoints.endpoints[parent ?? i]!.endpoint),
      ...(endpoint.unresolved !== undefined && { unresolved: unresolvedText(endpoint) }),
      ...(probes?.upMin !== undefined && { probesUpMin: probes.upMin }),
      addresses: keys.map((key) =>
        buildAddressStatus(host, core.probed.get(key), core.tracks.get(key)),
      ),
      ...(probes?.observed && {
        observed: observed
          .of(id)
          .map(({ target, track }) => buildAddressStatus(host, target, track)),
      }),
      ...describeAnswerData(endpoint),
      ...(getHistory && { history: getHistory(id, verdicts[i]?.status ?? "unknown") }),
    };
  };
}

function buildAddressStatus(
  host: Host,
  target: ProbeTarget | undefined,
  track: Track | undefined,
): EndpointStatus["addresses"][number] {
  return {
    address: target === undefined ? "" : addressWithPort(target),
    status: track?.status ?? "unknown",
    since: track === undefined ? null : host.timeText(track.since),
    rttMs: track?.rttMs ?? null,
    reason: track?.reason ?? "",
    certificateExpiresAt: secsToIsoText(track?.certificate?.toSecs),
    ...(target && { probe: probeIdOf(target.probe), kind: target.probe.kind }),
    ...(target?.probe.host && { host: target.probe.host }),
    ...(target?.probe.sni && { sni: target.probe.sni }),
  };
}

function buildDelayStatus(host: Host, id: string, pool: string): EndpointStatus["delay"] {
  const { endpoints, delays } = servingConfiguration(host.loop.core);
  // The pool may have been removed while a long list is sent.
  const rule = endpoints.pools.get(pool)?.delay ?? null;
  const delay = rule === null ? null : findPendingDelay(delays.get(id) ?? {}, rule);
  if (delay === null) return null;

  const { phase, endsAt } = delay;
  return { phase, until: endsAt === null ? null : host.timeText(endsAt) };
}

function buildLoadStatus(
  { loadTable }: CoreView,
  id: string,
  doubt?: DoubtedSite,
): EndpointStatus["load"] {
  const report = describeEndpointLoad(loadTable, id);
  if (report === null) return null;

  // A capacity of 0 becomes null in the document.
  const { load = null, capacity = 0 } = report.fact ?? {};
  const reason = report.refusal?.reason ?? "";
  const resources = listEndpointResources(loadTable, id).map(({ name, fact, refusal }) => {
    return {
      name,
      value: fact?.load ?? null,
      capacity: fact?.capacity || null,
      reason: refusal?.reason ?? "",
    };
  });

  return {
    value: load,
    capacity: capacity === 0 ? null : capacity,
    reason,
    ...(doubt && { doubt: describeDoubt(doubt) }),
    ...(resources.length > 0 && { resources }),
  };
}

function secsToIsoText(secs: number | undefined): string | null {
  return secs === undefined ? null : new Date(secs * 1000).toISOString();
}
