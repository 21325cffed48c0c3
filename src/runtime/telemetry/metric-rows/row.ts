// SPDX-License-Identifier: Apache-2.0
/**
 * Provides the functions that declare a metric: its type, labels and help text. Its name is its key
 * in the table that holds the row.
 */

export interface MetricRow<Label extends string = string> {
  readonly type: "counter" | "gauge" | "histogram";
  /** A label that only some samples have ends with `?`. */
  readonly labels: readonly Label[];
  readonly help: string;
}

const createRowMaker =
  (type: MetricRow["type"]) =>
  <const Label extends string = never>(
    labels: readonly Label[],
    help: string,
  ): MetricRow<NoInfer<Label>> => ({ type, labels, help });

export const counter = createRowMaker("counter");
export const gauge = createRowMaker("gauge");
export const histogram = createRowMaker("histogram");
