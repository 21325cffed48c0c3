// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Span } from "../../../../src/runtime/telemetry/otlp.ts";
import { createTracer } from "../../../../src/runtime/telemetry/tracer.ts";

test("a reload, its compilations and their publication form one trace", () => {
  const spans: Span[] = [];
  const tracer = createTracer((span) => spans.push(span));
  tracer.compiling("zone a.");
  assert.equal(
    tracer.reload(() => {
      tracer.compiling("zone b.");
      return true;
    }),
    true,
  );
  tracer.compiled("zone b.", "");
  assert.equal(
    tracer.publish(
      () => 7,
      () => "",
    ),
    7,
  );
  tracer.compiled("zone a.", "no SOA");
  tracer.compiled("zone unheard-of.", "");
  tracer.reload(() => false);
  const [reload, b, publish, a, refused, ...others] = spans;
  assert.deepEqual(others, []);
  assert.deepEqual(
    spans.map(({ name, error }) => [name, error]),
    [
      ["reload", ""],
      ["compile", ""],
      ["publish", ""],
      ["compile", "no SOA"],
      ["reload", "the configuration was refused"],
    ],
  );
  assert.equal(b!.parentSpanId, reload!.spanId);
  assert.equal(publish!.parentSpanId, b!.spanId);
  assert.equal(new Set([reload, b, publish].map((one) => one!.traceId)).size, 1);
  assert.equal(new Set([reload, a, refused].map((one) => one!.traceId)).size, 3);
  assert.equal(a!.parentSpanId, "");
  for (const { startMs, endMs } of spans) assert.ok(startMs <= endMs);
});

test("a change of state becomes a span with its reason", () => {
  const spans: Span[] = [];
  createTracer((span) => spans.push(span)).turned({
    ...{ atMs: Date.now(), sequence: 1, at: "", kind: "pop", subject: "fra" },
    ...{ from: "up", to: "down", reason: "0 of 1 endpoints are up" },
  });
  assert.equal(spans[0]!.name, "pop change");
  assert.equal(spans[0]!.attributes["azimuth.reason"], "0 of 1 endpoints are up");
});
