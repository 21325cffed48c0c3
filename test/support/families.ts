// SPDX-License-Identifier: Apache-2.0
/** Metrics without a row, for tests of the formats. */
import {
  type AnyFamily,
  type Family,
  generateExposition,
  type Labels,
} from "../../src/runtime/telemetry/metrics.ts";

const familyOf =
  (type: Family["type"]) =>
  (name: string, help: string, value: number, labels: Labels = {}): Family => ({
    name,
    help,
    type,
    samples: [{ labels, value }],
  });

export const counter = familyOf("counter");
export const gauge = familyOf("gauge");

export const exposition = (families: readonly AnyFamily[]): string =>
  [...generateExposition(families)].join("");
