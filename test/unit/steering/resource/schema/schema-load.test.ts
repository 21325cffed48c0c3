// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import {
  getDefaultLoadPath,
  loadFields,
} from "../../../../../src/steering/resource/schema/schema-load.ts";

test("a load needs only the name of its value", () => {
  assert.deepEqual(loadFields.parse({ load: "requests" }), {
    ...{ format: "agent", load: "requests", rate: false, port: 8080, host: "" },
    ...{ tls: false, verify: true, intervalMs: 5000 },
  });
  assert.equal(loadFields.safeParse({}).success, false);
  assert.equal(loadFields.safeParse({ load: "" }).success, false);
});

test("the default path is that of exporters for metrics, and that of the agent for other reports", () => {
  assert.deepEqual((["agent", "json", "prometheus"] as const).map(getDefaultLoadPath), [
    "/load",
    "/load",
    "/metrics",
  ]);
});
