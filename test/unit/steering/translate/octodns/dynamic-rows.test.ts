// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { isLimitedEndpoint } from "../../../../../src/base/common/limited-endpoint.ts";
import { idField } from "../../../../../src/steering/resource/fields.ts";
import {
  type DynamicRecord,
  parseDynamicRecord,
} from "../../../../../src/steering/translate/octodns/dynamic.ts";
import {
  buildDynamicPolicyId,
  buildDynamicRows,
  nameMap,
  type Surroundings,
} from "../../../../../src/steering/translate/octodns/dynamic-rows.ts";
import { dynamicContent, poolOf } from "../../../../support/migration/powerdns-client.ts";

const PLAIN: Surroundings = { database: { country: "default" }, hasProbe: false };

function rowsOf(rule: object, surroundings = PLAIN) {
  const pools = { a: poolOf("192.0.2.1"), b: poolOf("192.0.2.2") };
  const record = parseDynamicRecord(
    dynamicContent("A", pools, [{ pool: "a", ...rule }, { pool: "b" }]),
  );
  const rows = buildDynamicRows("p", record as DynamicRecord, 30, surroundings);
  if (typeof rows === "string") throw new Error(rows);
  return rows;
}

test("geos and subnets become rows of one policy", () => {
  const { policy, map, pools } = rowsOf({ geos: ["EU-DE"], subnets: ["10.0.0.0/8"] });
  const networks = { "rule-1": { prefixes: ["10.0.0.0/8"] } };
  assert.deepEqual(map, { country: "default", networks, default: "AN" });
  assert.deepEqual(policy[1], {
    map: nameMap(map),
    match: { "EU/DE": ["p.a", "p.b"], "net/rule-1": ["p.a", "p.b"], default: "p.b" },
    fence: true,
    ttlSecs: 30,
  });
  const endpoints = { "192.0.2.1": { pop: "octodns", v4: "192.0.2.1" } };
  assert.deepEqual(pools[0], ["p.a", { endpoints }]);
});

test("records share a map, whose unknown clients fit no geo", () => {
  assert.deepEqual(rowsOf({ geos: ["EU"] }).map, rowsOf({ geos: ["NA-US"] }).map);
  assert.ok(!["AN", "AF"].includes(rowsOf({ geos: ["AF", "AN"] }).map["default"] as string));
});

test("a province needs a city database, and a probe is used if there is one", () => {
  assert.throws(() => rowsOf({ geos: ["NA-US-CA"] }), /NA-US-CA needs a map with a city database/);
  const rows = rowsOf({ geos: ["NA-US-CA"] }, { database: { city: "c.mmdb" }, hasProbe: true });
  assert.deepEqual(rows.map, { city: "c.mmdb", granularity: "subdivision", default: "AN" });
  assert.deepEqual(rows.pools[0]![1]["probes"], ["octodns"]);
});

test("R1: long and odd names give valid and different ids", () => {
  const long = "x".repeat(60);
  const owners = [
    "*.example.org.",
    "example.org.",
    `${long}.a.example.org.`,
    `${long}.b.example.org.`,
  ];
  const pools = {
    [`${long}1`]: { ...poolOf(`_${long}.a.test.`, `_${long}.b.test.`), fallback: `${long}2` },
    [`${long}2`]: { ...poolOf("a.test."), fallback: "_ ü" },
    "_ ü": poolOf("b.test."),
  };
  const record = parseDynamicRecord(dynamicContent("CNAME", pools, [{ pool: `${long}1` }]));
  const ids = owners.flatMap((owner) => {
    const rows = buildDynamicRows(
      buildDynamicPolicyId("example.org.", owner),
      record as DynamicRecord,
      1,
      PLAIN,
    );
    assert.ok(typeof rows !== "string");
    const endpoints = Object.keys(rows.pools[0]![1]["endpoints"] as object);
    assert.equal(endpoints.filter((id) => idField.safeParse(id).success).length, 2);
    return [rows.policy, ...rows.pools].map(([id]) => idField.parse(id));
  });
  assert.equal(new Set(ids).size, 16);
});

test("probed endpoints of a caller with rights are marked", () => {
  const isMarked = (more: Partial<Surroundings>): boolean => {
    const [, pool] = rowsOf({ geos: ["EU"] }, { ...PLAIN, ...more }).pools[0]!;
    // A drain names the endpoint by its id, so the mark must not change that.
    const unmarked = rowsOf({ geos: ["EU"] }, PLAIN).pools[0]![1];
    assert.deepEqual(Object.keys(pool["endpoints"]), Object.keys(unmarked["endpoints"]));
    return isLimitedEndpoint({ probes: [], ...pool }, Object.values(pool["endpoints"])[0]);
  };
  assert.equal(isMarked({ hasProbe: true, isLimited: true }), true);
  assert.equal(isMarked({ hasProbe: true }), false);
  assert.equal(isMarked({ isLimited: true }), false);
});
