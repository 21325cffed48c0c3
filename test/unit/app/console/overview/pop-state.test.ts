// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { derivePopState } from "../../../../../src/app/console/overview/pop-state.ts";

const NONE = { total: 3, up: 0, degraded: 0, down: 0, unknown: 0, draining: 0, forced: 0 };

test("a POP shows the worst state that applies to it", () => {
  for (const [counts, fullRatio, wanted] of [
    [{ total: 0 }, null, "empty"],
    [{ up: 3 }, 0.9, "up"],
    [{ up: 2, draining: 1 }, null, "up"],
    [{ up: 2, down: 1 }, 0.5, "degraded"],
    [{ degraded: 3 }, null, "degraded"],
    [{ up: 2, down: 1 }, 1.2, "full"],
    [{ draining: 3 }, 1.2, "drained"],
    [{ unknown: 3 }, null, "unknown"],
    [{ down: 3 }, 1.2, "down"],
  ] as const) {
    assert.equal(derivePopState({ endpoints: { ...NONE, ...counts }, fullRatio }), wanted);
  }
  assert.equal(derivePopState({ endpoints: { ...NONE, up: 3 }, fullRatio: 0.8 }, true), "full");
});
