// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createLatencyService } from "../../../../src/features/latency/measurements.ts";
import { compileAll } from "../../../../src/reconciler/offline/compiled.ts";
import { createLog } from "../../../../src/runtime/telemetry/log.ts";
import { countryMmdb, createSite, zoneText } from "../../../support/daemon.ts";
import { trialFolder } from "../../../support/steering/trial.ts";

test("measurements count for the region of their network, and are there after a restart", (t) => {
  const { folder } = trialFolder(t);
  const loop = compileAll(`${folder}/azimuth.yaml`).compiled!;
  const [map] = loop.core.maps.keys();
  const [{ id: pop }] = loop.core.desired.pops as [{ id: string }];
  let now = 1;
  const log = createLog({ thread: "test", level: "silent" });
  const open = () => createLatencyService({ loop, stateFolder: folder, log, now: () => now });
  const service = open();
  assert.equal(service.measured("192.0.2.1", [{ pop: "nowhere", ms: 5 }]), "unknown");
  for (let n = 0; n < 250; n += 1) {
    assert.equal(service.measured(`203.0.${n}.1`, [{ pop, ms: 40 }]), "taken");
    // The same network again.
    service.measured(`203.0.${n}.2`, [{ pop, ms: 40 }]);
  }
  now = 10_000;
  service.tick();
  const [row, ...others] = service.latencies();
  assert.deepEqual([row!.map, row!.pop, row!.ms, others], [map, pop, 40, []]);
  assert.ok(row!.networks > 45, "networks take nearly all places");
  assert.equal(loop.core.measured.browsers.get(map!)?.get(`${row!.region} ${pop}`), 40);
  service.close();
  assert.deepEqual(open().latencies(), [{ ...row, networks: 0 }]);
});

test("a report with a latency faster than light is refused whole", (t) => {
  const site = createSite(t, {
    pops: { fra: { latitude: 50, longitude: 8 }, syd: { latitude: -34, longitude: 151 } },
    pools: { web: { endpoints: { fra1: { pop: "fra", v4: "192.0.2.1" } } } },
    maps: { world: { country: "country.mmdb", default: "EU" } },
    policies: { www: { pool: "web", preset: "fastest" } },
    zones: { "example.org": { file: "org", steer: { www: "www" } } },
  });
  site.write("org", zoneText(1));
  site.write("country.mmdb", countryMmdb({ "85.0.0.0/8": "DE" }));
  const loop = compileAll(site.configFile).compiled!;
  const log = createLog({ thread: "test", level: "silent" });
  const service = createLatencyService({ loop, stateFolder: site.folder, log, now: () => 1 });
  const report = (fra: number, syd: number) =>
    service.measured("85.214.0.1", [
      { pop: "fra", ms: fra },
      { pop: "syd", ms: syd },
    ]);
  assert.equal(report(900, 1), "impossible");
  assert.deepEqual(service.latencies(), []);
  assert.equal(report(1, 280), "taken");
  assert.equal(service.measured("203.0.113.1", [{ pop: "syd", ms: 1 }]), "taken", "place unknown");
});

test("a further map does not refuse reports that the operator's own map allows", (t) => {
  const site = createSite(t, {
    pops: { fra: { latitude: 50, longitude: 8 }, syd: { latitude: -34, longitude: 151 } },
    pools: { web: { endpoints: { fra1: { pop: "fra", v4: "192.0.2.1" } } } },
    maps: {
      own: {
        default: "EU/DE",
        networks: { branch: { prefixes: ["85.1.0.0/16"], location: "syd" } },
      },
      // As for a dynamic record of octoDNS.
      record: {
        country: "country.mmdb",
        default: "AN",
        networks: {
          "octodns-10.9.0.0-16": { prefixes: ["10.9.0.0/16"] },
          "octodns-84.0.0.0-7": { prefixes: ["84.0.0.0/7"] },
          office: { prefixes: ["10.8.0.0/16"] },
        },
      },
    },
    policies: { www: { pool: "web", map: "own" }, dyn: { pool: "web", map: "record" } },
    zones: { "example.org": { file: "org", steer: { www: "www", dyn: "dyn" } } },
  });
  site.write("org", zoneText(1));
  site.write("country.mmdb", countryMmdb({ "85.0.0.0/8": "DE" }));
  const loop = compileAll(site.configFile).compiled!;
  const log = createLog({ thread: "test", level: "silent" });
  const service = createLatencyService({ loop, stateFolder: site.folder, log, now: () => 1 });
  const report = (client: string, pop: string) => service.measured(client, [{ pop, ms: 20 }]);

  assert.equal(report("85.1.0.1", "syd"), "taken");
  assert.deepEqual(
    service.latencies().map(({ map }) => map),
    ["own"],
  );
  assert.equal(report("85.2.0.1", "syd"), "impossible");
  for (const client of ["10.9.0.1", "10.8.0.1", "84.0.0.1"])
    assert.equal(report(client, "fra"), "taken", client);
});

