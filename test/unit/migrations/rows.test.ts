// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { convertRow } from "../../../src/migrations/rows.ts";

function convert(scope, document) {
  const old = { scope, key: "a.", value: Buffer.from(JSON.stringify(document)) };
  const [row] = convertRow(old) ?? [old];
  assert.equal(convertRow(row), null);
  return JSON.parse(Buffer.from(row.value).toString());
}

test("a list gets its +defaults back, unless it was changed since", () => {
  const added = { allowTransfer: ["a", "+defaults", "a"], notify: ["+defaults", "b"] };
  const settings = { allowTransfer: ["a"], notify: ["b"], strict: true };
  assert.deepEqual(convert("zones", { settings, added }), { settings: { ...settings, ...added } });
  assert.deepEqual(convert("zones", { settings: { ...settings, allowTransfer: [] }, added }), {
    settings: { allowTransfer: [], notify: added.notify, strict: true },
  });
  assert.deepEqual(convert("zones", { settings: null, added }), { settings: null });
});

test("an invitation for one server keeps its expiry and its use", () => {
  const usedBy = { name: "edge", key: "k" };
  assert.deepEqual(convert("invitations", { expiresMs: 1, singleUse: { expiresMs: 9, usedBy } }), {
    expiresMs: 9,
    singleUse: { usedBy },
  });
  assert.deepEqual(convert("invitations", { expiresMs: 5 }), { expiresMs: 5 });
});

test("deleted and damaged rows, and those of other scopes, stay", () => {
  for (const row of [
    { scope: "zones", value: null },
    { scope: "zones", value: Buffer.from('{"added":') },
    { scope: "history", value: Buffer.from('{"added":{},"settings":null}') },
  ])
    assert.equal(convertRow({ ...row, key: "a." }), null);
});
