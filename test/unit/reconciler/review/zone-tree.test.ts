// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import fc from "fast-check";
import { createZoneTree } from "../../../../src/reconciler/review/zone-tree.ts";
import { apexOf, findEnclosingZone, parentOf } from "../../../../src/steering/resource/changes.ts";
import type { Zone } from "../../../../src/steering/resource/types.ts";

const NAMES = [".", "a.", "b.", "a.a.", "b.a.", "a.a.a.", "b.a.a.", "a.b.a.a.", "a.b.b."].sort();

test("after any changes the children of a zone are those that have it as the next zone above", () => {
  const all = NAMES.map((apex) => ({ apex }) as Zone);
  fc.assert(
    fc.property(fc.array(fc.subarray(all)), (lists) => {
      const childZones = createZoneTree();
      for (const zones of lists) {
        for (const zone of zones) {
          const isChild = ({ apex }: Zone) =>
            apex !== "." && findEnclosingZone({ zones }, parentOf(apex)) === zone;
          const found = childZones({ zones }, zone.apex).map(apexOf).sort();
          assert.deepEqual(found, zones.filter(isChild).map(apexOf));
        }
      }
    }),
  );
});

test("only the first search reads all zones", () => {
  let reads = 0;
  const counted = (apex: string) =>
    Object.defineProperty({}, "apex", { get: () => (reads += 1) && apex }) as Zone;
  const others = Array.from({ length: 5000 }, (_, i) => `z${i}.example.`);
  const state = { zones: ["a.example.", "kid.a.example.", ...others].sort().map(counted) };
  const childZones = createZoneTree();
  childZones(state, "a.example.");
  reads = 0;
  assert.deepEqual(childZones(state, "a.example.").map(apexOf), ["kid.a.example."]);
  assert.ok(reads < 100, `${reads} zones were read`);
});
