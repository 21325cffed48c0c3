// SPDX-License-Identifier: Apache-2.0
/**
 * Metrics of endpoints: status, forced state, load, RTT of the probes, end of the certificate.
 *
 * `azimuth_endpoint_status` is a set of states as in kube-state-metrics: it has a series for each
 * possible status, with 1 for the present one. So a query for one status always finds its series,
 * and no series ends when the status changes. Authors and reasons are not labels, because they are
 * free text with any number of values.
 */

import { downForOf } from "../../control/endpoint-status.ts";
import { loadOf, resourcesOf } from "../../control/loads.ts";
import { served } from "../../control/state.ts";
import type { Track } from "../../health/track.ts";
import { healthStatuses } from "../../health/types.ts";
import type { CoreView } from "../../reconcile/state.ts";
import { shownEndpoints } from "../../steer/endpoints.ts";
import type { Family, Labels, Sample } from "../../telemetry/metrics.ts";
import type { Transition } from "../../telemetry/transitions.ts";

export function endpointFamilies(core: CoreView): readonly Family[] {
  const { endpoints, verdicts } = served(core);
  const rows = shownEndpoints(endpoints).map(({ id: endpoint, pool, pop }, i) => ({
    labels: { endpoint, pool, pop: pop.id },
    verdict: verdicts[i]!,
  }));
  return [
    gauges(
      "azimuth_endpoint_up",
      "1 if the endpoint is up, 0 if not.",
      rows.map(({ labels, verdict }) => ({ labels, value: verdict.status === "up" ? 1 : 0 })),
    ),
    gauges(
      "azimuth_endpoint_status",
      "1 for the status that the endpoint has, 0 for the others.",
      rows.flatMap(({ labels, verdict }) =>
        healthStatuses.map((status) => ({
          labels: { ...labels, status },
          value: verdict.status === status ? 1 : 0,
        })),
      ),
    ),
    gauges(
      "azimuth_endpoint_forced",
      "1 for an endpoint whose status an operator forces.",
      rows.flatMap(({ labels, verdict: { forced } }) =>
        forced === null ? [] : [{ labels: { ...labels, state: forced.state }, value: 1 }],
      ),
    ),
    gauges(
      "azimuth_endpoint_down_for_region",
      "1 for a region whose name servers find the endpoint down, while it serves other regions.",
      rows.flatMap(({ labels, verdict }) =>
        downForOf(verdict)
          .filter(({ browsers }) => !browsers)
          .map(({ region }) => ({ labels: { ...labels, region }, value: 1 })),
      ),
    ),
    ...loadFamilies(
      core,
      rows.map(({ labels }) => labels),
    ),
    gauges(
      "azimuth_endpoint_probe_rtt_seconds",
      "Smoothed time from request to answer of the probes that passed.",
      rows.flatMap(({ labels }) => {
        // Of several probes of one address the slowest.
        const ofAddress = perAddress(core, labels, ({ rttMs }) => rttMs, Math.max);
        return ofAddress.map((one) => ({ ...one, value: one.value / 1000 }));
      }),
    ),
    gauges(
      "azimuth_endpoint_certificate_expiry_timestamp_seconds",
      "UNIX time at which the certificate that the probe received from the endpoint expires.",
      rows.flatMap(({ labels }) => {
        const endOf = ({ certificate }: Track) => certificate?.toSecs ?? null;
        return perAddress(core, labels, endOf, Math.min);
      }),
    ),
  ];
}

/** Counts the changes of status. A rate of them finds an endpoint that flaps between two scrapes. */
export function countChanges(core: CoreView) {
  let counts = new Map<string, number>();
  const shown = () => shownEndpoints(served(core).endpoints);
  return {
    note({ kind, subject }: Pick<Transition, "kind" | "subject">): void {
      if (kind !== "endpoint") return;
      counts.set(subject, (counts.get(subject) ?? 0) + 1);
      // Discovered endpoints come and go.
      if (counts.size <= 2 * served(core).endpoints.endpoints.length) return;
      counts = new Map(shown().map(({ id }) => [id, counts.get(id) ?? 0]));
    },
    family: (): Family => ({
      name: "azimuth_endpoint_changes_total",
      help: "Changes of the status of the endpoint.",
      type: "counter",
      samples: shown().map(({ id: endpoint, pool, pop }) => ({
        labels: { endpoint, pool, pop: pop.id },
        value: counts.get(endpoint) ?? 0,
      })),
    }),
  };
}

/** An unknown load has no series: a sum must not count it as zero. */
function loadFamilies(
  core: CoreView,
  all: readonly (Labels & { readonly endpoint: string })[],
): readonly Family[] {
  const asked = all.flatMap((labels) => {
    const found = loadOf(core.loadTable, labels.endpoint);
    return found === null ? [] : [{ labels, ...found }];
  });
  if (asked.length === 0) return [];
  const further = asked.flatMap(({ labels }) =>
    resourcesOf(core.loadTable, labels.endpoint).flatMap(({ name, fact }) =>
      fact === null ? [] : [{ labels: { ...labels, resource: name }, ...fact }],
    ),
  );
  const ofResources = [
    gauges(
      "azimuth_endpoint_resource_load",
      "Use of a further resource that the endpoint reports, smoothed; there is no series while it is unknown.",
      further.map(({ labels, load }) => ({ labels, value: load })),
    ),
    gauges(
      "azimuth_endpoint_resource_capacity",
      "How much of that resource the endpoint has; there is no series while it is unknown.",
      further.flatMap(({ labels, capacity }) =>
        capacity === 0 ? [] : [{ labels, value: capacity }],
      ),
    ),
  ];
  return [
    ...(further.length === 0 ? [] : ofResources),
    gauges(
      "azimuth_endpoint_load",
      "Load that the endpoint reports, smoothed; there is no series while it is unknown.",
      asked.flatMap(({ labels, fact }) => (fact === null ? [] : [{ labels, value: fact.load }])),
    ),
    gauges(
      "azimuth_endpoint_load_capacity",
      "Load that the endpoint can take, in the same unit; there is no series while it is unknown.",
      asked.flatMap(({ labels, fact }) =>
        fact === null || fact.capacity === 0 ? [] : [{ labels, value: fact.capacity }],
      ),
    ),
    gauges(
      "azimuth_endpoint_load_unknown",
      "1 for an endpoint that is asked for its load while the load is unknown, by cause.",
      asked.flatMap(({ labels, fact, refusal }) =>
        fact === null
          ? [{ labels: { ...labels, cause: refusal?.cause ?? "waiting" }, value: 1 }]
          : [],
      ),
    ),
  ];
}

function gauges(name: string, help: string, samples: readonly Sample[]): Family {
  return { name, help, type: "gauge", samples };
}

/** One for each address with a value; `choose` decides between several probes of it. */
function perAddress(
  core: CoreView,
  labels: Labels & { readonly endpoint: string },
  measure: (track: Track) => number | null,
  choose: (a: number, b: number) => number,
): readonly Sample[] {
  const { v4, v6, whole } = served(core).targets.endpoints.get(labels.endpoint)!;
  const chosen = new Map<string, number>();
  for (const key of [...(v4 ?? []), ...(v6 ?? []), ...whole]) {
    const { address } = core.probed.get(key)!;
    const track = core.tracks.get(key);
    const value = track === undefined ? null : measure(track);
    if (value !== null) chosen.set(address, choose(value, chosen.get(address) ?? value));
  }
  return [...chosen].map(([address, value]) => ({ labels: { ...labels, address }, value }));
}
