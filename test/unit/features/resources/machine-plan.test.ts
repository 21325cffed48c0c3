// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { planRemoval } from "../../../../src/features/resources/machine-plan.ts";

test("the removal of a machine names the endpoints that get its address from elsewhere", () => {
  const pools = new Map([["a", { endpoints: { one: { pop: "fra", v4: "192.0.2.11" } } }]]);
  const context = {
    served: { view: { sections: { pools } } },
    isForced: () => false,
    findEndpointsAt: () => ["a/one", "b/found"],
  };

  const { changes, warnings } = planRemoval(context, "192.0.2.11");
  assert.equal(changes.length, 1);
  assert.deepEqual(warnings, [
    "the endpoint b/found keeps 192.0.2.11, which it gets from a source or a host name: change it there",
  ]);
});
