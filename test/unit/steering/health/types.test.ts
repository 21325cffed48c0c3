// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { type HealthStatus, healthStatuses } from "../../../../src/steering/health/types.ts";

test("each status appears once in the list", () => {
  const all: Record<HealthStatus, true> = {
    unknown: true,
    up: true,
    degraded: true,
    down: true,
    draining: true,
  };
  assert.deepEqual([...healthStatuses].sort(), Object.keys(all).sort());
});
