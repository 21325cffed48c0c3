// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  findSigningProcedure,
  keysForParent,
} from "../../../../../src/app/console/zones/dnssec-steps.ts";
import { ZONE_PHASES } from "../../../../../src/features/dnssec/summary.ts";

test("each phase of the server is a step", () => {
  for (const phase of ZONE_PHASES) assert.ok(findSigningProcedure(phase).at >= 0, phase);
  assert.equal(findSigningProcedure("secure").at, findSigningProcedure("secure").steps.length);
});

test("no DS is offered while it would break the zone", () => {
  const keys = [{ ds: "1 13 2 AB" }, { ds: null }] as never;
  const counts = (["signing", "awaiting-ds", "unsigning"] as const).map(
    (phase) => keysForParent({ phase, keys }).length,
  );
  assert.deepEqual(counts, [0, 1, 0]);
});
