// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createJoining } from "../../../../src/reconciler/desired/joining.ts";
import { createStore, put } from "../../state/store/support.ts";

test("a revision waits for the merge of the server's own store, unless the merge has stalled", (t) => {
  const { folder, commit, writer } = createStore(t);
  const replaced = join(folder, "store.replaced.db");
  let now = 0;
  const joining = createJoining({ stateFolder: folder, canHold: () => true, now: () => now });
  assert.equal(joining.holds(true), false);
  commit([put("a", "1")]);
  assert.deepEqual([joining.holds(false), joining.holds(true)], [false, true]);
  writeFileSync(replaced, "");
  writer.apply([{ base: 1, reads: [], writes: [put("a", "2")] }], 7);
  now = 20_000;
  joining.progressed();
  now = 40_000;
  assert.equal(joining.release(), false);
  now = 50_000;
  assert.deepEqual(
    [joining.release(), joining.release(), joining.holds(true)],
    [true, false, false],
  );
  rmSync(replaced);
  assert.equal(joining.release(), false);
  writeFileSync(replaced, "");
  assert.equal(joining.holds(false), true);
  rmSync(replaced);
  assert.equal(joining.release(), true);
});
