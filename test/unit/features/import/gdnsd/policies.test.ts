// SPDX-License-Identifier: Apache-2.0
/** Policies and pools of what zones ask for: each once, and never wider than gdnsd's. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { convertGdnsd } from "../../../../support/migration/gdnsd.ts";

function geo(t: TestContext, dcmap: string, records: string, map = "", others = "") {
  const config = `plugins => { ${others} geoip => { maps => { m => { datacenters => [ a, b ], ${map} } }
  resources => {\nr => { map => m, dcmap => { ${dcmap} } } } } }`;
  return convertGdnsd(t, config, records);
}

const PLAIN = "a => 192.0.2.1, b => 192.0.2.2";

test("each TTL gets its own policy, and records that agree share one", (t) => {
  const records = "x 300 DYNA geoip!r\ny 300 DYNA geoip!r\nz 600/30 DYNA geoip!r\nv DYNA geoip!r\n";
  const { made } = geo(t, PLAIN, records);
  assert.deepEqual(made.zones["a.example"].steer, { x: "r", y: "r", z: "r-600", v: "r-60" });
  const ttls = Object.values<{ ttlSecs: number; ttlDegradedSecs: number }>(made.policies).map(
    ({ ttlSecs = 300, ttlDegradedSecs }) => [ttlSecs, ttlDegradedSecs],
  );
  assert.deepEqual(ttls, [
    [300, 150],
    [600, 30],
    [60, 30],
  ]);
  assert.equal(Object.keys(made.pools).length, 2);
});

test("G1: rows are fenced, and both families come from one datacenter", (t) => {
  const { policies } = geo(t, PLAIN, "r DYNA geoip!r\n", "map => { EU => b }").made;
  assert.deepEqual(policies.r.match, { default: ["r-a", "r-b"], EU: "r-b" });
  assert.equal(policies.r.fence, true);
  assert.equal(policies.r.families, "together");
});

test("G2: a mixed resource keeps addresses or CNAMEs, whichever more rows begin with", (t) => {
  const spare = geo(t, "a => 192.0.2.1, b => b.example.net.", "r DYNC geoip!r\n");
  assert.equal(spare.made.policies.r.pool, "r-a");
  assert.deepEqual(spare.notes, [
    "config:3: geoip!r: b.example.net. left out: a steered name has addresses or a CNAME, not both",
  ]);
  const names = geo(t, "a => a.example.net., b => 192.0.2.2", "r DYNC geoip!r\n");
  assert.deepEqual(names.made.zones["a.example"].steer.r, { types: "CNAME", policy: "r" });
  assert.match(names.notes.join(), /geoip!r: 192\.0\.2\.2 left out/);
});

test("G3: clients that get no answer from gdnsd get none after the import", (t) => {
  const { made, notes } = geo(t, PLAIN, "r DYNA geoip!r\n", "map => { AF => [], AN => [] }");
  assert.deepEqual(
    [made.policies.r.match.AF, made.pools["no-answer"], notes],
    ["no-answer", {}, []],
  );
});

test("a note names each record that it affects, also if they share the resource or its map", (t) => {
  const map = "map => { XX => a }";
  const records =
    "x DYNA geoip!r\ny DYNA geoip!r\nz 9 DYNA geoip!r\nv DYNA null\nw DYNA reflect!dns\n";
  assert.deepEqual(geo(t, PLAIN, records, map).effects, [
    "approximated x.a.example",
    "approximated y.a.example",
    "approximated z.a.example",
  ]);
});

test("datacenters that choose in different ways have policies of their own", (t) => {
  const weighted = "weighted => { w => { x => [ 192.0.2.3, 1 ], y => [ 192.0.2.4, 1 ] } }";
  const dcmap = "a => [ 192.0.2.1, 192.0.2.2 ], b => %weighted!w";
  const mixed = geo(t, dcmap, "r DYNA geoip!r\n", "", weighted);
  const { r, ...others } = mixed.made.policies;
  assert.deepEqual([r.picker, r.pools], ["all", ["r-a", "policy:w"]]);
  assert.deepEqual([others.w.picker, others.w.pool], ["random", "w-b"]);
  assert.deepEqual(mixed.notes, []);
  // The nearest of several policies cannot be asked for.
  const near = "auto_dc_coords => { a => [ 50, 8 ], b => [ 39, -77 ] }";
  const { made, notes } = geo(t, dcmap, "r DYNA geoip!r\n", near, weighted);
  assert.equal(made.policies.r.picker, "random");
  assert.match(notes.join(), /all now use the method of the one with the fewest addresses/);
  const single = geo(t, "a => 192.0.2.1, b => %weighted!w", "r DYNA geoip!r\n", "", weighted);
  assert.deepEqual(single.notes, []);
});

test("near datacenters that differ in their families are reported", (t) => {
  const map = "auto_dc_coords => { a => [ 50, 8 ], b => [ 39, -77 ] }";
  const dcmap = "a => 192.0.2.1, b => { addrs_v4 => 192.0.2.2, addrs_v6 => 2001:db8::2 }";
  const { made, notes } = geo(t, dcmap, "r DYNA geoip!r\n", map);
  assert.equal(made.policies.r.families, undefined);
  assert.match(
    notes.join(),
    /clients near a datacenter without IPv6 get IPv6 addresses of the next/,
  );
});

test("without client subnets the resolver decides", (t) => {
  const config =
    "options => { edns_client_subnet => false }\nplugins => { multifo => { r => 192.0.2.1 } }";
  assert.equal(convertGdnsd(t, config, "r DYNA multifo!r\n").made.policies.r.client, "resolver");
});

test("maps that place one datacenter differently are reported", (t) => {
  const maps = ["m => 1", "n => 2"].map((one) => {
    const [id, latitude] = one.split(" => ");
    return `${id} => { datacenters => a, auto_dc_coords => { a => [ ${latitude}, 8 ] } }`;
  });
  const resources = ["m", "n"].map(
    (id) => `r${id} => { map => ${id}, dcmap => { a => 192.0.2.1 } }`,
  );
  const config = `plugins => { geoip => { maps => {\n${maps.join("\n")} }, resources => { ${resources.join(" ")} } } }`;
  const { made, notes } = convertGdnsd(t, config, "x DYNA geoip!rm\ny DYNA geoip!rn\n");
  assert.equal(made.pops.a.latitude, 1);
  assert.deepEqual(notes, [
    "config:3: another map has different coordinates for a; they are used for this map too",
  ]);
});

test("datacenters with unequal families keep failing over apart", (t) => {
  const dcmap = "a => { plugin => multifo, addrs_v4 => [ 192.0.2.1 ] }, b => [ 2001:db8::2 ]";
  assert.equal(geo(t, dcmap, "r DYNA geoip!r\n").made.policies.r.families, "apart");
});

test("an address without a datacenter gets the POP that it has in another resource", (t) => {
  const multifo = "multifo => { all => [ 192.0.2.1, 192.0.2.9 ] }";
  const { made } = geo(t, PLAIN, "r DYNA geoip!r\nall DYNA multifo!all\n", "", multifo);
  const pops = Object.values(made.pools.all.endpoints).map(({ pop }) => pop);
  assert.deepEqual([pops, made.policies.all.order], [["a", "anywhere"], "weight"]);
});
