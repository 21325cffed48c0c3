// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import type { Region } from "../../../../src/steering/geo/types.ts";
import { type Path, pathText } from "../../../../src/steering/resource/place.ts";
import type { Policy, Pool } from "../../../../src/steering/resource/types.ts";
import { findFailoverFaults } from "../../../../src/steering/rules/failover.ts";
import { endpoint, policy, pool, pop, region } from "./world.ts";

const pops = [
  pop("fra", 50.1, 8.7),
  pop("iad", 39, -77.5),
  pop("lhr", 51.5, -0.5),
  pop("ord", 42, -87.9),
  pop("sfo", 37.6, -122.4),
];
const at = (id: string, ...popIds: string[]) =>
  pool(
    id,
    popIds.map((one) => endpoint(`${one}1`, one)),
  );
const world = [
  region("EU/DE", 50.8, 9.7),
  region("EU/GB", 52.5, -1.5),
  region("NA/US", 38, -91.5),
  region("default", null, null),
];

/** Places tell the path that was asked for. */
function placeOf(path: Path, part?: "key") {
  return { file: `${part} ${pathText(path)}`, line: 0, column: 0 };
}

/** `KEY place: detail` of each finding. */
function found(
  policies: readonly Partial<Policy>[],
  pools: readonly Pool[],
  regions: readonly Region[] = world,
): string[] {
  const state = { pops, pools, policies: policies.map(policy), zones: [] };
  return findFailoverFaults({ state, regions: new Map([["world", regions]]), placeOf }).map(
    ({ key, place, detail }) => `${key} ${place.file}: ${detail}`,
  );
}

test("a row whose endpoints are all at one POP is a finding", () => {
  const match = [
    { location: "EU", pools: ["eu"] },
    { location: "default", pools: ["us", "eu"] },
  ];
  const pools = [at("eu", "fra"), at("us", "iad")];
  const fenced = { match, fence: true };
  assert.deepEqual(found([fenced], pools), [
    "STEER_ONE_POP key policies.policy.match.EU: policy policy, rule EU: " +
      "all endpoints for these clients are at one POP, fra (2 regions such as EU/DE)",
  ]);
  assert.deepEqual(found([fenced], [at("eu", "fra", "lhr"), at("us", "iad")]), []);
  const one = found([fenced], pools, [world[0]!, world[2]!]);
  assert.match(one.join(), /one POP, fra \(EU\/DE\)$/);
  assert.deepEqual(found([fenced], pools, [world[2]!]), [], "no client is in EU");
  assert.deepEqual(found([{ match }], pools), [], "the pools of other rows are a way out");
});

test("endpoints of weight 0 and of later pools count as failover, and a single POP is no finding", () => {
  const standby = pool("p", [endpoint("a", "fra"), endpoint("b", "iad", { weight: 0 })]);
  assert.deepEqual(found([{}], [standby]), []);
  assert.deepEqual(found([{}, { id: "other" }], [at("p", "fra")]), []);
});

test("endpoints behind a CNAME target cause no warning", () => {
  const target = pool("p", [endpoint("a", "fra", { v4: null, target: "cdn.example.net." })]);
  assert.deepEqual(found([{}], [target, at("q", "iad")]), []);
  const records = [{ type: "TXT", data: ['"a"'] }];
  const known = pool("p", [endpoint("a", "fra", { records })]);
  assert.equal(found([{}], [known, at("q", "iad")]).length, 1, "records hide no place");
});

test("sources cause no warning before they have answered", () => {
  const count = (more: Partial<Pool>) =>
    found([{}], [{ ...at("p", "fra"), discover: ["eu", "us"], ...more }, at("q", "iad")]).length;
  const endpoints = [endpoint("eu:a", "fra", { from: { source: "eu" } })];
  assert.equal(count({}), 0, "as `check` sees the pool");
  assert.equal(count({ endpoints, isPending: true }), 0);
  assert.equal(count({ endpoints }), 1);
});

test("a POP that is first for no region is a finding; spread and tolerance bring it clients", () => {
  const pools = [at("p", "fra", "lhr", "iad", "ord", "sfo")];
  const near = world.slice(0, 3);
  assert.deepEqual(found([{}], pools, near), [
    "STEER_POP_PASSED key policies.policy: policy policy: the clients around iad, sfo go to " +
      "other POPs, which are nearer to the centre of their regions in map world",
  ]);
  assert.deepEqual(found([{ spread: 3 }], pools, near), []);
  // From the middle of the US it is 530 km to ord, 1230 to iad and 2690 to sfo.
  assert.match(found([{ toleranceRatio: 2 }], pools, near).join(), /around sfo go/);
  assert.deepEqual(found([{ order: "weight" }], pools, near), []);
  assert.deepEqual(found([{}], pools), [], "clients without a place go to all");
});

