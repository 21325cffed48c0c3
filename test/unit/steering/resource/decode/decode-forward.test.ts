// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfigText } from "../../../../../src/state/config/load.ts";

function load(text: string) {
  const octets = new TextEncoder().encode(text);
  const { value, faults } = loadConfigText("/etc/azimuth/azimuth.yaml", octets, {
    defaultCountryFile: "/c.mmdb",
  });
  return { zones: value?.state.zones ?? [], told: faults.map((one) => `${one.key} ${one.detail}`) };
}

test("upstreams may have ports, and only private clients are allowed by default", () => {
  const { zones, told } = load(
    'zones: { Corp.example: { forward: [10.0.0.1, "10.0.0.2:5353", "[fd00::1]:53"] } }\n',
  );
  assert.deepEqual(told, []);
  const { apex, file, forward } = zones[0]!;
  assert.deepEqual([apex, file], ["corp.example.", ""]);
  assert.deepEqual(
    forward!.upstreams.map(({ host, port }) => `${host} ${port}`),
    ["10.0.0.1 53", "10.0.0.2 5353", "fd00::1 53"],
  );
  const prefixes = forward!.allow.map(({ prefix }) => prefix);
  assert.ok(prefixes.includes("127.0.0.0/8") && prefixes.includes("fc00::/7"));
  assert.ok(!prefixes.includes(null));
});

test("a list of clients takes the place of the default", () => {
  const { zones, told } = load(
    "zones: { corp.example: { forward: [10.0.0.1], allowForward: [192.0.2.0/24] } }\n",
  );
  assert.deepEqual(told, []);
  assert.deepEqual(zones[0]!.forward!.allow, [{ prefix: "192.0.2.0/24", key: null, tls: false }]);
});

test("a forwarded zone allows no other settings, and a list of clients alone has no effect", () => {
  const both = load("zones: { a.example: { forward: [10.0.0.1], file: a.zone, strict: true } }\n");
  assert.deepEqual(both.told, [
    "CONFIG_KEYS_EXCLUSIVE a forwarded zone has no records of its own, so it cannot have file",
    "CONFIG_KEYS_EXCLUSIVE a forwarded zone has no records of its own, so it cannot have strict",
  ]);
  const idle = load("zones: { a.example: { file: a.zone, allowForward: [any] } }\n");
  assert.match(idle.told[0]!, /^CONFIG_NO_EFFECT allowForward/);
  const wrong = load("zones: { a.example: { forward: [resolver.example] } }\n");
  assert.match(wrong.told[0]!, /^CONFIG_ADDRESS /);
});
