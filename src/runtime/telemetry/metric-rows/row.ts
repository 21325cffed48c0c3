// SPDX-License-Identifier: Apache-2.0
/** How a metric is described. Its name is the key of the row. */

export interface MetricRow<Label extends string = string> {
  readonly type: "counter" | "gauge" | "histogram";
  /** A label that only some samples have ends with `?`. */
  readonly labels: readonly Label[];
  readonly help: string;
}

const rowOf =
  (type: MetricRow["type"]) =>
  <const Label extends string = never>(
    labels: readonly Label[],
    help: string,
  ): MetricRow<NoInfer<Label>> => ({ type, labels, help });

export const counter = rowOf("counter");
export const gauge = rowOf("gauge");
export const histogram = rowOf("histogram");
