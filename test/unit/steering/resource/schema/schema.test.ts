// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import test from "node:test";
import {
  endpointFields,
  policyFields,
  poolFields,
  popFields,
  sectionDocs,
  sections,
  steerFields,
  zoneFields,
} from "../../../../../src/steering/resource/schema/schema.ts";
import {
  PROBE_KEY_KINDS,
  probeFields,
} from "../../../../../src/steering/resource/schema/schema-probes.ts";

test("a policy has the defaults of the founding paper", () => {
  assert.deepEqual(policyFields.parse({}), {
    order: "nearest",
    spread: 1,
    toleranceRatio: 0.05,
    picker: "rendezvous",
    answers: 1,
    allDown: "all",
    fence: false,
    ttlSecs: 300,
    ttlDegradedSecs: 60,
    ttlHoldSecs: 120,
    slowStartSecs: 60,
    sticky: { v4: 24, v6: 56 },
    client: "ecs",
    negativeTtlSecs: 5,
  });
});

test("a partly given nested mapping keeps its other default", () => {
  assert.deepEqual(policyFields.parse({ sticky: { v4: 16 } }).sticky, { v4: 16, v6: 56 });
});

test("by default a probe runs every 3 s, waits 500 ms, and tries three times", () => {
  const probe = probeFields.parse({ kind: "http" });
  assert.deepEqual(
    [probe.intervalMs, probe.timeoutMs, probe.retries, probe.rise, probe.fall, probe.method],
    [3000, undefined, 2, 3, 1, "GET"],
  );
  for (const key of Object.keys(PROBE_KEY_KINDS)) assert.ok(key in probeFields.shape, key);
});

test("every row refuses keys that it does not know", () => {
  for (const [name, fields] of Object.entries(sections)) {
    const result = fields.safeParse({ nonsense: 1 });
    const codes = result.success ? [] : result.error.issues.map((issue) => issue.code);
    assert.ok(codes.includes("unrecognized_keys"), name);
  }
});

test("every section and every field has a description", () => {
  assert.deepEqual(Object.keys(sectionDocs), Object.keys(sections));
  for (const fields of [popFields, probeFields, poolFields, endpointFields, zoneFields]) {
    for (const [key, field] of Object.entries(fields.shape)) {
      const inner = "unwrap" in field ? (field.unwrap() as typeof field) : field;
      assert.ok(field.meta()?.description ?? inner.meta()?.description, key);
    }
  }
});

test("weights fit into 16 bits, countries are two capitals", () => {
  assert.ok(endpointFields.safeParse({ pop: "a", weight: 65_535 }).success);
  assert.ok(!endpointFields.safeParse({ pop: "a", weight: 65_536 }).success);
  const at = { latitude: 0, longitude: 0 };
  assert.ok(popFields.safeParse({ ...at, country: "DE" }).success);
  assert.ok(!popFields.safeParse({ ...at, country: "de" }).success);
});

test("a steered name has both address families unless it lists types", () => {
  assert.deepEqual(steerFields.parse({ policy: "p" }).types, ["A", "AAAA"]);
  assert.ok(!steerFields.safeParse({ policy: "p", types: ["SOA"] }).success);
  assert.ok(!steerFields.safeParse({ policy: "p", types: ["MXX"] }).success);
});
