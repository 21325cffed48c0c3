// SPDX-License-Identifier: Apache-2.0
/**
 * Formats the agent's report of the machine's load: as JSON for name servers, and as Prometheus
 * text for monitoring.
 *
 * A load that could not be measured is left out, because any number would be read as a real load.
 * src/steering/plugins/load-http/read.ts reads the JSON.
 */
import type { LatencyProblem } from "../../base/common/latency-problem.ts";

export interface Report {
  /** When it was measured: UNIX time, milliseconds. */
  readonly at: number;
  /** The machine wants no new clients. */
  readonly draining: boolean;
  /** By name: `cpu` and `memory` 0 to 1, `requests` per second, `bandwidth` bits per second. */
  readonly load: Readonly<Record<string, number>>;
  /** How much of each load the machine can take, where that is known. */
  readonly capacity: Readonly<Record<string, number>>;
  /** Absent unless the operator has configured `latencies`. */
  readonly latencies?: NetworkLatencies;
  /** Why the configured latencies are missing or empty. */
  readonly latencyProblem?: LatencyProblem;
}

/** Round trips between this machine and its clients. */
export interface NetworkLatencies {
  /** When they were measured: UNIX time, milliseconds. */
  readonly at: number;
  /** By network, such as `192.0.2.0/24`. */
  readonly ms: Readonly<Record<string, number>>;
}

export function reportToJson(report: Report): string {
  const { at, draining, load, capacity, latencies, latencyProblem } = report;
  return `${JSON.stringify({ at, draining, load, capacity, latencies, latencyProblem })}\n`;
}

/** The metrics of the agent. All are gauges. */
export const agentMetrics = {
  azimuth_agent_load: {
    labels: ["name"],
    help: "Load of this machine: `cpu` and `memory` from 0 to 1, `requests` per second, `bandwidth` in bits per second.",
  },
  azimuth_agent_capacity: { labels: ["name"], help: "Capacity of the machine for this load." },
  azimuth_agent_draining: { labels: [], help: "1 while the machine wants no new clients." },
} as const;

/** The samples have no timestamps: Prometheus uses the time of its request. */
export function reportToMetrics({ draining, load, capacity }: Report): string {
  const formatSamples = (samples: Readonly<Record<string, number>>): readonly string[] =>
    Object.entries(samples).map(([key, value]) => `{name="${key}"} ${value}`);
  const formatFamily = (name: keyof typeof agentMetrics, samples: readonly string[]): string => {
    if (samples.length === 0) return "";
    const lines = samples.map((sample) => `${name}${sample}\n`).join("");
    return `# HELP ${name} ${agentMetrics[name].help}\n# TYPE ${name} gauge\n${lines}`;
  };

  return [
    formatFamily("azimuth_agent_load", formatSamples(load)),
    formatFamily("azimuth_agent_capacity", formatSamples(capacity)),
    formatFamily("azimuth_agent_draining", [` ${draining ? 1 : 0}`]),
  ].join("");
}
