// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { canonicalName } from "../../../../../src/steering/resource/decode/decode-rows.ts";
import type { DesiredState } from "../../../../../src/steering/resource/types.ts";
import { configWith, expectMarked, loadText } from "../../../../support/marked-config.ts";

function stateOf(sections: Record<string, string>): DesiredState {
  const result = loadText(configWith(sections));
  assert.ok(result.value !== null, JSON.stringify(result.faults));
  return result.value.state;
}

test("statuses are ranges, single codes included", () => {
  const state = stateOf({ probes: "probes: { web: { kind: http, statuses: [200, 300-399] } }" });
  assert.deepEqual(state.probes[0]?.statuses, [
    [200, 200],
    [300, 399],
  ]);
});

test("a range that ends before it begins is refused", () => {
  expectMarked(
    configWith({
      probes: "probes: { web: { kind: http, statuses: [200, <CONFIG_VALUE>399-300] } }",
    }),
  );
});

test("a probe accepts only the keys of its kind", () => {
  const other: Readonly<Record<string, string>> = {
    tcp: "path: <CONFIG_KEYS_EXCLUSIVE>/x, requestsPerConnection: <CONFIG_KEYS_EXCLUSIVE>1",
    http: "verify: <CONFIG_KEYS_EXCLUSIVE>true, service: <CONFIG_KEYS_EXCLUSIVE>a",
    https: "service: <CONFIG_KEYS_EXCLUSIVE>a",
    grpc: "path: <CONFIG_KEYS_EXCLUSIVE>/x, ca: <CONFIG_KEYS_EXCLUSIVE>ca.pem",
    grpcs: "expect: <CONFIG_KEYS_EXCLUSIVE>ok",
  };
  for (const [kind, keys] of Object.entries(other)) {
    const host = kind === "tcp" ? "" : "host: a.example, ";
    expectMarked(configWith({ probes: `probes: { web: { kind: ${kind}, ${host}${keys} } }` }));
  }
});

test("the port follows from the kind", () => {
  const kinds = ["grpc", "grpcs", "http", "https", "tcp"];
  const probes = kinds.map((kind) => `${kind}: { kind: ${kind} }`).join(", ");
  const ports = stateOf({ probes: `probes: { web: { kind: tcp, port: 22 }, ${probes} }` }).probes;
  assert.deepEqual(
    ports.map(({ id, port }) => [id, port]),
    [
      ["grpc", 80],
      ["grpcs", 443],
      ["http", 80],
      ["https", 443],
      ["tcp", 80],
      ["web", 22],
    ],
  );
});

test("a host is converted to its wire form, or is a fault at its position", () => {
  const web = (host: string) => `probes: { web: { kind: https, host: ${host} } }`;
  const form = "xn--bcher-kva.example:8443";
  assert.equal(stateOf({ probes: web('"Bücher.example.:8443"') }).probes[0]?.host, form);
  expectMarked(configWith({ probes: web('<CONFIG_VALUE>"www example"') }));
});

test("an expected text makes the probe request the body", () => {
  const web = (fields: string) => `probes: { web: { kind: http, ${fields} } }`;
  assert.equal(stateOf({ probes: web("expect: ok") }).probes[0]?.method, "GET");
  assert.equal(stateOf({ probes: web("path: /x") }).probes[0]?.method, "GET");
  expectMarked(configWith({ probes: web("expect: ok, method: <CONFIG_KEYS_EXCLUSIVE>HEAD") }));
});

test("a CA path is relative to the file's folder, and needs certificate verification", () => {
  const web = (fields: string) => `probes: { web: { kind: https, host: a.example, ${fields} } }`;
  assert.equal(stateOf({ probes: web("ca: own/ca.pem") }).probes[0]?.ca, "/etc/azimuth/own/ca.pem");
  assert.equal(stateOf({ probes: web("verify: true") }).probes[0]?.ca, "");
  expectMarked(configWith({ probes: web("verify: false, ca: <CONFIG_KEYS_EXCLUSIVE>ca.pem") }));
});

