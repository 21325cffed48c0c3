// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { findChangedMembers } from "../../../../src/reconciler/reload/large-folders.ts";
import { createFolder } from "../../../support/control.ts";

test("added and removed members are found, and a missing folder gives no result", async (t) => {
  const { folder, write } = createFolder(t);
  const [kept, come] = [write("z/b", ""), write("z/c", ""), write("z/below/d", "")];
  const [zones, gone] = [join(folder, "z"), join(folder, "z/a")];
  const zoneFiles = [gone, kept];
  assert.deepEqual(
    await findChangedMembers({ folders: [zones], zoneFiles }),
    new Set([come, gone]),
  );
  assert.equal(await findChangedMembers({ folders: [join(folder, "none")], zoneFiles }), null);
});
