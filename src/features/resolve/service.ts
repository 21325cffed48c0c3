// SPDX-License-Identifier: Apache-2.0
/** Status and metrics of the resolvers of forwarded zones, as the transfer thread reports them. */

import { defineService, type Service } from "../../reconciler/service-host/service.ts";
import { type Family, family } from "../../runtime/telemetry/metrics.ts";
import { symptomsFromWarnings } from "../../state/documents/symptom.ts";
import { listUpstreamStatuses, type UpstreamStatus } from "../../state/documents/upstreams.ts";

export const service = defineService("resolve", ({ loop }): Service => {
  let reported: readonly UpstreamStatus[] = [];
  const upstreams = () => listUpstreamStatuses(loop.core.zones.unsettled.values(), reported);

  return {
    onTransfer(report) {
      if (report.kind === "upstreams") reported = report.list;
    },
    symptoms() {
      const failing = reported.some(isFailing) ? upstreams().filter(isFailing) : [];
      return symptomsFromWarnings(
        "upstreams",
        failing.map(({ upstream, error }) => `${upstream}: ${error}`),
      );
    },
    statusPart: () => ({ upstreams: upstreams() }),
    metrics: () => listUpstreamMetrics(upstreams()),
  };
});

/** `state` is that of the upstream's circuit breaker, so "closed" means healthy. */
const isFailing = ({ state }: UpstreamStatus): boolean => state !== "closed";

function listUpstreamMetrics(statuses: readonly UpstreamStatus[]): readonly Family[] {
  const queries = statuses.flatMap(({ upstream, answered, failed }) => [
    { labels: { upstream, result: "answered" }, value: answered },
    { labels: { upstream, result: "failed" }, value: failed },
  ]);
  return [
    family(
      "azimuth_upstream_up",
      statuses.map(({ upstream, state }) => {
        return { labels: { upstream }, value: state === "closed" ? 1 : 0 };
      }),
    ),
    family("azimuth_upstream_queries_total", queries),
  ];
}
