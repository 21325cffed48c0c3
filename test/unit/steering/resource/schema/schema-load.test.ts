// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { loadFields, loadPathOf } from "../../../../../src/steering/resource/schema/schema-load.ts";

test("a load needs the name of its number alone", () => {
  assert.deepEqual(loadFields.parse({ load: "requests" }), {
    ...{ format: "agent", load: "requests", rate: false, port: 8080, host: "" },
    ...{ tls: false, verify: true, intervalMs: 5000 },
  });
  assert.equal(loadFields.safeParse({}).success, false);
  assert.equal(loadFields.safeParse({ load: "" }).success, false);
});

test("metrics have the path that exporters have, other reports that of the agent", () => {
  assert.deepEqual((["agent", "json", "prometheus"] as const).map(loadPathOf), [
    "/load",
    "/load",
    "/metrics",
  ]);
});
