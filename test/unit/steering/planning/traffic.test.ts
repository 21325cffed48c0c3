// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createTrafficReader } from "../../../../src/steering/planning/traffic.ts";
import { branchId } from "../../../../src/steering/resource/shares.ts";

test("branches and copies count for their policy; a run is divided by addresses", () => {
  const regions = [1, 3, 5, 5].map((addresses) => ({ addresses }));
  const policies = new Map(["www", "old"].map((id) => [id, { structure: { regions } }]));
  const rates = (...runs: number[]) => ({ regions: 4, perSecond: Float64Array.from(runs) });
  const traffic = createTrafficReader(
    { policies },
    new Map([
      ["www", rates(8, 0)],
      [branchId("www", "own"), rates(0, 2)],
      ["copy", { ...rates(4, 0), copyOf: "www" }],
      ["old", { ...rates(1, 1), regions: 2 }],
    ]),
  );
  assert.deepEqual([...traffic.byRegion("www")], [3, 9, 1, 1]);
  assert.equal(traffic.ofPolicy("www"), 14);
  assert.deepEqual([traffic.ofPolicy("old"), traffic.byRegion("old")], [null, null]);
});
