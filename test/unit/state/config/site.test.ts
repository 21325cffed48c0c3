// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { loadConfigText } from "../../../../src/state/config/load.ts";
import type { LoadOptions } from "../../../../src/state/config/load-sections.ts";

const SHARED = `
pops:
  fra: { latitude: 50, longitude: 8, country: DE }
  lhr: { latitude: 51, longitude: 0 }
pools: { web: { endpoints: { a: { pop: fra, v4: 192.0.2.1 } } } }
maps:
  world: { default: EU, resolvers: list.csv }
  other: { default: EU, resolvers: list.csv }
policies:
  www: { pool: web, map: world, client: site }
  plain: { pool: web, map: other }
zones: { example.org: { file: z, steer: { www: www, api: plain } } }
`;

function load(node: string, options: Partial<LoadOptions> = {}, shared = SHARED) {
  const text = `node: { ${node} }${shared}`;
  const { value, faults } = loadConfigText("/etc/a.yaml", Buffer.from(text), {
    defaultCountryFile: "",
    ...options,
  });
  const found = faults.map(({ key, place, detail }) => `${key} ${place.line} ${detail}`);
  return { state: value?.state, found };
}

test("policies that ask for the site know where the server is: at a POP, or at a location", () => {
  const at = (location: string) => load(`location: ${location}`).state?.policies[1]?.site;
  assert.deepEqual(at("fra"), { location: "EU/DE", latitude: 50, longitude: 8 });
  assert.deepEqual(at("lhr"), { location: "", latitude: 51, longitude: 0 });
  assert.deepEqual(at("NA/US/CA"), { location: "NA/US/CA", latitude: null, longitude: null });
  assert.equal(load("location: fra").state!.policies[0]!.site, undefined);
});

test("a server without a location refuses site policies, but a check for any server accepts them", () => {
  const { state, found } = load("name: ns1");
  assert.equal(state, undefined);
  assert.match(
    found.join("\n"),
    /^CONFIG_KEY_MISSING 10 policy www: client: site needs node.location/,
  );
  assert.deepEqual(load("name: ns1", { anywhere: true }).found, []);
  assert.deepEqual(load("name: ns1", {}, SHARED.replace(", client: site", "")).found, []);
});

test("the POPs of a cluster are not known before a server belongs to it", () => {
  const cluster = 'servers: { ns1: "127.0.0.1:1" }, certificate: c, key: k, ca: a';
  const node = `name: ns1, location: fra, cluster: { ${cluster} }`;
  assert.deepEqual(load(node, {}, "\n").found, []);
  const without = SHARED.replace("  fra: { latitude: 50, longitude: 8, country: DE }\n", "");
  const [lost] = load(node, {}, without.replace("pop: fra", "pop: lhr")).found;
  assert.match(`${lost}`, /^CONFIG_LOCATION 1 fra is neither a POP nor a location/);
});

test("an invalid location is refused, whether it is needed or not", () => {
  const [slip] = load("location: fraa").found;
  assert.equal(slip, "CONFIG_LOCATION 1 fraa is neither a POP nor a location; did you mean fra?");
  const unused = SHARED.replace(", client: site", "");
  assert.match(
    load("location: DE", {}, unused).found[0]!,
    /^CONFIG_LOCATION 1 .*did you mean EU\/DE\?$/,
  );
});
