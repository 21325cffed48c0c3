// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  describeEndpointCounts,
  listEndpointFindings,
  rowTone,
} from "../../../../../src/app/console/steering/words.ts";

const none = { total: 3, up: 0, degraded: 0, down: 0, unknown: 0, draining: 0, forced: 0 };

test("the health of several endpoints is summarised as a text and a severity", () => {
  assert.deepEqual(describeEndpointCounts({ ...none, down: 3 }), { tone: "bad", text: "all down" });
  assert.deepEqual(describeEndpointCounts({ ...none, draining: 3 }), {
    tone: "warn",
    text: "all draining",
  });
  assert.equal(
    describeEndpointCounts({ ...none, up: 1, down: 1, degraded: 1 }).text,
    "1 of 3 up, 1 down, 1 degraded",
  );
  assert.deepEqual(
    [0.5, 1.2].map((load) => rowTone({ ...none, up: 3 }, load)),
    ["", "bad"],
  );
});

test("every unusual condition of an endpoint is listed", () => {
  const findings = listEndpointFindings({
    endpoint: "www/fra1",
    forced: { subject: "pop:fra", state: "draining", author: "ann", reason: "disks", until: null },
    addresses: [
      { probe: "web", address: "192.0.2.1:80", status: "up", reason: "status 200" },
      { probe: "web", address: "[2001:db8::1]:80", status: "down", reason: "timeout" },
    ],
    observed: [{ probe: "strict", status: "down" }],
    downFor: [{ region: "EU", servers: ["ns1", "ns2"] }],
    delay: { phase: "waiting", until: null },
    load: { doubt: "always the same" },
  });
  assert.deepEqual(findings, [
    "POP fra drained by ann: disks",
    "web at [2001:db8::1]:80: timeout",
    "healthy again, without clients until it is resumed",
    "strict (only observes): down",
    "down for Europe, seen by ns1, ns2",
    "implausible load: always the same",
  ]);
});