test("a POP is passed over if its own country goes elsewhere, even if it has other clients", () => {
  const american = (id: string, longitude: number) => ({
    ...pop(id, 39, longitude),
    country: "US",
  });
  const state = {
    pops: [american("east", -77), american("middle", -90), american("west", -122)],
    pools: [at("p", "east", "middle", "west")],
    policies: [policy()],
    zones: [],
  };
  const names = (...regions: readonly Region[]) =>
    findFailoverFaults({ state, regions: new Map([["world", regions]]), placeOf }).map(
      ({ detail }) => /around (.*) go/.exec(detail)![1],
    );
  const abroad = [region("EU/DE", 50.8, 9.7), region("AS/JP", 35.7, 139.7)];
  assert.deepEqual(names(...abroad, region("NA/US", 38, -91.5)), ["east, west"]);
  const states = [region("NA/US/CA", 37, -120), region("NA/US/NY", 41, -74)];
  assert.deepEqual(names(...abroad, region("NA/US", 38, -91.5), ...states), []);
  // Where no client is in their country, they are there for others.
  assert.deepEqual(names(...abroad, region("OC/FJ", 39, -91)), []);
});

test("a standby does not count as idle", () => {
  const match = [{ location: "default", pools: ["p", "backup"] }];
  const pools = [
    pool("p", [endpoint("a", "fra"), endpoint("b", "ord"), endpoint("c", "iad", { weight: 0 })]),
    at("backup", "sfo"),
  ];
  assert.deepEqual(found([{ match }], pools, world.slice(0, 3)), []);
});

test("many POPs are named in part; policies that choose alike have a finding each", () => {
  const many = Array.from({ length: 13 }, (_, i) => pop(`p${i + 10}`, i, 0));
  const pools = [
    pool(
      "p",
      many.map(({ id }) => endpoint(id, id)),
    ),
    pool("q", []),
  ];
  const state = {
    pops: many,
    pools,
    policies: [policy(), policy({ id: "twin", ttlSecs: 5 })],
    zones: [],
  };
  const regions = new Map([["world", [region("EU/DE", 0, 0)]]]);
  const details = findFailoverFaults({ state, regions, placeOf }).map(({ detail }) => detail);
  assert.equal(details.length, 2);
  assert.match(details[0]!, /around p11, p12, .*p20 and 2 more go/);
  assert.equal(details[1], details[0]!.replace("policy policy", "policy twin"));
});

test("a nested policy is judged within the policies that name it, since its clients fail over there", () => {
  const pools = [at("caches", "fra"), at("www", "iad", "lhr")];
  const caches = policy({ id: "caches", match: [{ location: "default", pools: ["caches"] }] });
  const whole = policy({ match: [{ location: "default", pools: ["policy:caches", "www"] }] });
  assert.match(found([caches], pools).join(), /^STEER_ONE_POP .*policy caches, rule default/);
  assert.deepEqual(found([caches, whole], pools), []);
  const alone = { ...whole, match: [{ location: "default", pools: ["policy:caches"] }] };
  assert.match(
    found([caches, alone], pools).join(),
    /^STEER_ONE_POP .*policy policy, rule default/,
  );
});

test("a POP is not reported if it is avoided on purpose, or gets clients by another rule", () => {
  const find = (far: object, options: object = {}) => {
    const pops = [pop("near", 0, 0), { ...pop("far", 0, 50), ...far }];
    const state = { pops, pools: [at("p", "near", "far")], policies: [policy(options)], zones: [] };
    const regions = new Map([["world", [region("AF", 0, 1)]]]);
    return findFailoverFaults({ state, regions, placeOf })
      .map(({ detail }) => detail)
      .join();
  };
  assert.match(find({}, { scorer: "rtt" }), /around far go.*until measured latencies decide/);
  assert.deepEqual(
    [find({ costKm: 10_000 }), find({ bias: -50 }), find({}, { allocator: "wrr" })],
    ["", "", ""],
  );
});
