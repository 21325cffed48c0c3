// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the metrics of endpoints: status, forced state, load, RTT of the probes, and expiry of
 * certificates.
 *
 * `azimuth_endpoint_status` is a set of states as in kube-state-metrics: it has a series for each
 * possible status, with 1 for the present one. So a query for one status always finds its series,
 * and no series ends when the status changes. Authors and reasons are not labels, because they are
 * free text with any number of values.
 *
 * The samples are made while they are sent: for the endpoints and verdicts at the start of the
 * scrape, with the loads and probe results of the moment.
 */

import type { CoreView } from "../../reconciler/core/state.ts";
import { type LongFamily, longFamily } from "../../runtime/telemetry/metrics.ts";
import type { Transition } from "../../runtime/telemetry/transitions.ts";
import { listRegionalOutages } from "../../steering/health/endpoint-status.ts";
import type { Track } from "../../steering/health/track.ts";
import { healthStatuses } from "../../steering/health/types.ts";
import { describeEndpointLoad, listEndpointResources } from "../../steering/planning/loads.ts";
import { servingConfiguration } from "../../steering/planning/state.ts";
import { listVisibleEndpoints } from "../../steering/rules/endpoints.ts";

type EndpointLabels = Readonly<Record<"endpoint" | "pool" | "pop", string>>;

export function buildEndpointMetrics(core: CoreView): readonly LongFamily[] {
  const { endpoints, verdicts } = servingConfiguration(core);
  const visible = listVisibleEndpoints(endpoints);
  const rows = () =>
    visible.values().map(({ id: endpoint, pool, pop }, i) => ({
      labels: { endpoint, pool, pop: pop.id },
      verdict: verdicts[i]!,
    }));

  return [
    longFamily(
      "azimuth_endpoint_up",
      rows().map(({ labels, verdict }) => ({ labels, value: verdict.status === "up" ? 1 : 0 })),
    ),
    longFamily(
      "azimuth_endpoint_status",
      // The labels are named, because V8 is slow to add fields to a spread object.
      rows().flatMap(({ labels: { endpoint, pool, pop }, verdict }) =>
        healthStatuses.map((status) => ({
          labels: { endpoint, pool, pop, status },
          value: verdict.status === status ? 1 : 0,
        })),
      ),
    ),
    longFamily(
      "azimuth_endpoint_forced",
      rows().flatMap(({ labels, verdict: { forced } }) =>
        forced === null ? [] : [{ labels: { ...labels, state: forced.state }, value: 1 }],
      ),
    ),
    longFamily(
      "azimuth_endpoint_down_for_region",
      rows().flatMap(({ labels, verdict }) =>
        listRegionalOutages(verdict)
          .filter(({ browsers }) => !browsers)
          .map(({ region }) => ({ labels: { ...labels, region }, value: 1 })),
      ),
    ),
    ...buildLoadMetrics(core, () => rows().map(({ labels }) => labels)),
    longFamily(
      "azimuth_endpoint_probe_rtt_seconds",
      rows().flatMap(({ labels }) => {
        const secsOf = ({ rttMs }: Track) => (rttMs === null ? null : rttMs / 1000);
        // If an address has several probes, the slowest counts.
        return samplePerAddress(core, labels, secsOf, Math.max);
      }),
    ),
    longFamily(
      "azimuth_endpoint_certificate_expiry_timestamp_seconds",
      rows().flatMap(({ labels }) => {
        const endOf = ({ certificate }: Track) => certificate?.toSecs ?? null;
        return samplePerAddress(core, labels, endOf, Math.min);
      }),
    ),
  ];
}

/**
 * Creates the counter of status changes. Its rate reveals an endpoint that flaps between two
 * scrapes.
 */
