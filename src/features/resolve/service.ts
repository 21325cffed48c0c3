// SPDX-License-Identifier: Apache-2.0
/** Status and metrics of the resolvers of forwarded zones, as the transfer thread reports them. */

import { warned } from "../../control/symptom.ts";
import { type UpstreamStatus, upstreamStatuses } from "../../control/upstreams.ts";
import { defineService, type Service } from "../../host/service.ts";
import type { Family } from "../../telemetry/metrics.ts";

export const service = defineService("resolve", ({ loop }): Service => {
  let reported: readonly UpstreamStatus[] = [];
  const upstreams = () => upstreamStatuses(loop.core.zones.unsettled.values(), reported);
  return {
    onTransfer(report) {
      if (report.kind === "upstreams") reported = report.list;
    },
    symptoms() {
      const failing = reported.some(isFailing) ? upstreams().filter(isFailing) : [];
      return warned(
        "upstreams",
        failing.map(({ upstream, error }) => `${upstream}: ${error}`),
      );
    },
    statusPart: () => ({ upstreams: upstreams() }),
    metrics: () => upstreamFamilies(upstreams()),
  };
});

const isFailing = ({ state }: UpstreamStatus): boolean => state !== "closed";

function upstreamFamilies(all: readonly UpstreamStatus[]): readonly Family[] {
  const queries = all.flatMap(({ upstream, answered, failed }) => [
    { labels: { upstream, result: "answered" }, value: answered },
    { labels: { upstream, result: "failed" }, value: failed },
  ]);
  return [
    {
      name: "azimuth_upstream_up",
      help: "1 if the resolver of a forwarded zone is asked, 0 if it is left alone after failures.",
      type: "gauge",
      samples: all.map(({ upstream, state }) => {
        return { labels: { upstream }, value: state === "closed" ? 1 : 0 };
      }),
    },
    {
      name: "azimuth_upstream_queries_total",
      help: "Queries to resolvers of forwarded zones, by result.",
      type: "counter",
      samples: queries,
    },
  ];
}
