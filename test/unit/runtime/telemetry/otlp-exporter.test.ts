// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import type { ServerResponse } from "node:http";
import { type TestContext, test } from "node:test";
import { longFamily } from "../../../../src/runtime/telemetry/metrics.ts";
import { createOtlpSender, WAITING_MAX } from "../../../../src/runtime/telemetry/otlp-exporter.ts";
import { createSpanContext } from "../../../../src/runtime/telemetry/tracer.ts";
import { createFolder } from "../../../support/control.ts";
import { until } from "../../../support/daemon.ts";
import { gauge } from "../../../support/families.ts";
import { startReceiver } from "../../../support/receiver.ts";

const span = (name: string) => ({
  ...{ ...createSpanContext(null), parentSpanId: "", name, isServer: false, startMs: 1, endMs: 2 },
  ...{ attributes: {}, error: "" },
});

test("spans are resent until accepted, and the newest are dropped if there are too many", async (t) => {
  const tokenFile = createFolder(t).write("token", "abc");
  const receiver = await startReceiver(t, (response, i) => {
    response.writeHead(i === 0 ? 503 : 200).end();
  });
  const source = { instance: "ns1", version: "1" };
  const settings = { url: `${receiver.url}/`, tokenFile, intervalMs: 1000, every: 1, source };
  const sender = createOtlpSender(settings, { warn: () => {}, info: () => {} }, 20);
  t.after(() => sender.close());
  for (let i = 0; i < WAITING_MAX + 5; i += 1) sender.span(span(`s${i}`));
  await until("they were taken", () => receiver.requests.length === 2);
  const [refused, taken] = receiver.requests;
  assert.deepEqual([taken!.path, taken!.headers.authorization], ["/v1/traces", "Bearer abc"]);
  assert.deepEqual(taken!.body, refused!.body);
  const { spans } = JSON.parse(`${taken!.body}`).resourceSpans[0].scopeSpans[0];
  assert.deepEqual([spans.length, spans[0].name], [WAITING_MAX, "s0"]);
  assert.equal(await sender.metrics([gauge("a", "A.", 1)]), null);
  assert.equal(receiver.requests[2]!.path, "/v1/metrics");
});

/** A sender whose collector gives the first request this reply, and takes all others. */
async function refusedOnce(t: TestContext, refuse: (response: ServerResponse) => void) {
  const { url, requests } = await startReceiver(t, (response, i) => {
    if (i === 0) refuse(response);
    else response.end("{}");
  });
  const lines: string[] = [];
  const write = (...parts: readonly unknown[]): void => void lines.push(JSON.stringify(parts));
  const source = { instance: "ns1", version: "1" };
  const settings = { url, tokenFile: "", intervalMs: 1000, every: 1, source };
  const sender = createOtlpSender(settings, { warn: write, info: write }, 20);
  t.after(() => sender.close());
  return { sender, requests, lines };
}

test("O3: spans that are refused for good are dropped and logged, and later ones are sent", async (t) => {
  const { sender, requests, lines } = await refusedOnce(t, (one) => one.writeHead(400).end());
  sender.span(span("bad"));
  await until("the refusal is logged", () => lines.length === 1);
  sender.span(span("good"));
  await until("the recovery is logged", () => lines.length === 2);
  assert.match(lines[0]!, /status 400/);
  assert.match(`${requests[1]!.body}`, /"good"/);
  assert.doesNotMatch(`${requests[1]!.body}`, /"bad"/);
});

test("nothing is sent during the delay that the collector requests", async (t) => {
  const { sender, requests } = await refusedOnce(t, (response) =>
    response.writeHead(429, { "retry-after": "3000" }).end(),
  );
  for (const _ of [1, 2]) assert.equal(await sender.metrics([]), "it answered with status 429");
  assert.equal(requests.length, 1);
});

test("points that are rejected in a successful response are not delivered", async (t) => {
  const partialSuccess = { rejectedDataPoints: "2", errorMessage: "too old" };
  const { sender } = await refusedOnce(t, (one) => one.end(JSON.stringify({ partialSuccess })));
  assert.equal(await sender.metrics([]), "it rejected 2 of the items: too old");
  assert.equal(await sender.metrics([]), null);
});

test("many samples are sent in batches, until the collector is overloaded", async (t) => {
  const statuses = [400, 200, 200, 503];
  const receiver = await startReceiver(t, (response, i) => response.writeHead(statuses[i]).end());
  const source = { instance: "ns1", version: "1" };
  const settings = { url: receiver.url, tokenFile: "", intervalMs: 1000, every: 0, source };
  const sender = createOtlpSender(settings, { warn: () => {}, info: () => {} });
  t.after(() => sender.close());
  const samples = Array.from({ length: 7000 }, (_, i) => ({ labels: { zone: `z${i}` }, value: i }));
  const send = () => sender.metrics([longFamily("azimuth_zone_serial", samples.values())]);

  assert.match(await send(), /status 400/);
  const batches = receiver.requests.map(
    ({ body }) => JSON.parse(body).resourceMetrics[0].scopeMetrics[0].metrics[0].gauge.dataPoints,
  );
  assert.equal(batches.length, 3);
  assert.deepEqual(
    batches.flat().map(({ asDouble }) => asDouble),
    [...samples.keys()],
  );

  assert.match(await send(), /status 503/);
  assert.equal(receiver.requests.length, 4);
});
