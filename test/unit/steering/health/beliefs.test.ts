// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { listTargets } from "../../../../src/steering/health/agree.ts";
import {
  encodeStatuses,
  LATENCIES_MAX,
  packLatencies,
  packLoads,
  unpackLoads,
} from "../../../../src/steering/health/beliefs.ts";

test("each target has a letter, in the order of their keys", () => {
  const tracks = new Map([
    ["b", { status: "down" } as const],
    ["a", { status: "up" } as const],
  ]);
  assert.equal(encodeStatuses(listTargets(["c", "b", "a"]), tracks), "ud-");
});

test("latencies have one row for each place, and a bound", () => {
  const [de, us] = ["EU/DE", "NA/US"];
  const all = [
    { location: us, ms: { fra: 90 } },
    { location: de, ms: { fra: 3, iad: 92 } },
    { location: de, ms: { fra: 2, sin: 160 } },
  ];
  const packed = [
    { location: de, ms: { fra: 2, iad: 92, sin: 160 } },
    { location: us, ms: { fra: 90 } },
  ];
  assert.deepEqual(packLatencies(all), packed);
  assert.equal(packLatencies([]), undefined);
  const rows = Array.from({ length: LATENCIES_MAX }, (_, i) => [`p${i}`, 1] as const);
  const many = { location: "AS", ms: Object.fromEntries(rows) };
  assert.deepEqual(packLatencies([...all, many]), [many]);
});

test("loads are transmitted accurately to one part in 200, and only for the same endpoints", () => {
  const ids = ["web/b", "web/a", "web/c"];
  const facts = new Map([
    ["web/a", { load: 1234.5, capacity: 2000 }],
    ["web/c", { load: 0, capacity: 0 }],
  ]);
  const packed = packLoads(ids, facts, new Set(["web/b"]))!;
  assert.equal(packed.octets.length, 12);
  assert.deepEqual(packed.draining, ["web/b"]);
  const found = unpackLoads(ids, packed)!;
  assert.deepEqual([...found.keys()], ["web/a", "web/c"]);
  for (const [id, { load, capacity }] of facts) {
    const other = found.get(id)!;
    assert.ok(Math.abs(other.load - load) <= load / 200, id);
    assert.ok(Math.abs(other.capacity - capacity) <= capacity / 200, id);
  }
  assert.equal(unpackLoads(["web/a", "web/b"], packed), null);
  assert.equal(packLoads(ids, new Map(), new Set()), null);
});
