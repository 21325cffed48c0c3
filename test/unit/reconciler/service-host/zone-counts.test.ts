// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { getShownPhase } from "../../../../src/reconciler/core/serving.ts";
import { createZoneTable, putZone } from "../../../../src/reconciler/core/zone-table.ts";
import { countZonesByState } from "../../../../src/reconciler/service-host/zone-counts.ts";

test("a version that the table refuses is not counted as loaded", () => {
  const records = [
    { phase: "loaded", waiting: {}, inForce: true },
    { phase: "loaded", waiting: {}, inForce: false },
    { phase: "loaded", waiting: null, inForce: true },
  ];
  const zones = createZoneTable();
  for (const [i, record] of records.entries())
    putZone(zones, `z${i}.`, {
      ...record,
      zone: { transfer: { primaries: [] } },
      faults: [],
    } as never);
  const loopWith = (refusal: readonly unknown[]) => ({ core: { zones, refusal } }) as never;
  const phasesWith = (refusal: readonly unknown[]) =>
    records.map((one) => getShownPhase(loopWith(refusal).core, one as never));
  assert.deepEqual(phasesWith([]), ["loaded", "loaded", "loaded"]);
  assert.deepEqual(phasesWith([{}]), ["stale", "failed", "loaded"]);
  assert.deepEqual(countZonesByState(loopWith([{}])), { served: 2, failed: 1, stale: 1, saved: 0 });
});
