// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { reachKm } from "../../../../src/steering/rules/reach.ts";
import { pop, region } from "./world.ts";

test("a bias changes the distance, and a cost is added to it", () => {
  const km = (fields: object): number =>
    Math.round(reachKm(region("r", 0, 0), { ...pop("a", 0, 10), ...fields }));
  assert.deepEqual(
    [
      km({}),
      km({ bias: 50 }),
      km({ bias: -50 }),
      km({ costKm: 300 }),
      km({ bias: 50, costKm: 300 }),
    ],
    [1112, 556, 2224, 1412, 856],
  );
});
