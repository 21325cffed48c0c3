// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { join } from "node:path";
import { test } from "node:test";
import { readFileStamp } from "../../../../src/base/system/file-stamp.ts";
import { SLICE_FILES } from "../../../../src/reconciler/reload/sweep.ts";
import { createWatcher } from "../../../../src/reconciler/reload/watch.ts";
import { createFolder } from "../../../support/control.ts";
import { until } from "../../../support/daemon.ts";

test("W7: members that are rows get their stamps from columns, and a check waits for those", (t) => {
  const { folder, write } = createFolder(t);
  const files = ["a", "b", "c"].map((name) => write(name, "1\n"));
  const stamps = files.map((file) => readFileStamp(file));
  const seen: string[] = [];
  const watcher = createWatcher((changed) => seen.push(...changed), false);
  t.after(() => watcher.close());
  const report = (i: number) =>
    watcher.addColumns({ zones: [{ file: files[i] }], stamps: [stamps[i]], endsLine: [true] });
  watcher.setFiles([], [folder], files);
  report(0);
  report(1);
  for (const name of ["a", "c"]) write(name, "22\n");
  watcher.check();
  assert.deepEqual(seen, [files[0]]);
  report(2);
  assert.deepEqual(seen, [files[0], files[2]]);
});

test("W10: among very many files a requested check finds the changed ones, in several turns", async (t) => {
  const { folder, write } = createFolder(t);
  const [first, last, same] = ["first", "last", "same"].map((name) => write(name, "1\n"));
  const missing = Array.from({ length: SLICE_FILES }, (_, i) => join(folder, `none${i}`));
  const seen: string[] = [];
  const watcher = createWatcher((files) => seen.push(...files), false);
  t.after(() => watcher.close());
  watcher.setFiles(
    [first, ...missing, same, last].map((file) => ({ file, stamp: readFileStamp(file) })),
    [],
  );
  write("last", "22\n");
  watcher.check();
  assert.deepEqual([seen, watcher.isChecking()], [[], true]);
  await new Promise(setImmediate);
  // The sweep has passed this one, so the second request needs another.
  write("first", "22\n");
  watcher.check();
  await until("both have ended", () => !watcher.isChecking());
  assert.deepEqual(seen.sort(), [first, last]);
});
