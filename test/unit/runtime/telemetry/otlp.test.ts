// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { HISTOGRAM_WORDS } from "../../../../src/base/layout/gen/counters.ts";
import { addDurations } from "../../../../src/runtime/dataplane/durations.ts";
import { durationSamples } from "../../../../src/runtime/telemetry/metrics.ts";
import { encodeOtlpMetrics, encodeOtlpSpans } from "../../../../src/runtime/telemetry/otlp.ts";
import { counter, gauge } from "../../../support/families.ts";

const source = { instance: "ns1", version: "1.2" };
const attribute = (key: string, stringValue: string) => ({ key, value: { stringValue } });

test("metrics are encoded in base units, with their kind", () => {
  const words = new Float64Array(HISTOGRAM_WORDS);
  addDurations(words, 0, 0.007, 2);
  addDurations(words, 0, 5000, 1);
  const families = [
    counter("a_bytes_total", "A.", 7, { side: "in" }),
    gauge("b_seconds", "B.", 1.5),
    {
      name: "c_seconds",
      help: "C.",
      type: "histogram" as const,
      samples: durationSamples([{ labels: { worker: "x" }, words }]),
    },
  ];
  const [{ resource, scopeMetrics }] = JSON.parse(
    encodeOtlpMetrics(source, families, 1000, 2000.5),
  ).resourceMetrics;
  assert.deepEqual(resource.attributes, [
    attribute("service.name", "azimuth"),
    attribute("service.instance.id", "ns1"),
    attribute("service.version", "1.2"),
  ]);
  const [a, b, c, ...others] = scopeMetrics[0].metrics;
  assert.deepEqual(others, []);
  const time = { startTimeUnixNano: "1000000000", timeUnixNano: "2000500000" };
  assert.deepEqual([a.name, a.unit, b.unit], ["a_bytes_total", "By", "s"]);
  assert.deepEqual(a.sum, {
    dataPoints: [{ attributes: [attribute("side", "in")], asDouble: 7, ...time }],
    ...{ aggregationTemporality: 2, isMonotonic: true },
  });
  assert.deepEqual(b.gauge.dataPoints, [{ attributes: [], asDouble: 1.5, ...time }]);
  const [point] = c.histogram.dataPoints;
  assert.equal(point.count, "3");
  assert.equal(point.bucketCounts.length, point.explicitBounds.length + 1);
  assert.deepEqual(point.bucketCounts.slice(0, 3), ["0", "2", "0"]);
  assert.equal(point.bucketCounts.at(-1), "1");
  assert.deepEqual(point.attributes, [attribute("worker", "x")]);
});

test("spans are encoded with their parents and errors", () => {
  const span = {
    ...{ traceId: "0a".repeat(16), spanId: "0b".repeat(8), parentSpanId: "0c".repeat(8) },
    ...{ name: "publish", isServer: false, startMs: 1, endMs: 2, attributes: { zones: 3 } },
  };
  const spans = [
    { ...span, error: "full" },
    { ...span, isServer: true, error: "" },
  ];
  const [bad, good] = JSON.parse(encodeOtlpSpans(source, spans)).resourceSpans[0].scopeSpans[0]
    .spans;
  assert.deepEqual(bad, {
    ...{ traceId: span.traceId, spanId: span.spanId, parentSpanId: span.parentSpanId },
    ...{ name: "publish", kind: 1, startTimeUnixNano: "1000000", endTimeUnixNano: "2000000" },
    attributes: [{ key: "zones", value: { doubleValue: 3 } }],
    status: { code: 2, message: "full" },
  });
  assert.deepEqual([good.kind, good.status], [2, {}]);
});

test("a gauge that is no ratio has no unit, so that Prometheus keeps its name", () => {
  const families = [gauge("azimuth_endpoint_up", "A.", 1), gauge("a_ratio", "B.", 1)];
  const text = encodeOtlpMetrics({ instance: "ns1", version: "1" }, families, 0, 1);
  assert.deepEqual(text.match(/"unit":"\w*"/g), ['"unit":""', '"unit":"1"']);
});
