// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { setImmediate as turn } from "node:timers/promises";
import { createNotifier } from "../../../../src/cluster/thread/notifier.ts";

test("the files of a revision are put in place after the rows before it", async () => {
  let shown = 1;
  const store = {
    state: { revisions: [{ number: 1 }, { number: 2 }] },
    shown: () => shown,
    async show() {
      shown = 2;
      return true;
    },
  };
  const rows = Promise.withResolvers<void>();
  const post = (): void => {};
  const showing = createNotifier(store as never, post, post, () => rows.promise).show();
  await turn();
  assert.equal(shown, 1);
  rows.resolve();
  await showing;
  assert.equal(shown, 2);
});
