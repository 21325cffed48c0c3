// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { checkState } from "../../../../../src/steering/resource/check/check.ts";
import { checkPlanRows } from "../../../../../src/steering/resource/check/check-limits.ts";
import type { Decoded } from "../../../../../src/steering/resource/decode/decode.ts";
import { placeNowhere } from "../../../../../src/steering/resource/place.ts";
import { CONFIG, desiredState } from "../../../../support/control.ts";
import { configWith, expectMarked } from "../../../../support/marked-config.ts";

test("references of pools resolve, or get a suggestion", () => {
  const details = expectMarked(
    configWith({
      pools: `pools:
  eu: { probes: [web, <CONFIG_REFERENCE>wep], endpoints: { e1: { pop: <CONFIG_REFERENCE>fre, v4: 192.0.2.1 } } }
  us: { endpoints: { u1: { pop: iad, v4: 192.0.2.2 } } }`,
    }),
  );
  assert.match(details.join("\n"), /there is no probe "wep"; did you mean web\?/);
  assert.match(details.join("\n"), /there is no POP "fre"; did you mean fra\?/);
});

test("pools have endpoints, and endpoints have something to answer with", () => {
  expectMarked(
    configWith({
      pools: `pools:
  <CONFIG_POOL_EMPTY>eu:
    probes: [web]
    endpoints: {}
  us:
    endpoints:
      u1: { pop: iad, v4: 192.0.2.2 }
      <CONFIG_ENDPOINT_EMPTY>u2: { pop: iad }`,
    }),
  );
});

test("a failover delay without probes is a warning", () => {
  const [detail] = expectMarked(
    configWith({
      pools: `pools:
  eu: { probes: [web], manualResume: true, endpoints: { e1: { pop: fra, v4: 192.0.2.1 } } }
  us: { <CONFIG_NO_EFFECT>failbackDelaySecs: 60, endpoints: { u1: { pop: iad, v4: 192.0.2.2 } } }`,
    }),
  );
  assert.equal(detail, "pool us: failbackDelaySecs has no effect without probes");
});

test("attempts that outlast the interval are a warning at the probe", () => {
  expectMarked(
    configWith({
      probes: "probes:\n  <CONFIG_PROBE_SLOW>web: { kind: http, intervalMs: 1499, timeoutMs: 500 }",
    }),
  );
  expectMarked(
    configWith({ probes: "probes: { web: { kind: http, intervalMs: 1500, timeoutMs: 500 } }" }),
  );
});

test("an unused resource is a warning at its key", () => {
  const details = expectMarked(
    configWith({
      probes: "probes: { web: { kind: http }, <CONFIG_UNUSED>old: { kind: tcp } }",
      maps: "maps: { world: { country: default, default: EU }, <CONFIG_UNUSED>m: { default: EU } }",
      policies:
        "policies: { www: { map: world, pool: eu }, <CONFIG_UNUSED>api: { map: world, pool: eu } }",
    }).replace("  us: {", "  <CONFIG_UNUSED>us: {"),
    { unused: true },
  );
  assert.ok(details.includes("pool us is not used by any of the policies"), details.join("\n"));
});

test("two endpoints of a pool with one address are a warning", () => {
  const [detail] = expectMarked(
    configWith({
      pools: `pools:
  eu: { endpoints: { e1: { pop: fra, v4: 192.0.2.1 }, e2: { pop: fra, v4: <CONFIG_ADDRESS_TWICE>192.0.2.1 } } }
  us: { endpoints: { u1: { pop: iad, v4: 192.0.2.1 } } }`,
    }),
  );
  assert.equal(detail, "endpoints e1 and e2 of pool eu both have 192.0.2.1");
});

test("a pool that an error has left out of its policy is not called unused", () => {
  expectMarked(
    configWith({
      policies:
        "policies: { www: { map: world, pool: eu, pools: <CONFIG_KEYS_EXCLUSIVE>[us, eu] } }",
    }),
    { unused: true },
  );
  expectMarked(
    configWith({
      policies: "policies: { www: { map: world, pools: [eu, <CONFIG_REFERENCE>uss] } }",
    }),
    { unused: true },
  );
});

