// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createMemory } from "../../../../src/dataplane/memory.ts";
import { faultLine } from "../../../../src/reload/unserved-text.ts";
import { createView, type ViewInput } from "../../../../workers/control/view.ts";
import { createSite, startTestDaemon, until, zoneText } from "../../../support/daemon.ts";
import { ask } from "../../../support/daemon-client.ts";

test("a fault is one line with its place", () => {
  const place = { file: "x.zone", line: 3, column: 7 };
  const line = faultLine({ key: "FILE_UNREADABLE", place, detail: "gone" });
  assert.match(line, /^x\.zone:3:7 error \w+ gone$/);
  assert.match(
    faultLine({ key: "FILE_UNREADABLE", place: { ...place, line: 0 }, detail: "gone" }),
    /^x\.zone error /,
  );
});

test("the documents of a running server", async (t) => {
  const site = createSite(t, { zones: { "example.org": { file: "example.org.zone" } } });
  site.write("example.org.zone", zoneText(4, "a A 192.0.2.1"));
  const server = await startTestDaemon(site);
  await until("it is ready", async () => (await server.api("/readyz")).status === 200);
  const { body: status } = await server.api("/api/v1/status");
  assert.equal(status.name, "test");
  assert.equal(status.source, "live");
  assert.equal(status.zones, 1);
  assert.deepEqual(status.threads.map((one: { name: string }) => one.name).sort(), [
    "control",
    "stream-0",
    "udp-0",
  ]);
  const { body: zones } = await server.api("/api/v1/zones");
  const { zone, serial, state } = zones[0];
  assert.deepEqual({ zone, serial, state }, { zone: "example.org.", serial: 4, state: "loaded" });
  assert.ok(!Number.isNaN(Date.parse(zones[0].loadedAt)));
  assert.match(status.digest, /^[0-9a-f]{32}$/);
  // A thread that sleeps between two queries still shows what it has read.
  await until("the thread that answered is in the epoch in force", async () => {
    await ask(server.v4, "a.example.org.");
    const { threads, epoch } = (await server.api("/api/v1/status")).body;
    return threads.some((one: { observedEpoch: number }) => one.observedEpoch === epoch);
  });
  const metrics = await server.metrics();
  assert.equal(metrics.get("azimuth_zones"), 1);
  const answers = metrics.get('azimuth_zone_answers_total{zone="example.org."}')!;
  assert.ok(answers > 0);
  assert.ok((await server.api("/api/v1/zones")).body[0].answers >= answers);
  assert.equal(metrics.get("azimuth_table_stale_since_seconds"), 0);
});

test("a zone without data is a warning, and its error stands before its warnings", async (t) => {
  const zones = { "example.org": { file: "a.zone" }, "example.net": { file: "b.zone" } };
  const site = createSite(t, { zones });
  site.write("a.zone", zoneText(1, "a A 192.0.2.1"));
  site.write("b.zone", zoneText(1, "elsewhere. A 192.0.2.1", "b A 192.0.2"));
  const server = await startTestDaemon(site);
  const { warnings } = (await server.api("/readyz")).body;
  assert.deepEqual(warnings, ["zones without data, which get SERVFAIL: 1"]);
  const { faults } = (await server.api("/api/v1/zones/example.net")).body;
  assert.match(faults[0], /error ZONE_RDATA/);
});

test("after a start zones of the saved table are warnings until their files are read", () => {
  const zone = (phase: string, inForce: boolean) => ({ phase, inForce, waiting: null });
  const zones = new Map([
    ["a.", zone("loading", true)],
    ["b.", zone("loading", false)],
    ["c.", zone("loaded", true)],
  ]);
  const memory = createMemory(1);
  const input = {
    ...{
      memory,
      readers: [],
      threads: () => [],
      loop: { core: { zones, refusal: [], vantages: null } },
    },
    ...{ unsaved: () => null, configRefused: () => false, refusedFiles: () => [] },
    isConfigured: () => true,
    probeWatch: { warnings: () => [] },
    strategies: { warnings: () => [] },
    certificates: { warnings: () => [] },
    catalogs: { warnings: () => [] },
    ...{ databases: { warnings: () => [] }, missing: [], xdp: () => null, acme: {} },
  };
  const { warnings } = createView(input as unknown as ViewInput).ready();
  assert.deepEqual(warnings, ["zones of the saved table that are still being compiled: 1"]);
});

test("a version that the table refuses is not called loaded", () => {
  const transfer = { primaries: [], allowUpdate: [] };
  const record = { phase: "loaded", faults: [], loadedAt: null, serial: 2, owners: 1 };
  const zone = (apex: string) => ({ apex, file: "z", steered: [], transfer });
  const zones = new Map([
    ["a.", { ...record, zone: zone("a."), waiting: {}, inForce: true }],
    ["b.", { ...record, zone: zone("b."), waiting: {}, inForce: false }],
    ["c.", { ...record, zone: zone("c."), waiting: null, inForce: true }],
  ]);
  const zoneTallies = { zones: new Map(), shared: createMemory(1).shared };
  const statesWith = (refusal: readonly unknown[]) => {
    const input = {
      loop: { core: { zones, refusal }, publisher: { zoneTallies } },
      ...{ secondaries: new Map(), acme: {} },
      ...{ readers: [], transferReader: 0, xdpReader: null },
      catalogs: { memberOf: () => null, statusOf: () => null },
      acme: {},
    };
    const view = createView(input as unknown as ViewInput);
    return view.zones().map(({ state }) => state);
  };
  assert.deepEqual(statesWith([]), ["loaded", "loaded", "loaded"]);
  assert.deepEqual(statesWith([{}]), ["stale", "failed", "loaded"]);
});
