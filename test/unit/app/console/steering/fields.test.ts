// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import {
  ALL_DOWN,
  applyTypedFields,
  FIELDS,
  fieldText,
  PICKERS,
} from "../../../../../src/app/console/steering/fields.ts";
import {
  endpointFields,
  policyFields,
  poolFields,
  popFields,
} from "../../../../../src/steering/resource/schema/schema.ts";

test("each field is a key of the configuration, with its default", () => {
  const schemas = {
    policies: policyFields,
    pools: poolFields,
    endpoints: endpointFields,
    pops: popFields,
  };
  for (const [kind, { shape }] of Object.entries(schemas)) {
    for (const { key, otherwise, choices } of FIELDS[kind]) {
      const { data } = shape[key].safeParse(undefined);
      if (data && !Array.isArray(data))
        assert.equal(String(data), otherwise ?? Object.keys(choices)[0], key);
    }
  }
  assert.deepEqual(Object.keys(PICKERS), policyFields.shape.picker.unwrap().options);
  assert.deepEqual(Object.keys(ALL_DOWN), policyFields.shape.allDown.unwrap().options);
});

test("a form changes only what was typed", () => {
  const rows = FIELDS.policies!;
  const policy = { pool: "a", ttlSecs: 60, sticky: { v4: 16 } };
  assert.deepEqual(applyTypedFields("policies", policy, { pools: "a ", ttlSecs: "60" }), policy);
  assert.deepEqual(
    applyTypedFields("policies", policy, { pools: "a, b", ttlSecs: "", answers: "2x" }),
    {
      sticky: { v4: 16 },
      pools: ["a", "b"],
      answers: "2x",
    },
  );
  assert.deepEqual(applyTypedFields("policies", {}, { shares: "a 90, policy:b: 10 %," }), {
    shares: { a: 90, "policy:b": "10%" },
  });
  assert.equal(fieldText(rows[0]!, { pools: [{ a: 1, b: 2 }, "c"] }), null);
  assert.deepEqual(applyTypedFields("pools", {}, { firstPop: "fra", firstAddress: "::1" }), {
    endpoints: { main: { pop: "fra", v6: "::1" } },
  });
});
