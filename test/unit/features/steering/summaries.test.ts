// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { policySummaryShape, poolSummaryShape } from "../../../../src/features/steering/schemas.ts";
import {
  listPolicySummaries,
  listPoolSummaries,
} from "../../../../src/features/steering/summaries.ts";
import { createCore } from "../../../../src/reconciler/core/core.ts";
import { drive } from "../../../support/control.ts";
import { stateOf } from "../../../support/steering/discovery.ts";

test("policies and pools are summarized", () => {
  const core = createCore();
  const endpoint = (pop: string, n: number) => ({ pop, v4: `192.0.2.${n}`, capacity: 100 });
  const steer = Object.fromEntries(Array.from({ length: 20 }, (_, i) => [`n${i}`, "www"]));
  const state = stateOf({
    sources: {},
    pools: {
      own: { endpoints: { a: endpoint("fra", 1), b: endpoint("iad", 2) } },
      rented: { drain: true, endpoints: { c: endpoint("iad", 3) } },
    },
    policies: {
      www: { match: { default: [{ own: 3, "policy:far": 1 }], EU: "own" } },
      far: { pool: "rented" },
    },
    zones: { "example.org": { file: "example.org.zone", steer } },
  });
  drive(core, { kind: "configured", now: 0, state, tableInForce: false });
  core.loads = new Map([["own/a", { load: 50, capacity: 0 }]]);

  const [far, www] = listPolicySummaries(core, (id) => (id === "www" ? 7 : null));
  assert.ok(far!.rank < www!.rank);
  assert.deepEqual([far!.document().usedBy, far!.document().names], [["www"], 0]);
  const whole = policySummaryShape.parse(www!.document(true));
  assert.deepEqual([whole.names, whole.queriesPerSecond, whole.endpoints.total], [20, 7, 3]);
  assert.deepEqual(
    whole.rules.map(({ location }) => location),
    ["EU", "default"],
  );
  assert.deepEqual(www!.document().rules, whole.rules.slice(1));
  assert.deepEqual(
    whole.rules[1]!.steps[0]!.entries.map(({ id, part }) => [id, part]),
    [
      ["own", 0.75],
      ["policy:far", 0.25],
    ],
  );

  const [own, rented] = listPoolSummaries(core).map((one) =>
    poolSummaryShape.parse(one.document(true)),
  );
  assert.deepEqual(
    own!.pops!.map(({ pop, fullRatio }) => [pop, fullRatio]),
    [
      ["fra", 0.5],
      ["iad", null],
    ],
  );
  assert.deepEqual([rented!.policies, rented!.endpoints.draining], [["far", "www"], 1]);
});
