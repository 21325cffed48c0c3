// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { parseDynamicRecord } from "../../../../../src/steering/translate/octodns/dynamic.ts";
import { dynamicContent, poolOf } from "../../../../support/migration/powerdns-client.ts";

const pools = {
  a: { ...poolOf("192.0.2.1"), fallback: "b" },
  b: { values: [{ value: "192.0.2.2", weight: 3, status: "down" }], fallback: "a" },
  c: poolOf("192.0.2.3"),
  unused: poolOf("192.0.2.4"),
};
const read = (...rules: readonly object[]) => parseDynamicRecord(dynamicContent("A", pools, rules));
const LAST = { pool: "c" };

test("a rule gets its fallbacks, and finally the default pool", () => {
  const record = read({ pool: "a", geos: ["NA-US-CA", "EU"], subnets: ["10.0.0.0/8"] }, LAST);
  assert.ok(typeof record !== "string", record as string);
  assert.deepEqual(record.rules, [
    { pools: ["a", "b", "c"], locations: ["NA/US/CA", "EU"], subnets: ["10.0.0.0/8"] },
    { pools: ["c"], locations: [], subnets: [] },
  ]);
  assert.deepEqual([...record.pools.keys()], ["a", "b", "c"]);
  assert.deepEqual(record.pools.get("b"), [{ value: "192.0.2.2", weight: 3, isDown: true }]);
});

test("an order in which the first rule is not the most specific one is refused", () => {
  const geos = (...list: string[]) => ({ pool: "a", geos: list });
  const subnets = (...list: string[]) => ({ pool: "b", subnets: list });
  assert.equal(
    typeof read(subnets("10.1.0.0/16"), subnets("10.0.0.0/8"), geos("EU-DE"), geos("EU"), LAST),
    "object",
  );
  assert.equal(read(geos("EU"), geos("EU-DE"), LAST), "rule 2: an earlier rule covers EU-DE");
  assert.match(String(read(subnets("10.0.0.0/8"), subnets("10.1.0.0/16"), LAST)), /covers 10.1/);
  assert.match(String(read(geos("EU"), subnets("10.0.0.0/8"), LAST)), /must come before/);
  assert.match(String(read(LAST, geos("EU"))), /^rule 1: the last rule/);
  assert.match(String(read(geos("EU"))), /^rule 1: the last rule/);
});

test("other Lua and invalid records are refused with a reason", () => {
  const one = (type: string, ...values: string[]) =>
    parseDynamicRecord(dynamicContent(type, { c: poolOf(...values) }, [LAST]));
  for (const [result, reason] of [
    [parseDynamicRecord("A \"ifportup(443, {'192.0.2.1'})\""), /runs no Lua/],
    [parseDynamicRecord('A ";-- octodns-dynamic:v1:AAAA\nreturn 1"'), /no valid JSON/],
    [read({ pool: "toString" }), /no pool toString/],
    [read({ pool: "a", geos: ["EU-QQ"] }, LAST), /EU-QQ is not known/],
    [read({ pool: "a", subnets: ["10.0.0.0/40"] }, LAST), /not valid/],
    [one("A"), /^dynamic.pools.c.values: /],
    [one("A", "2001:db8::1"), /not a value of A$/],
    [one("AAAA", "2001:db8::1", "2001:DB8:0::1"), /twice/],
    [one("CNAME", "relative"), /not a value of CNAME/],
  ] as const) {
    assert.match(String(result), reason);
  }
});
