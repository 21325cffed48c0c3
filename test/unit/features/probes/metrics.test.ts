// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { buildEndpointMetrics } from "../../../../src/features/probes/metrics.ts";
import { createCore, step } from "../../../../src/reconciler/core/core.ts";
import { findTargetList } from "../../../../src/steering/health/agree.ts";
import type { ForcedState } from "../../../../src/steering/health/verdict.ts";
import { CONFIG, createFolder, desiredState, drive } from "../../../support/control.ts";
import { exposition } from "../../../support/families.ts";

test("metrics have a series per status, forced states without their text, and the worst probe", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  const text = CONFIG.replace(
    "  web: { kind",
    "  tls: { kind: tcp, port: 443 }\n  web: { kind",
  ).replace("probes: [web]", "probes: [web, tls]");
  const state = desiredState(folder, text);
  drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  const outcomes = core.targets.targets
    .filter(({ address }) => address === "192.0.2.1")
    .map(({ key, port }) => ({
      ...{ key, at: 1, passed: true, rttMs: port / 10, reason: "" },
      certificate: { fromSecs: 0, toSecs: port },
    }));
  step(core, { kind: "probe-reported", now: 1, outcomes });
  const drain: ForcedState = {
    ...{ scope: "pop", id: "iad", state: "draining", source: "verb" },
    ...{ author: 'a"\n', reason: "free text", since: 0, until: null },
  };
  step(core, { kind: "forced", now: 2, unixMs: 2, states: [drain], why: "" });
  const lines = exposition(buildEndpointMetrics(core)).split("\n");
  const samples = lines.filter((line) => !line.startsWith("#") && line !== "");
  const of = (endpoint: string, pop: string) =>
    `endpoint="web/${endpoint}",pool="web",pop="${pop}"`;
  const [fra, iad] = [of("fra1", "fra"), of("iad1", "iad")];
  const statuses = (labels: string, present: string) =>
    ["unknown", "up", "degraded", "down", "draining"].map(
      (status) =>
        `azimuth_endpoint_status{${labels},status="${status}"} ${status === present ? 1 : 0}`,
    );
  assert.deepEqual(samples, [
    `azimuth_endpoint_up{${fra}} 1`,
    `azimuth_endpoint_up{${iad}} 0`,
    ...statuses(fra, "up"),
    ...statuses(iad, "draining"),
    `azimuth_endpoint_forced{${iad},state="draining"} 1`,
    `azimuth_endpoint_probe_rtt_seconds{${fra},address="192.0.2.1"} 0.0443`,
    `azimuth_endpoint_certificate_expiry_timestamp_seconds{${fra},address="192.0.2.1"} 80`,
  ]);
});

test("metrics give known loads with their capacity, and the cause of unknown ones", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  const text = CONFIG.replace("pools:", "loads: { agent: { load: cpu } }\npools:")
    .replace("probes: [web]", "probes: [web]\n    load: agent")
    .replace("v4: 192.0.2.1 }", "v4: 192.0.2.1, capacity: 8 }");
  const state = desiredState(folder, text);
  drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  const readings = [...core.loadTable.plan.targets.values()].map(({ key, address }) => {
    const load = address === "192.0.2.1" ? 2.5 : "n/a";
    const figures = { load, capacity: null, ageMs: null, draining: false };
    return { key, at: 1, figures, reason: "" };
  });
  step(core, { kind: "load-reported", now: 1, readings });
  const lines = exposition(buildEndpointMetrics(core)).split("\n");
  assert.deepEqual(
    lines.filter((line) => line.startsWith("azimuth_endpoint_load")),
    [
      'azimuth_endpoint_load{endpoint="web/fra1",pool="web",pop="fra"} 2.5',
      'azimuth_endpoint_load_capacity{endpoint="web/fra1",pool="web",pop="fra"} 8',
      'azimuth_endpoint_load_unknown{endpoint="web/iad1",pool="web",pop="iad",cause="invalid"} 1',
    ],
  );
});

test("an endpoint that is down for a region has a series for it", (t) => {
  const core = createCore();
  const state = desiredState(createFolder(t).folder);
  drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  const { keys, digest } = findTargetList(core.probed);
  const outcomes = keys.map((key) => ({ key, at: 1, passed: true, rttMs: 1, reason: "" }));
  step(core, { kind: "probe-reported", now: 1, outcomes });
  const statuses = keys.map((key) => (key.includes("192.0.2.1") ? "d" : "u")).join("");
  const reports = [
    ...["ns2", "ns3"].map((name) => ({ digest, statuses, name, speaksFor: ["EU"] })),
    ...["ns4", "ns5"].map((name) => ({ digest, statuses: "uu", name })),
  ];
  step(core, { kind: "vantages", now: 2, vantages: { servers: 5, reports } });
  const text = exposition(buildEndpointMetrics(core));
  // Of five servers three speak for all regions, and find it up.
  assert.doesNotMatch(text, /^azimuth_endpoint_down_for_region\{/m);
  const vantages = { servers: 5, reports, speaksFor: ["NA"] };
  const na = reports.map((one) => ({ speaksFor: ["NA"], ...one }));
  step(core, { kind: "vantages", now: 2, vantages: { ...vantages, reports: na } });
  const lines = exposition(buildEndpointMetrics(core)).split("\n");
  assert.deepEqual(
    lines.filter((line) => line.startsWith("azimuth_endpoint_down_for_region{")),
    ['azimuth_endpoint_down_for_region{endpoint="web/fra1",pool="web",pop="fra",region="EU"} 1'],
  );
});

test("a scrape that has begun survives the removal of an endpoint", (t) => {
  const { folder } = createFolder(t);
  const core = createCore();
  drive(core, { kind: "configured", now: 0, state: desiredState(folder), tableInForce: false });
  const families = buildEndpointMetrics(core);

  const state = desiredState(folder, CONFIG.replace(/^.*iad1.*\n/m, ""));
  drive(core, { kind: "configured", now: 1, state, tableInForce: false });
  assert.doesNotMatch(exposition(buildEndpointMetrics(core)), /iad1/);
  assert.match(exposition(families), /^azimuth_endpoint_up\{endpoint="web\/iad1"/m);
});
