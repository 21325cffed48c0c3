// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { service } from "../../../../src/features/upgrade/service.ts";
import type { ControlReport } from "../../../../src/runtime/threads/messages.ts";

test("one upgrade runs at a time, and the main thread gets the order after the reply", (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const posted: ControlReport[] = [];
  const upgrades = service.create({
    post: (report: ControlReport) => posted.push(report),
  } as never);
  const request = { program: null, node: null, waitMs: 1000 };
  const begun = upgrades.begin(request)!;
  assert.equal(upgrades.begin(request), null);
  assert.equal(posted.length, 0);
  t.mock.timers.runAll();
  assert.deepEqual(posted, [{ kind: "upgrade", order: { id: begun.id, ...request } }]);
  upgrades.onCommand!({ kind: "upgrade", status: { ...begun, state: "failed" } });
  assert.equal(upgrades.last().state, "failed");
  assert.notEqual(upgrades.begin(request), null);
});
