// SPDX-License-Identifier: Apache-2.0
/**
 * Metrics and traces of a running server, to a real collector of OpenTelemetry, which writes what it has
 * understood. It is not part of Debian: a build with the receiver `otlp` and the exporter `file` will do.
 */
import assert from "node:assert/strict";
import { spawn, spawnSync } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { freePort } from "../../support/ports.ts";

const skip = spawnSync("otelcol", ["--version"]).error ? "otelcol is not installed" : false;

interface Attribute {
  readonly key: string;
  readonly value: { readonly stringValue?: string };
}

interface WrittenSpan {
  readonly name: string;
  readonly traceId: string;
  readonly spanId: string;
  readonly parentSpanId: string;
  readonly attributes: readonly Attribute[];
}

// biome-ignore lint/suspicious/noExplicitAny: the collector's own JSON.
function linesOf(file: string): readonly any[] {
  const lines = readFileSync(file, "utf8").split("\n");
  return lines.slice(0, -1).map((line) => JSON.parse(line));
}

test("a collector understands metrics, actions and sampled queries", { skip }, async (t) => {
  const site = createSite(t, { zones: {} });
  const port = await freePort();
  const [traces, metrics] = [site.path("traces.json"), site.path("metrics.json")];
  const pipeline = (name: string) => ({ receivers: ["otlp"], exporters: [`file/${name}`] });
  site.write(
    "collector.yaml",
    JSON.stringify({
      receivers: { otlp: { protocols: { http: { endpoint: `127.0.0.1:${port}` } } } },
      exporters: { "file/traces": { path: traces }, "file/metrics": { path: metrics } },
      service: {
        telemetry: { metrics: { level: "none" } },
        pipelines: { traces: pipeline("traces"), metrics: pipeline("metrics") },
      },
    }),
  );
  const collector = spawn("otelcol", ["--config", site.path("collector.yaml")], {
    stdio: "ignore",
  });
  site.atEnd(async () => {
    const ended = new Promise((resolve) => collector.once("exit", resolve));
    if (collector.exitCode === null && collector.kill("SIGKILL")) await ended;
  });
  site.configure({
    node: { otlp: { url: `http://127.0.0.1:${port}`, intervalSecs: 1, sample: 1 } },
    zones: { "example.org": { file: "example.org.zone" } },
  });
  site.write("example.org.zone", zoneText(1, "a A 192.0.2.1"));
  const server = await startTestDaemon(site);
  assert.deepEqual(await ask(server.v4, "a.example.org."), ["192.0.2.1"]);
  site.write("example.org.zone", zoneText(2, "a A 192.0.2.2"));
  assert.equal((await server.api("/api/v1/reload", "POST")).status, 200);

  const names = await until("metrics are written", () => {
    const scopes = linesOf(metrics).flatMap((one) => one.resourceMetrics[0].scopeMetrics);
    const all = scopes.flatMap((one) => one.metrics.map(({ name }: { name: string }) => name));
    return all.includes("azimuth_zones") ? new Set<string>(all) : null;
  });
  assert.ok(names.has("azimuth_answer_duration_seconds"));
  assert.ok(names.has("azimuth_answer_bytes_total"));

  const wanted = ["query", "receive", "look-up", "send", "reload", "compile", "publish"];
  const spans = await until("spans are written", () => {
    const scopes = linesOf(traces).flatMap((one) => one.resourceSpans[0].scopeSpans);
    const all: WrittenSpan[] = scopes.flatMap((one) => one.spans);
    return wanted.every((name) => all.some((span) => span.name === name)) ? all : null;
  });
  const query = spans.find(({ name }) => name === "query")!;
  const question = query.attributes.find(({ key }) => key === "dns.question.name");
  assert.equal(question!.value.stringValue, "a.example.org.");
  const stages = spans.filter(({ parentSpanId }) => parentSpanId === query.spanId);
  assert.deepEqual(
    stages.map(({ name }) => name),
    ["receive", "look-up", "send"],
  );
  const publish = spans.find(({ name }) => name === "publish")!;
  const parent = spans.find(({ spanId }) => spanId === publish.parentSpanId);
  assert.deepEqual([parent?.name, parent?.traceId], ["compile", publish.traceId]);
});
