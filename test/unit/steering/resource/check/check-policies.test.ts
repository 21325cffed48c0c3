// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { configWith, expectMarked } from "../../../../support/marked-config.ts";

function policy(text: string, maps?: string): string[] {
  const sections = { policies: `policies: { www: { ${text} } }` };
  return expectMarked(configWith(maps === undefined ? sections : { ...sections, maps }));
}

test("the map and the pools of a policy must exist", () => {
  policy("map: <CONFIG_REFERENCE>wrld, pool: eu");
  policy("match: { EU: [eu, <CONFIG_REFERENCE>uss], default: us }");
  policy("match: { EU: <CONFIG_REFERENCE>ue, default: us }");
  policy("pool: <CONFIG_REFERENCE>ue");
  policy("pools: [eu, <CONFIG_REFERENCE>ue]");
});

test("rows are locations, and a wrong one gets a suggestion", () => {
  assert.match(policy("match: { <CONFIG_LOCATION>DE: eu, default: us }").join(), /EU\/DE/);
  policy("map: <CONFIG_REFERENCE>wrld, match: { <CONFIG_LOCATION>DE: eu, net/x: eu, default: us }");
});

test("net and asn rows name rules of the map", () => {
  const maps =
    "maps: { world: { country: default, default: EU, networks: { office: { prefixes: [10.0.0.0/8] } } } }";
  policy("match: { net/office: eu, default: us }", maps);
  const details = policy("match: { <CONFIG_REFERENCE>net/ofice: eu, default: us }", maps);
  assert.match(details.join(), /did you mean office\?/);
  policy("match: { <CONFIG_REFERENCE>asn/office: eu, default: us }", maps);
});

test("a row finer than the map is a warning", () => {
  policy("match: { EU/DE: eu, default: us }");
  policy("match: { <CONFIG_LOCATION_UNREACHABLE>EU/DE/BE: eu, default: us }");
  const continents = "maps: { world: { country: default, granularity: continent, default: EU } }";
  policy("match: { EU: eu, <CONFIG_LOCATION_UNREACHABLE>EU/DE: eu, default: us }", continents);
  const cities = "maps: { world: { city: c.mmdb, granularity: city, default: EU } }";
  policy("match: { EU/DE/BE/Berlin: eu, default: us }", cities);
  const none = "maps: { world: { default: EU } }";
  policy("match: { EU: eu, <CONFIG_LOCATION_UNREACHABLE>NA: us, default: us }", none);
});

test("an operator network makes its location reachable", () => {
  const maps =
    "maps: { world: { country: default, default: EU, networks: { o: { prefixes: [10.0.0.0/8], location: EU/DE/BE } } } }";
  policy("match: { EU/DE/BE: eu, <CONFIG_LOCATION_UNREACHABLE>EU/DE/HE: eu, default: us }", maps);
  policy("match: { EU/DE/BE: eu, EU/DE/HE: eu, default: us }", maps.replace("EU/DE/BE", "fra"));
});

test("a list of resolvers is limited by the granularity of the map", () => {
  const maps = "maps: { world: { resolvers: r.csv, default: EU } }";
  policy("match: { NA/US: us, <CONFIG_LOCATION_UNREACHABLE>NA/US/CA: us, default: eu }", maps);
});

const POOLS = `pools:
  eu: { probes: [web], endpoints: { e1: { pop: fra, v4: 192.0.2.1 } } }
  us: { endpoints: { u1: { pop: iad, target: cdn.example.net. } } }`;

function steer(pool: string, steered: string, pools = POOLS): string[] {
  return expectMarked(
    configWith({
      pools,
      policies: `policies: { www: { pools: ${pool} } }`,
      zones: `zones: { example.org: { file: z, steer: { www: ${steered} } } }`,
    }),
  );
}

test("the policy of a steered name must exist", () => {
  steer("[eu]", "<CONFIG_REFERENCE>wwww");
  steer("[eu]", "{ policy: <CONFIG_REFERENCE>wwww }");
});

