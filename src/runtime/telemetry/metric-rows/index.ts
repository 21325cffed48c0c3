// SPDX-License-Identifier: Apache-2.0
/**
 * Collects the declarations (rows) of all metrics of a server, except the counters of the data
 * plane (src/base/layout/counters.ts).
 *
 * They are declared in tables, and not next to the code that measures, so that the reference can be
 * generated from them. No single running server exposes them all.
 */
import { clusterRows } from "./cluster.ts";
import { serverRows } from "./server.ts";
import { steeringRows } from "./steering.ts";
import { zoneRows } from "./zones.ts";

/** By their heading in the reference. */
export const metricSections = {
  Server: serverRows,
  "Steering and health": steeringRows,
  "Zones and DNSSEC": zoneRows,
  Cluster: clusterRows,
};

export const metricRows = { ...serverRows, ...steeringRows, ...zoneRows, ...clusterRows };

/** The name ends with its unit (`_seconds`, `_bytes`); that of a counter ends with `_total`. */
export type MetricName = keyof typeof metricRows;

/** The labels that each sample of a metric must have. */
export type LabelsOf<Name extends MetricName> = Readonly<
  Record<Exclude<(typeof metricRows)[Name]["labels"][number], `${string}?`>, string | number>
>;