test("an agent's client latencies count once, for its own POP, and not if they are old", (t) => {
  const { folder } = trialFolder(t);
  const loop = compileAll(`${folder}/azimuth.yaml`).compiled!;
  const [{ pop, id }] = loop.core.desired.pools[0]!.endpoints as [{ pop: string; id: string }];
  const own = `${loop.core.desired.pools[0]!.id}/${id}`;
  const others = loop.core.desired.pools.flatMap((pool) =>
    pool.endpoints.map((one) => `${pool.id}/${one.id}`),
  );
  loop.core.loadTable.users = new Map([
    ["one", [own]],
    ["several", others],
  ]);
  const log = createLog({ thread: "test", level: "silent" });
  let now = 1;
  const service = createLatencyService({ loop, stateFolder: folder, log, now: () => now });
  const report = (key: string, at: number, ms: number): void => {
    const networks = Array.from({ length: 250 }, (_, n) => [`203.0.${n}.0/24`, ms] as const);
    const latencies = { at, networks: [["nowhere", 1] as const, ...networks] };
    const figures = { load: null, capacity: null, ageMs: 0, draining: false, latencies };
    service.reported([{ key, at: 1, figures, reason: "" }]);
  };
  report("several", Date.now(), 10);
  report("unknown", Date.now(), 10);
  report("one", Date.now() - 3_600_000, 10);
  assert.deepEqual(service.latencies(), []);
  const at = Date.now();
  report("one", at, 10);
  report("one", at, 30);
  service.close();
  const [row, ...more] = service.latencies();
  assert.deepEqual([row!.pop, row!.source, row!.ms, more], [pop, "agents", 10, []]);
  // As after a reload.
  for (const [latencySmoothing, ms] of [
    [0.5, 15],
    [0, 20],
  ] as const) {
    const { desired } = loop.core;
    const maps = desired.maps.map((one) => ({ ...one, latencySmoothing }));
    loop.core.desired = { ...desired, maps };
    now += 60_000;
    report("one", at + now, 20);
    service.tick();
    assert.equal(service.latencies()[0]!.ms, ms);
  }
});

test("a server with a known location measures latency with its probes", (t) => {
  const { folder } = trialFolder(t);
  const loop = compileAll(`${folder}/azimuth.yaml`).compiled!;
  const { core } = loop;
  const key = "probe";
  const names = [...core.targets.endpoints.keys()];
  const keys = { v4: [key], v6: null, whole: [] };
  core.targets = { ...core.targets, endpoints: new Map(names.map((name) => [name, keys])) };
  core.tracks = new Map([[key, { status: "up", rttMs: 12.3 } as never]]);
  let now = 1;
  const log = createLog({ thread: "test", level: "silent" });
  const service = createLatencyService({ loop, stateFolder: folder, log, now: () => now });
  const placesAt = (location: string | null): readonly string[] => {
    service.configured(location, core.desired);
    now += 60_000;
    service.tick();
    return [...new Set(service.latencies().map((one) => `${one.region} ${one.source} ${one.ms}`))];
  };
  assert.deepEqual(placesAt(null), []);
  assert.deepEqual(placesAt("EU/DE"), ["EU/DE probes 12"]);
  assert.deepEqual(placesAt("nowhere"), []);
});
