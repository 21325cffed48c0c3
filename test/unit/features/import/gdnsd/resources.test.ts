// SPDX-License-Identifier: Apache-2.0
/** metafo and geoip name other resources: chains unfold, circles and mistakes are told. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { loadConfigText } from "../../../../../src/state/config/load.ts";
import { convertGdnsd } from "../../../../support/migration/gdnsd.ts";

/** Plugins beside a metafo whose resource r is asked for. */
function meta(t: TestContext, resources: string, others = "", source = "metafo!r") {
  const config = `plugins => { ${others}\nmetafo => { resources => {\n${resources} } } }`;
  const { made, notes } = convertGdnsd(t, config, `r 300 DYNC ${source}\n`);
  const policy =
    made === null ? null : Object.values<{ pools: string[]; pool: string }>(made.policies)[0]!;
  const pools = policy === null ? [] : (policy.pools ?? [policy.pool]);
  return { made, notes, pools };
}

const addresses = (made: { pools: Record<string, { endpoints: object }> }, pool: string) =>
  Object.values<{ v4?: string; target?: string }>(made.pools[pool]!.endpoints as never).map(
    ({ v4, target }) => v4 ?? target,
  );

test("each form of a datacenter becomes a pool", (t) => {
  const { made, pools } = meta(
    t,
    `r => { datacenters => [ a, b, c, d, e ], dcmap => {
  a => 192.0.2.1, b => [ 192.0.2.2, 192.0.2.3 ], c => { x => 192.0.2.4 }
  d => %weighted!w, e => !m } }`,
    "weighted => { w => { x => [ 192.0.2.5, 1 ] } }, multifo => { m => [ 192.0.2.6 ] }",
  );
  assert.deepEqual(pools, ["r-a", "r-b", "r-c", "w-d", "m-e"]);
  assert.deepEqual(
    pools.flatMap((pool) => addresses(made, pool)),
    [1, 2, 3, 4, 5, 6].map((i) => `192.0.2.${i}`),
  );
  assert.equal(made.pools["w-d"].endpoints.x.pop, "d");
});

test("a nested resource becomes a nested policy, and skip_first leaves out the first datacenter", (t) => {
  const inner = "i => { datacenters => [ x, y ], dcmap => { x => 192.0.2.1, y => 192.0.2.2 } }";
  const chain = "datacenters => [ a, b ], dcmap => { a => %metafo!i, b => 192.0.2.3 }";
  const { policies } = meta(t, `${inner} r => { ${chain} }`).made;
  assert.deepEqual(
    [policies.i.pools, policies.r.pools],
    [
      ["i-x", "i-y"],
      ["policy:i", "r-b"],
    ],
  );
  assert.deepEqual(meta(t, `${inner} r => { skip_first => true, ${chain} }`).pools, ["r-b"]);
  assert.deepEqual(meta(t, `${inner} r => { ${chain} }`, "", "metafo!r/a").pools, ["i-x", "i-y"]);
});

test("resources nested deeper than policies allow are flattened into the last policy", (t) => {
  const tower = Array.from({ length: 12 }, (_, i) => {
    const next = i === 11 ? "192.0.2.1" : `%metafo!r${i + 1}`;
    return `r${i} => { datacenters => [ a, b ], dcmap => { a => ${next}, b => 192.0.2.${100 + i} } }`;
  });
  const { made } = meta(t, tower.join("\n"), "", "metafo!r0");
  assert.deepEqual(made.policies.r0.pools, ["policy:r1", "r0-b"]);
  const text = new TextEncoder().encode(JSON.stringify(made));
  assert.deepEqual(loadConfigText("/x.yaml", text, { defaultCountryFile: "/x" }).faults, []);
});

test("a datacenter inherits the keys around it, including addresses", (t) => {
  const text =
    "r => { datacenters => a, plugin => weighted, z => [ 192.0.2.9, 2 ], dcmap => { a => { x => [ 192.0.2.1, 1 ] } } }";
  const { made } = meta(t, text);
  assert.deepEqual(addresses(made, "r-a"), ["192.0.2.9", "192.0.2.1"]);
});

test("a resource that refers to itself is reported at once", (t) => {
  const self = "r => { datacenters => a, dcmap => { a => %metafo!s } }";
  const circle = `${self}\ns => { datacenters => a, dcmap => { a => %metafo!r } }`;
  assert.deepEqual(meta(t, circle).notes, [
    "config:4: metafo!r refers to itself: metafo!r -> metafo!s -> metafo!r",
  ]);
  // Each names the next one twice: 2^30 ways through.
  const tower = Array.from({ length: 30 }, (_, i) => {
    const next = i === 29 ? "192.0.2.1" : `%metafo!r${i + 1}`;
    return `r${i} => { datacenters => [ a, b ], dcmap => { a => ${next}, b => ${next} } }`;
  });
  assert.match(
    meta(t, tower.join("\n"), "", "metafo!r0").notes.join(),
    /refers to too many other resources$/,
  );
});

test("a missing entry is reported with its line", (t) => {
  for (const [resources, message] of [
    ["s => {}", "zones/a.example:5: metafo has no resource r"],
    ["r => {}", "config:3: resource r has no datacenters"],
    ["r => { datacenters => a }", "config:3: resource r has no dcmap"],
    [
      "r => { datacenters => a, dcmap => {} }",
      "config:3: resource r has no datacenter a in its dcmap",
    ],
    ["r => { datacenters => a, dcmap => { a => %ping!x } }", "config:3: there is no plugin ping"],
    [
      "r => { datacenters => a, dcmap => { a => %multifo!x } }",
      "config:3: multifo has no resource x",
    ],
    [
      "r => { datacenters => a, dcmap => [ 1 ] }",
      "config:3: dcmap must be a hash: write dcmap => { … }",
    ],
    [
      "r => { datacenters => a, dcmap => { a => x } }",
      'config:3: "x" is neither an address nor a name with a final dot',
    ],
  ] as const) {
    assert.deepEqual(meta(t, resources).notes, [message]);
  }
});

test("reflect becomes a record, which ignores client subnets if gdnsd does", (t) => {
  const records = "a 300 DYNA reflect\nb 2 DYNA reflect!edns\n";
  const convert = (options: string, lines = records) =>
    convertGdnsd(
      t,
      `options => { state_dir => none, ${options} }\nplugins => { reflect => {} }`,
      lines,
    );

  const usual = convert("max_ttl => 3600");
  assert.deepEqual([usual.effects, usual.made.zones["a.example"].steer], [[], undefined]);
  assert.match(
    convert("min_ttl => 1").notes.join(),
    /b.a.example: the empty answer .* lasts 2 seconds instead of 5/,
  );
  assert.match(
    usual.zones["new/a.example"]!,
    /^a.a.example. 300 IN REFLECT client\nb.a.example. 5 IN REFLECT subnet$/m,
  );
  assert.match(
    convert("edns_client_subnet => false").zones["new/a.example"]!,
    /^a.a.example. 300 IN REFLECT resolver\nb.a.example. 5 IN A 0.0.0.0$/m,
  );
  assert.match(convert("", "a DYNA reflect!who\n").notes.join(), /:5: reflect has no resource who/);
});
