// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { findBaseUnit, legacyHelp } from "../../../../src/base/layout/metric-units.ts";

test("octets are exported as bytes and microseconds as seconds, and other units are unchanged", () => {
  assert.deepEqual(findBaseUnit("a_octets_total"), { name: "a_bytes_total", divisor: 1 });
  assert.deepEqual(findBaseUnit("a_octets"), { name: "a_bytes", divisor: 1 });
  assert.deepEqual(findBaseUnit("a_microseconds_total"), { name: "a_seconds_total", divisor: 1e6 });
  for (const name of ["a_seconds", "a_bytes", "a_total"]) assert.equal(findBaseUnit(name), null);
  assert.match(legacyHelp("A.", { name: "b", divisor: 1 }), /^A\. Kept for older dashboards: b /);
});
