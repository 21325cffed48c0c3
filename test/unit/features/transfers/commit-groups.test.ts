// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { closeSync, openSync } from "node:fs";
import { test } from "node:test";
import { commitTogether } from "../../../../src/features/transfers/commit-groups.ts";
import { createFolder } from "../../../support/control.ts";

test("text-first: a file that cannot be synced replaces nothing, and does not affect other files", async (t) => {
  const { folder, write } = createFolder(t);
  // The system refuses to force a device like this one to disk.
  const [good, bad] = [openSync(write("good", "new"), "r+"), openSync("/dev/null", "r+")];
  t.after(() => {
    for (const descriptor of [good, bad]) closeSync(descriptor);
  });

  const replaced: string[] = [];
  const commits = Object.entries({ bad, good, synced: null }).map(([name, unsynced]) =>
    commitTogether(folder, { unsynced, replace: () => replaced.push(name) }, false),
  );
  await assert.rejects(commits[0]!, { syscall: "fsync" });
  await Promise.all(commits.slice(1));
  assert.deepEqual(replaced, ["good", "synced"]);
});