test("address types need endpoints with addresses, and a CNAME needs targets", () => {
  steer("[eu, us]", "<CONFIG_STEER_KIND>www");
  steer("[eu, us]", "{ policy: www, types: <CONFIG_STEER_KIND>[A] }");
  steer("[eu, us]", "{ policy: www, types: <CONFIG_STEER_KIND>[CNAME] }");
  steer("[us]", "{ policy: www, types: [CNAME] }");
  steer("[eu]", "{ policy: www, types: [A] }");
});

test("every endpoint must have records of the steered type", () => {
  const pools = `pools:
  eu: { endpoints: { e1: { pop: fra, v4: 192.0.2.1, records: { SRV: 0 0 1 a.b., TXT: a } } } }
  us: { endpoints: { u1: { pop: iad, records: { TXT: b } } } }`;
  const details = [
    ...steer("[eu, us]", "{ policy: www, types: txt }", pools),
    ...steer("[eu]", "{ policy: www, types: [A, SRV, TXT] }", pools),
    ...steer("[eu, us]", "{ policy: www, types: <CONFIG_STEER_KIND>[SRV, TXT] }", pools),
    ...steer("[us]", "<CONFIG_STEER_KIND>www", pools),
  ];
  assert.deepEqual(details, [
    "www.example.org. SRV: endpoint us/u1 has no SRV record",
    "www.example.org. A, AAAA: endpoint us/u1 has no address, only records: did you mean types: TXT?",
  ]);
});

test("a steered CNAME cannot be combined with other types", () => {
  steer("[us]", "{ policy: www, types: <CONFIG_STEER_CNAME>[A, CNAME] }");
});

test("a family without addresses is a warning if it is listed explicitly, but not by default", () => {
  steer("[eu]", "www");
  const details = steer("[eu]", "{ policy: www, types: <CONFIG_STEER_NO_ADDRESS>[A, AAAA] }");
  assert.match(details.join(), /has an answer for AAAA/);
});

test("a row whose pools have only IPv6 leaves its IPv4 clients without an answer", () => {
  const rows = (match: string, steered: string): string[] =>
    expectMarked(
      configWith({
        pools: `pools:
  six: { endpoints: { a: { pop: fra, v6: "2001:db8::1" } } }
  four: { endpoints: { b: { pop: iad, v4: 192.0.2.1 } } }`,
        policies: `policies: { inner: { pool: six }, www: { match: ${match} } }`,
        zones: `zones: { example.org: { file: z, steer: { www: ${steered}, i: inner } } }`,
      }),
    );
  const [detail] = rows("{ EU: six, default: four }", "<CONFIG_STEER_NO_ADDRESS>www");
  assert.match(detail!, /clients of rule EU get no answer for A, because its first pool has none/);
  rows("{ EU: policy:inner, default: four }", "<CONFIG_STEER_NO_ADDRESS>www");
  rows("{ EU: [six, four], default: four }", "<CONFIG_STEER_NO_ADDRESS>www");
  assert.deepEqual(rows("{ EU: [six, four], default: four }, families: apart", "www"), []);
});

test("the TTL lies between its bounds", () => {
  const details = expectMarked(
    configWith({
      policies: `policies:
  www: { map: world, pools: [eu, us], ttlMinSecs: <CONFIG_VALUE>301 }
  api: { map: world, pools: [eu, us], ttlSecs: 60, ttlMaxSecs: <CONFIG_VALUE>59 }`,
    }),
  );
  assert.match(details.join("\n"), /www: ttlMinSecs must not be more than ttlSecs, which is 300/);
  assert.match(details.join("\n"), /api: ttlMaxSecs must not be less than ttlSecs, which is 60/);
});

test("a pool named twice in a row, and options without effect, are warnings", () => {
  const details = expectMarked(
    configWith({
      policies: `policies:
  www: { map: world, pools: [eu, us, <CONFIG_POOL_TWICE>eu], order: weight, <CONFIG_NO_EFFECT>spread: 3 }
  api: { map: world, pools: [eu, us], preset: fastest, <CONFIG_NO_EFFECT>latencyWeight: 0.9 }
  all: { map: world, pools: [eu, us], preset: spread, latencyWeight: 0.9 }`,
    }),
  );
  assert.deepEqual(details.toSorted(), [
    "policy api: latencyWeight has no effect without scorer: geo-latency-inverse",
    "policy www, rule default: pool eu is listed twice",
    "policy www: spread has no effect with order: weight",
  ]);
});
