// SPDX-License-Identifier: Apache-2.0
/** The page of all metrics, from the rows that the server and the agent expose them by. */
import { agentMetrics } from "../../src/steering/agent/report.ts";
import { counters, histograms } from "../../src/base/layout/counters.ts";
import { metricSections } from "../../src/runtime/telemetry/metric-rows/index.ts";
import type { MetricRow } from "../../src/runtime/telemetry/metric-rows/row.ts";

type Rows = readonly (readonly [string, MetricRow])[];

const HEAD = `<!-- Generated from src/runtime/telemetry/metric-rows and src/base/layout/counters.ts by scripts/gen.ts. Not edited. -->

# Metrics

\`GET /metrics\` returns them in the Prometheus text format. Metrics of a feature that is not in use may be absent.
A label in parentheses is only on some series. Histograms have the usual series \`_bucket\`, \`_sum\` and \`_count\`.
`;

export function files(): Record<string, string> {
  const sections: readonly (readonly [string, string, Rows])[] = [
    ["Queries and answers", "The label `worker` names the thread that answers.\n\n", dataPlaneRows()],
    ...Object.entries(metricSections).map(([title, rows]) => [title, "", Object.entries(rows)] as const),
    [
      "Agent",
      "`azimuth agent` exposes these on its own port.\n\n",
      Object.entries(agentMetrics).map(([name, row]) => [name, { ...row, type: "gauge" }]),
    ],
  ];
  const tables = sections.map(
    ([title, text, rows]) =>
      `\n## ${title}\n\n${text}| metric | type | labels | meaning |\n|---|---|---|---|\n${rows.map(line).join("")}`,
  );
  return { "docs/reference/gen/metrics.md": HEAD + tables.join("") };
}

/** A counter has a row for each value of its label. */
function dataPlaneRows(): Rows {
  const byMetric = Map.groupBy(Object.values(counters), (row) => row.metric);
  const counted = [...byMetric].map(([metric, rows]): Rows[number] => {
    const pairs = rows.flatMap((row) => [...row.labels.matchAll(/(\w+)="([^"]*)"/g)]);
    const own = [...Map.groupBy(pairs, ([, label]) => label)].map(
      ([label, all]) => `${label}: ${all.map(([, , value]) => value).join(", ")}`,
    );
    const ofXdp = metric.startsWith("azimuth_xdp_") ? ["interface?"] : [];
    return [metric, { type: "counter", labels: ["worker", ...ofXdp, ...own], help: rows[0]!.help }];
  });
  const timed = Object.values(histograms).map(
    ({ metric, help }): Rows[number] => [metric, { type: "histogram", labels: ["worker"], help }],
  );
  return [...counted, ...timed];
}

function line([name, { type, labels, help }]: Rows[number]): string {
  const shown = labels.map((label) => label.replace(/^\w+/, "`$&`").replace(/^(.*)\?$/, "($1)"));
  return `| \`${name}\` | ${type} | ${shown.join(", ")} | ${help} |\n`;
}
