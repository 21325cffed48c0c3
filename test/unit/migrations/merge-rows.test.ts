// SPDX-License-Identifier: Apache-2.0
/** The past of format 6 is converted, and merged before any file has been recorded. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { convertRow } from "../../../src/migrations/rows.ts";
import { openTestStore } from "../state/merge/store.ts";
import { createWorld } from "../steering/resource/overlay/support.ts";

const KEY = "endpoints edge d";
const d = { pop: "fra", v4: "192.0.2.4" };

function openConverted(t, exportNumber: number) {
  const world = createWorld({}, 2, openTestStore(t));
  const old = { value: d, base: JSON.stringify(d), taken: [{ base: "", value: d, exportNumber }] };
  world.write(convertRow({ scope: "steering", key: KEY, value: Buffer.from(JSON.stringify(old)) }));
  return world;
}

test("an exported change returns with files from before the export, and not with an edit of it", (t) => {
  for (const [exportNumber, served] of [
    [0, d],
    [1, null],
  ]) {
    const world = openConverted(t, 1);
    assert.deepEqual([world.edit({}, exportNumber).overridden, world.value(KEY)], [[], served]);
  }
});

test("a change that was copied into the files is removed by an edit, and returns with a rollback", (t) => {
  const world = openConverted(t, 0);
  world.edit({ pops: { fra: { capacity: 1 } } });
  assert.equal(world.value(KEY), null);
  world.edit({}, 0, true);
  assert.deepEqual(world.value(KEY), d);
});
