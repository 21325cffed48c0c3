// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import test from "node:test";
import { listOptionSections } from "../../../../src/state/config/rows.ts";
import { createSampleConfig } from "../../../../src/state/config/sample.ts";
import { loadText } from "../../../support/marked-config.ts";

test("the sample loads without a fault", () => {
  const { value, faults } = loadText(createSampleConfig());
  assert.deepEqual(faults, []);
  assert.deepEqual(
    value?.state.policies.map((policy) => policy.id),
    ["www"],
  );
});

test("the sample's node section equals the defaults", () => {
  assert.deepEqual(loadText(createSampleConfig()).value?.node, loadText("zones: {}").value?.node);
});

test("the sample lists every node option with its meaning", () => {
  const text = createSampleConfig();
  for (const row of listOptionSections()[0]?.rows ?? []) {
    if (row.key.includes("<id>")) continue;
    assert.ok(text.includes(`# ${row.doc}`), row.key);
    assert.ok(text.includes(`${row.key.split(".").at(-1)}:`), row.key);
  }
});
