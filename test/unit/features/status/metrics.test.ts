// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import { buildPopFamilies } from "../../../../src/features/status/metrics.ts";
import { createMemory } from "../../../../src/runtime/dataplane/memory.ts";
import { createTallies } from "../../../../src/runtime/dataplane/tallies.ts";
import { createSite, startTestDaemon, zoneText } from "../../../support/daemon.ts";
import { ask, askUdp, frame, openStream } from "../../../support/daemon-client.ts";

test("a scrape of a running server shows its data, answers and answer times by thread", async (t) => {
  const site = createSite(t, { zones: { "example.org": { file: "example.org.zone" } } });
  site.write("example.org.zone", zoneText(4, "a A 192.0.2.1"));
  const server = await startTestDaemon(site);
  await ask(server.v4, "a.example.org.");
  const stream = await openStream(server.v4);
  stream.socket.write(frame({ name: "a.example.org.", type: "A" }));
  await stream.got(1);
  stream.socket.destroy();
  const metrics = await server.metrics();
  assert.equal(metrics.get("azimuth_zones"), 1);
  assert.equal(metrics.get("azimuth_table_stale_since_seconds"), 0);
  assert.equal(metrics.get('azimuth_answers_total{result="hit"}'), 2);
  assert.ok(metrics.get("azimuth_control_tick_duration_seconds_count")! >= 0);
  const { text } = await server.api("/metrics");
  assert.match(text, /^azimuth_answer_duration_seconds_count\{worker="stream-0"\} 1$/m);
  assert.match(text, /^azimuth_answer_duration_seconds_count\{worker="udp-0"\} 1$/m);
});

test("steered answers are counted by the region of the client", async (t) => {
  const networks = {
    lab: { prefixes: ["192.0.2.0/24"], location: "EU/DE" },
    office: { prefixes: ["203.0.113.0/24"], location: "EU/FR" },
  };
  const site = createSite(t, {
    pops: { fra: { latitude: 50, longitude: 8 }, par: { latitude: 48, longitude: 2 } },
    pools: {
      de: { endpoints: { fra1: { pop: "fra", v4: "192.0.2.1" } } },
      fr: { endpoints: { par1: { pop: "par", v4: "192.0.2.2" } } },
    },
    maps: { own: { networks, default: "EU" } },
    policies: { near: { map: "own", match: { "net/lab": ["de"], default: ["fr"] } } },
    zones: { "example.org": { file: "example.org.zone", steer: { www: "near" } } },
  });
  site.write("example.org.zone", zoneText(4));
  const server = await startTestDaemon(site);
  const query = { name: "www.example.org.", type: "A" as const };
  for (const ecs of ["192.0.2.0/24", "192.0.2.0/24", "203.0.113.0/24"]) {
    const { message } = await askUdp(server.v4, { ...query, ecs }, 1);
    assert.equal(message.answers.length, 1);
  }
  const metrics = await server.metrics();
  const found = [...metrics].filter(([name]) => name.startsWith("azimuth_steered_region"));
  const series = (region: string) =>
    `azimuth_steered_region_answers_total{policy="near",region="${region}"}`;
  assert.deepEqual(found, [
    [series("net/lab"), 2],
    [series("net/office"), 1],
  ]);
});

test("answer series are limited, and the busiest are kept", () => {
  const tallies = createTallies(createMemory(16).shared);
  const byPop = new Map(Array.from({ length: 512 }, (_, i) => [`pop${i}`, 2]));
  tallies.past.set("quiet", new Map([["pop0", 1]]));
  for (let i = 0; i < 512; i += 1) tallies.past.set(`n${i}`, byPop);

  const [answers, omitted] = buildPopFamilies(tallies, 1);
  assert.equal([...answers.samples].filter(({ value }) => value === 2).length, 262_144);
  assert.equal(omitted.samples[0].value, 1);
});