export function createStatusChangeCounter(core: CoreView) {
  let counts = new Map<string, number>();
  const listShown = () => listVisibleEndpoints(servingConfiguration(core).endpoints);
  return {
    note({ kind, subject }: Pick<Transition, "kind" | "subject">): void {
      if (kind !== "endpoint") return;
      counts.set(subject, (counts.get(subject) ?? 0) + 1);
      // Discovered endpoints come and go, so the counts of departed ones are dropped when there are
      // too many.
      if (counts.size <= 2 * servingConfiguration(core).endpoints.endpoints.length) return;
      counts = new Map(listShown().map(({ id }) => [id, counts.get(id) ?? 0]));
    },
    family: (): LongFamily =>
      longFamily(
        "azimuth_endpoint_changes_total",
        listShown()
          .values()
          .map(({ id: endpoint, pool, pop }) => ({
            labels: { endpoint, pool, pop: pop.id },
            value: counts.get(endpoint) ?? 0,
          })),
      ),
  };
}

/**
 * Builds the metrics of load. An unknown load has no series, since a sum must not count it as zero.
 */
function buildLoadMetrics(
  core: CoreView,
  listLabels: () => IteratorObject<EndpointLabels>,
): readonly LongFamily[] {
  const withLoad = () =>
    listLabels().flatMap((labels) => {
      const load = describeEndpointLoad(core.loadTable, labels.endpoint);
      return load === null ? [] : [{ labels, ...load }];
    });
  if (core.loadTable.plan.endpoints.size === 0 || withLoad().next().done) return [];

  const resources = () =>
    withLoad().flatMap(({ labels }) =>
      listEndpointResources(core.loadTable, labels.endpoint).flatMap(({ name, fact }) =>
        fact === null ? [] : [{ labels: { ...labels, resource: name }, ...fact }],
      ),
    );
  const ofResources = [
    longFamily(
      "azimuth_endpoint_resource_load",
      resources().map(({ labels, load }) => ({ labels, value: load })),
    ),
    longFamily(
      "azimuth_endpoint_resource_capacity",
      resources().flatMap(({ labels, capacity }) =>
        capacity === 0 ? [] : [{ labels, value: capacity }],
      ),
    ),
  ];

  return [
    ...(resources().next().done ? [] : ofResources),
    longFamily(
      "azimuth_endpoint_load",
      withLoad().flatMap(({ labels, fact }) =>
        fact === null ? [] : [{ labels, value: fact.load }],
      ),
    ),
    longFamily(
      "azimuth_endpoint_load_capacity",
      withLoad().flatMap(({ labels, fact }) =>
        fact === null || fact.capacity === 0 ? [] : [{ labels, value: fact.capacity }],
      ),
    ),
    longFamily(
      "azimuth_endpoint_load_unknown",
      withLoad().flatMap(({ labels, fact, refusal }) =>
        fact === null
          ? [{ labels: { ...labels, cause: refusal?.cause ?? "waiting" }, value: 1 }]
          : [],
      ),
    ),
  ];
}

/**
 * Returns one sample for each address of an endpoint that has a value. `choose` decides between
 * several probes of one address.
 */
function samplePerAddress(
  core: CoreView,
  { endpoint, pool, pop }: EndpointLabels,
  measure: (track: Track) => number | null,
  choose: (a: number, b: number) => number,
) {
  // The keys of the endpoint's probe targets: those for its IPv4 address, for its IPv6 address, and
  // for the endpoint as a whole. It has none if it was removed during the scrape.
  const { v4, v6, whole = [] } = servingConfiguration(core).targets.endpoints.get(endpoint) ?? {};
  const chosen = new Map<string, number>();
  for (const key of [...(v4 ?? []), ...(v6 ?? []), ...whole]) {
    // `probed` has each target by its key, and `tracks` its results.
    const { address } = core.probed.get(key)!;
    const track = core.tracks.get(key);
    const value = track === undefined ? null : measure(track);
    if (value !== null) chosen.set(address, choose(value, chosen.get(address) ?? value));
  }

  return [...chosen].map(([address, value]) => ({
    labels: { endpoint, pool, pop, address },
    value,
  }));
}