test("addresses and targets are normalized", () => {
  const state = stateOf({
    pools: `pools:
  eu: { probes: [web], endpoints: { e1: { pop: fra, v4: 192.0.2.1, v6: "2001:DB8:0::1" } } }
  us: { endpoints: { u1: { pop: iad, target: CDN.Example.NET, v6: "::1", v4: 192.0.2.2 } } }`,
  });
  assert.equal(state.pools[0]?.endpoints[0]?.v6, "2001:db8::1");
  assert.equal(state.pools[1]?.endpoints[0]?.target, "cdn.example.net.");
  assert.equal(canonicalName("A\\.b.Org"), "a\\.b.org.");
});

test("a database is the bundled one, or a path relative to the file's folder", () => {
  const one = stateOf({}).maps[0];
  assert.deepEqual([one?.countryFile, one?.cityFile], ["/usr/share/country.mmdb", ""]);
  const two = stateOf({ maps: "maps: { world: { city: geo/c.mmdb, asn: /a.mmdb, default: EU } }" });
  assert.deepEqual(
    [two.maps[0]?.countryFile, two.maps[0]?.cityFile, two.maps[0]?.asnFile],
    ["", "/etc/azimuth/geo/c.mmdb", "/a.mmdb"],
  );
});

test("country and city exclude each other; asns need a database", () => {
  expectMarked(
    configWith({
      maps: "maps: { world: { country: <CONFIG_KEYS_EXCLUSIVE>default, city: c.mmdb, default: EU } }",
    }),
  );
  expectMarked(
    configWith({
      maps: "maps: { world: { country: default, default: EU, asns: <CONFIG_KEY_MISSING>{ a: { asns: [1] } } } }",
    }),
  );
});

test("AS numbers may have the prefix AS", () => {
  const state = stateOf({
    maps: "maps: { world: { country: default, asn: a.mmdb, default: EU, asns: { a: { asns: [64500, AS64501] } } } }",
  });
  assert.deepEqual(state.maps[0]?.asns[0]?.asns, [64_500, 64_501]);
});

test("coordinates come in pairs", () => {
  expectMarked(
    configWith({
      maps: "maps: { world: { country: default, default: EU, networks: { o: { prefixes: [10.0.0.0/8], latitude: <CONFIG_KEY_MISSING>5 } } } }",
    }),
  );
});

test("rows of a policy are sorted, one id is a list of one", () => {
  const state = stateOf({
    policies: "policies: { www: { match: { default: us, EU/FR: eu, EU: [eu, us] } } }",
  });
  assert.equal(state.policies[0]?.map, "world");
  assert.deepEqual(state.policies[0]?.match, [
    { location: "EU", pools: ["eu", "us"] },
    { location: "EU/FR", pools: ["eu"] },
    { location: "default", pools: ["us"] },
  ]);
});

test("pool and pools are short forms of the default row", () => {
  const one = stateOf({ policies: "policies: { www: { match: { EU: us }, pool: eu } }" });
  assert.deepEqual(one.policies[0]?.match.at(-1), { location: "default", pools: ["eu"] });
  const two = stateOf({ policies: "policies: { www: { pools: [us, eu] } }" });
  assert.deepEqual(two.policies[0]?.match, [{ location: "default", pools: ["us", "eu"] }]);
});

test("there is exactly one default", () => {
  const policy = (text: string) => expectMarked(configWith({ policies: `policies:\n  ${text}` }));
  policy("www: { pool: eu, pools: <CONFIG_KEYS_EXCLUSIVE>[us] }");
  policy("www: { pool: <CONFIG_KEYS_EXCLUSIVE>eu, match: { default: us } }");
  policy("<CONFIG_POLICY_NO_DEFAULT>www: { order: weight }");
  policy("www: { <CONFIG_POLICY_NO_DEFAULT>match: { EU: eu } }");
});

test("the map may be left out only if there is one", () => {
  expectMarked(
    configWith({
      maps: "maps: { a: { country: default, default: EU }, b: { country: default, default: EU } }",
      policies: "policies:\n  <CONFIG_KEY_MISSING>www: { pools: [eu, us] }",
    }),
  );
});

test("a preset is a scorer and an allocator, and either can be overridden", () => {
  const partsOf = (text: string) => {
    const { scorer, allocator } = stateOf({ policies: `policies: { www: { pool: eu, ${text} } }` })
      .policies[0]!;
    return [scorer, allocator];
  };
  assert.deepEqual(partsOf("preset: top3-rotate"), ["rtt", "top3-rotate"]);
  assert.deepEqual(partsOf("preset: wrr, scorer: static"), ["static", "wrr"]);
});
