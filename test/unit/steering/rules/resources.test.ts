// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  computeResourceLimits,
  findHighestUtilisation,
} from "../../../../src/steering/rules/resources.ts";

const amounts = (load: number[], capacity: number, held = load) => ({
  load: Float64Array.from(load),
  held: Float64Array.from(held),
  capacity: Float64Array.from(load, () => capacity),
});
const POOLS = ["p", "p", "p", "p"];

test("a resource limits a site to the load that exhausts it, and idle or silent sites use the usual mix", () => {
  const requests = amounts([500, 500, 0, Number.NaN], 1000);
  const limits = computeResourceLimits(amounts([50, 50, 0, Number.NaN], 60), requests, POOLS);
  assert.deepEqual([...limits].map(Math.round), [600, 600, 600, 600]);
  // Backups use a little of the idle site, which must still get clients.
  assert.ok(computeResourceLimits(amounts([50, 50, 1, 50], 60), requests, POOLS)[2]! > 400);
});

test("a resource that is used up does not wait for the smoothing, and concerns its site only", () => {
  const requests = amounts([500, 500, 500, 500], 1000);
  const limits = computeResourceLimits(
    amounts([35, 30, 30, 30], 60, [120, 30, 30, 30]),
    requests,
    POOLS,
  );
  assert.deepEqual([...limits].map(Math.round), [259, 1000, 1000, 1000]);
});

test("the fullest resource is that of an endpoint", () => {
  assert.equal(
    findHighestUtilisation({ load: 1, capacity: 4, resources: { a: { load: 3, capacity: 4 } } }),
    0.75,
  );
  assert.equal(findHighestUtilisation({ load: 1, capacity: 0 }), null);
});
