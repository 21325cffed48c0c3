// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseSelector, sumSeries } from "../../../../src/base/common/prometheus.ts";
import { reportToJson, reportToMetrics } from "../../../../src/steering/agent/report.ts";
import type { LoadQuery } from "../../../../src/steering/health/types.ts";
import { readFigures } from "../../../../src/steering/plugins/load-http/read.ts";

const report = {
  ...{ at: 1_700_000_000_000, draining: true },
  load: { cpu: 0.25, requests: 812.5 },
  capacity: { requests: 2000 },
};

test("a name server reads what the agent writes", () => {
  const query: LoadQuery = {
    ...{ format: "agent", load: "requests", capacity: "", rate: false, tokenFile: "" },
  };
  assert.deepEqual(readFigures(query, reportToJson(report), report.at + 40, null), {
    ...{ load: 812.5, capacity: 2000, ageMs: 40, draining: true },
  });
});

test("a name server reads the latencies of clients, and skips invalid ones", () => {
  const query: LoadQuery = {
    ...{ format: "agent", load: "cpu", capacity: "", rate: false, tokenFile: "" },
  };
  const ms = { "192.0.2.0/24": 12.5, a: 0, b: -1, c: 1e9, d: "7" as never, e: null as never };
  const read = (latencies: object) => {
    const found = readFigures(query, reportToJson({ ...report, latencies } as never), 0, null);
    return typeof found === "string" ? found : found.latencies;
  };
  assert.deepEqual(read({ at: 5, ms }), { at: 5, networks: [["192.0.2.0/24", 12.5]] });
  const many = Object.fromEntries(Array.from({ length: 9000 }, (_, n) => [`n${n}`, 1]));
  assert.equal((read({ at: 5, ms: many }) as { networks: [] }).networks.length, 256);
  assert.equal(read({ at: "now", ms }), undefined);
  assert.deepEqual(read({ at: 5, ms: "none" }), { at: 5, networks: [] });
});

test("Prometheus can read the report, and a family without samples is omitted", () => {
  const page = reportToMetrics(report);
  const sum = (name: string) => sumSeries(page, parseSelector(name)!)?.value;
  assert.equal(sum('azimuth_agent_load{name="cpu"}'), 0.25);
  assert.equal(sum('azimuth_agent_capacity{name="requests"}'), 2000);
  assert.equal(sum("azimuth_agent_draining"), 1);
  assert.ok(!reportToMetrics({ ...report, capacity: {} }).includes("azimuth_agent_capacity"));
});