test("nothing is called unused while a broken resource might use it", () => {
  expectMarked(
    configWith({ policies: "policies: { www: { map: world, pool: <CONFIG_TYPE>[eu] } }" }).replace(
      "www: www } } }",
      "} } }",
    ),
    { unused: true },
  );
});

test("plan rows are policies times regions, and a limit that is near or exceeded is reported", () => {
  const www = desiredState("/", CONFIG).policies[0]!;
  const policies = Array.from({ length: 1600 }, (_, i) => ({
    ...www,
    id: `p${i}`,
    ttlSecs: i >> 1,
  }));
  const at = (regions: number) =>
    checkPlanRows(policies, new Map([["world", regions]]), placeNowhere("test"));
  assert.deepEqual(at(5000), []);
  assert.deepEqual(
    [...at(12_000), ...at(14_000)].map(({ key, detail }) => `${key} ${detail}`),
    [
      "CONFIG_LIMIT_NEAR 19200000 plan rows (policies times regions of their maps) are close to the maximum of 20971520",
      "CONFIG_LIMIT 22400000 plan rows (policies times regions of their maps) exceed the maximum of 20971520",
    ],
  );
});

test("more endpoints than the table can number are a fault", () => {
  const none = new Set<string>();
  const endpoint = {
    id: "e",
    pop: "a",
    v4: "192.0.2.1",
    v6: null,
    target: null,
    weight: 1,
    capacity: 0,
    probeAddress: null,
    probePort: 0,
  };
  const withEndpoints = (count: number): Decoded => ({
    state: {
      pops: [{ id: "a", latitude: 0, longitude: 0, country: "", capacity: 0 }],
      probes: [],
      pools: [
        {
          id: "p",
          endpoints: Array.from({ length: count }, (_, i) => {
            return { ...endpoint, v4: `10.0.${i >> 8}.${i & 255}` };
          }),
          probes: [],
        },
      ],
      maps: [],
      policies: [],
      keys: [],
      remotes: [],
      zones: [],
    },
    broken: {
      ...{ pops: none, probes: none, pools: none, maps: none, policies: none },
      ...{ loads: none, sources: none, keys: none, remotes: none, zones: none, signing: none },
    },
    steers: [],
  });
  const keys = (count: number) =>
    checkState(withEndpoints(count), {}, placeNowhere("test")).map((f) => f.key);
  assert.deepEqual(keys(65_536), ["CONFIG_LIMIT", "CONFIG_UNUSED"]);
  assert.deepEqual(keys(60_000), ["CONFIG_LIMIT_NEAR", "CONFIG_UNUSED"]);
  assert.deepEqual(keys(50_000), ["CONFIG_UNUSED"]);
});

test("a weekly schedule needs unambiguous times and a time zone", () => {
  const details = expectMarked(
    configWith({
      pops: `pops:
  fra: { latitude: 50, longitude: 8, active: { <CONFIG_KEY_MISSING>weekly: weekdays 18:00-23:00 } }
  iad: { latitude: 39, longitude: -77 }`,
    }),
  );
  assert.deepEqual(details, ["fra: weekly needs a timeZone, such as Europe/Berlin or UTC"]);
  const [holiday] = expectMarked(
    configWith({
      pops: `pops:
  fra: { latitude: 50, longitude: 8, active: { <CONFIG_KEY_MISSING>except: [2026-12-25] } }
  iad: { latitude: 39, longitude: -77 }`,
    }),
  );
  assert.match(holiday!, /^fra: `except` can be used only with `weekly`/);
  const [time, zone] = expectMarked(
    configWith({
      pops: `pops:
  fra:
    latitude: 50
    longitude: 8
    active: { weekly: <CONFIG_VALUE>Mon 6pm-11pm, timeZone: <CONFIG_VALUE>CEST }
  iad: { latitude: 39, longitude: -77 }`,
    }),
  );
  assert.match(
    `${time} ${zone}`,
    /write it as 18:00-23:00.*write the name of a city, Europe\/Berlin/,
  );
});
