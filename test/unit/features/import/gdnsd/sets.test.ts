// SPDX-License-Identifier: Apache-2.0
/** Sets of addresses: multifo, weighted, simplefo, static and null as pools and pickers. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { convertGdnsd } from "../../../../support/migration/gdnsd.ts";

/** The policy and pool of one resource called r. */
function one(t: TestContext, plugin: string, resource: string, type = "DYNA") {
  const isProbed = resource.includes("web");
  const types = isProbed ? "service_types => { web => { plugin => http_status } }" : "";
  const config = `${types}\nplugins => { ${plugin} => {\nr => ${resource} } }`;
  const { made, notes } = convertGdnsd(t, config, `r 300 ${type} ${plugin}!r\n`);
  const policy = made?.policies.r;
  return { made, notes, policy, endpoints: made?.pools[policy.pool ?? policy.pools[0]].endpoints };
}

test("multifo answers with all addresses", (t) => {
  const { policy, endpoints, notes } = one(t, "multifo", "{ a => 192.0.2.1, b => 192.0.2.2 }");
  assert.equal(policy.picker, "all");
  assert.deepEqual(endpoints, {
    a: { pop: "anywhere", v4: "192.0.2.1" },
    b: { pop: "anywhere", v4: "192.0.2.2" },
  });
  assert.deepEqual(notes, []);
  assert.deepEqual(one(t, "multifo", "[ 192.0.2.1, 192.0.2.2 ]").endpoints, {
    "1": { pop: "anywhere", v4: "192.0.2.1" },
    "2": { pop: "anywhere", v4: "192.0.2.2" },
  });
});

test("addresses of both families with one label are one endpoint, if nothing else differs", (t) => {
  const text =
    "{ addrs_v4 => { a => 192.0.2.1 }, addrs_v6 => { a => 2001:db8::1, b => 2001:db8::2 } }";
  assert.deepEqual(one(t, "multifo", text).endpoints, {
    a: { pop: "anywhere", v4: "192.0.2.1", v6: "2001:db8::1" },
    b: { pop: "anywhere", v6: "2001:db8::2" },
  });
  const apart = `{ addrs_v4 => { service_types => web, a => 127.0.0.1 }, addrs_v6 => [ ::1 ] }`;
  const { made, policy } = one(t, "multifo", apart);
  assert.deepEqual(policy.pools, ["r", "r-2"]);
  assert.deepEqual([made.pools.r.probes, made.pools["r-2"].probes], [["web"], undefined]);
});

test("weighted is converted in its single, multi and CNAME forms", (t) => {
  const rows = "a => [ 192.0.2.1, 30 ], b => [ 192.0.2.2, 10 ]";
  const single = one(t, "weighted", `{ ${rows} }`);
  assert.equal(single.policy.picker, "random");
  assert.equal(single.endpoints.a.weight, 30);
  assert.equal(one(t, "weighted", `{ multi => true, ${rows} }`).policy.picker, "independent");
  const names = one(
    t,
    "weighted",
    "{ a => [ a.example.net., 1 ], b => [ b.example.net., 2 ] }",
    "DYNC",
  );
  assert.equal(names.policy.picker, "random");
  assert.equal(names.endpoints.a.target, "a.example.net.");
  assert.deepEqual(names.made.zones["a.example"].steer.r, { types: "CNAME", policy: "r" });
});

test("weights beyond the largest keep their proportions", (t) => {
  const { endpoints } = one(
    t,
    "weighted",
    "{ a => [ 192.0.2.1, 1000000 ], b => [ 192.0.2.2, 200000 ] }",
  );
  assert.deepEqual([endpoints.a.weight, endpoints.b.weight], [65_535, 13_107]);
});

test("groups, thresholds and ignored health are reported", (t) => {
  const groups =
    "{ x => { a => [ 192.0.2.1, 1 ] }, y => { a => [ 192.0.2.2, 1 ], b => [ 192.0.2.3, 1 ] } }";
  const grouped = one(t, "weighted", groups);
  assert.deepEqual(Object.keys(grouped.endpoints), ["x-a", "y-a", "y-b"]);
  assert.match(grouped.notes.join(), /^config:3: the groups of r are not mapped/);
  const three = "a => 127.0.0.1, b => 127.0.0.2, c => 127.0.0.3";
  const usual = one(t, "multifo", `{ service_types => web, ${three} }`);
  assert.equal(usual.made.pools.r.minUpRatio, 0.5);
  assert.match(usual.notes.join(), /^config:3: multifo!r: with fewer addresses up than up_thresh/);
  const enough = one(t, "multifo", `{ service_types => web, up_thresh => 0.3, ${three} }`);
  assert.equal(enough.made.pools.r.minUpRatio, undefined);
  assert.deepEqual(enough.notes, []);
  const ignored = one(
    t,
    "multifo",
    `{ service_types => web, ignore_health => true, a => 127.0.0.1 }`,
  );
  assert.match(ignored.notes.join(), /^config:3: ignore_health is not mapped/);
});

test("simplefo is two pools in their order", (t) => {
  const { made, policy } = one(t, "simplefo", "{ primary => 192.0.2.1, secondary => 192.0.2.2 }");
  assert.deepEqual(policy.pools, ["r-primary", "r-secondary"]);
  assert.equal(made.pools["r-secondary"].endpoints.secondary.v4, "192.0.2.2");
});

test("static and null become pools with fixed addresses", (t) => {
  assert.deepEqual(one(t, "static", "2001:DB8::1").endpoints["1"], {
    pop: "anywhere",
    v6: "2001:db8::1",
  });
  const { made } = convertGdnsd(t, "plugins => { null => {} }", "n 60 DYNA null\n");
  const [pool] = Object.values<{ endpoints: object }>(made.pools);
  assert.deepEqual(pool!.endpoints, { none: { pop: "anywhere", v4: "0.0.0.0", v6: "::" } });
});

test("more addresses than an answer holds are reported", (t) => {
  const many = Array.from({ length: 9 }, (_, i) => `192.0.2.${i}`).join(" ");
  assert.match(one(t, "multifo", `[ ${many} ]`).notes.join(), /answers have at most 8 of its 9/);
});

test("wrong types are reported with their line", (t) => {
  for (const [plugin, resource, message] of [
    ["multifo", "{}", "r has no address"],
    ["multifo", "{ a => { b => 1 } }", "r: a must be a single value, not a hash"],
    [
      "multifo",
      "{ a => 192.0.2.300 }",
      '"192.0.2.300" is neither an address nor a name with a final dot',
    ],
    ["weighted", "{ a => 192.0.2.1 }", "a must be [ address, weight ]"],
    ["weighted", "{ a => [ 192.0.2.1 ] }", "a must be [ address, weight ]"],
    [
      "weighted",
      "{ a => [ 192.0.2.1, 0 ] }",
      'the weight of a must be an integer from 1 to 1048575, not "0"',
    ],
    [
      "weighted",
      "{ a => [ 192.0.2.1, 1 ], b => [ b.example., 1 ] }",
      "r mixes addresses and CNAME targets",
    ],
    ["weighted", "[ 192.0.2.1 ]", "weighted: r must be a hash"],
    ["simplefo", "{ primary => 192.0.2.1 }", "simplefo: r has no secondary"],
    [
      "multifo",
      "{ service_types => web, up_thresh => 2, a => 127.0.0.1 }",
      "up_thresh must be a number above 0 and up to 1",
    ],
  ] as const) {
    const { made, notes } = one(t, plugin, resource);
    assert.equal(made, null, resource);
    assert.deepEqual(notes, [`config:3: ${message}`]);
  }
});
