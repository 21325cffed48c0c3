// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createDemand } from "../../../../src/steering/rules/demand.ts";
import {
  addSurgeLoads,
  anticipateDemand,
  raiseToAnticipated,
} from "../../../../src/steering/rules/surge.ts";

const [HOME, AWAY] = [[{ group: 0, part: 1 }], [{ group: 1, part: 1 }]];

function createWorld() {
  const demand = createDemand([1, 1], [HOME, AWAY], 2);
  demand.asked.set([600, 500]);
  const look = (load: number[], held: number[], shares = [HOME, AWAY]): number[] => {
    const [own, latest] = [Float64Array.from(load), Float64Array.from(held)];
    const rest = { capacity: own.map(() => 1000), still: new Uint8Array(2), limitedBy: [] };
    return [
      ...addSurgeLoads(demand, { load: own, held: latest, latest, ...rest }, shares, 5000),
    ].map(Math.round);
  };
  return { demand, look };
}

test("an overload counts at once and once; a rise within the capacity waits for the smoothing", () => {
  const { demand, look } = createWorld();
  assert.deepEqual(look([700, 550], [1400, 850]), [1600, 550]);
  demand.asked[0] = 1600;
  assert.deepEqual(look([804, 550], [1400, 850]), [1570, 550]);
});

test("clients that were steered to a site do not count as a surge there", () => {
  assert.deepEqual(createWorld().look([600, 550], [0, 1100], [AWAY, AWAY]), [600, 550]);
});

test("more queries count while they are new, and leave the estimate as it is", () => {
  const { demand } = createWorld();
  anticipateDemand(demand, [2, 1]);
  assert.deepEqual([...raiseToAnticipated(demand).asked], [1200, 500]);
  // The reports have confirmed it.
  demand.asked[0] = 1250;
  anticipateDemand(demand, [2, 1]);
  assert.deepEqual([...raiseToAnticipated(demand).asked], [1250, 500]);
  anticipateDemand(demand, [1, 1]);
  assert.equal(raiseToAnticipated(demand), demand);
});
