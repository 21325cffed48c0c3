// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { needsTransfer } from "../../../../src/runtime/dataplane/transfer-wanted.ts";

test("a transfer thread is needed for zones that are sent, received, announced or updated", () => {
  const none = { allowTransfer: [], allowUpdate: [], notify: [], primaries: [], steered: "refuse" };
  const zone = (more: object) => ({ transfer: { ...none, ...more } }) as never;
  assert.ok(!needsTransfer([]));
  assert.ok(!needsTransfer([zone({}), zone({})]));
  for (const key of ["allowTransfer", "allowUpdate", "notify", "primaries"]) {
    assert.ok(needsTransfer([zone({}), zone({ [key]: [{}] })]), key);
  }
});
