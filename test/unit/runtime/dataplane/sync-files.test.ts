// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { closeSync, openSync, statfsSync } from "node:fs";
import { constants } from "node:os";
import { type TestContext, test } from "node:test";
import {
  createFileSync,
  MANY_FILES,
  type SyncFiles,
} from "../../../../src/runtime/dataplane/sync-files.ts";
import { createFolder } from "../../../support/control.ts";
import { nativeForTests } from "../../../support/native.ts";

const { addon, reason: skip } = nativeForTests();
const { EBADF, ENOSPC, ENOSYS } = constants.errno;
/** ext4, XFS and Btrfs, as in linux/magic.h. */
const DURABLE_TYPES = [0xef53, 0x5846_5342, 0x9123_683e];
/** No process has so many files open, so an `fsync` shows by its failure. */
const CLOSED = 2 ** 30;

function openFile(t: TestContext, file: string): number {
  const descriptor = openSync(file, "r+");
  t.after(() => closeSync(descriptor));
  return descriptor;
}

/** The different results for so many closed descriptors. */
async function syncClosed(syncFiles: SyncFiles, count = MANY_FILES): Promise<string> {
  const results = await Promise.allSettled(syncFiles(new Array(count).fill(CLOSED)));
  const codes = results.map((result) => (result.status === "rejected" ? result.reason.code : "ok"));
  return [...new Set(codes)].join();
}

test("many files are synced by the addon, or else one by one", async () => {
  const returning = (errno: number) => createFileSync(() => ({ syncFiles: () => errno }));

  assert.equal(await syncClosed(returning(0)), "ok");
  assert.equal(await syncClosed(returning(0), MANY_FILES - 1), "EBADF");
  assert.equal(await syncClosed(returning(ENOSYS)), "EBADF");
  assert.equal(await syncClosed(createFileSync(() => null)), "EBADF");
});

test("a failed write fails all files, and none is tried again", async () => {
  assert.equal(await syncClosed(createFileSync(() => ({ syncFiles: () => ENOSPC }))), "ENOSPC");
});

test("after a slow call, files are synced one by one for a minute", async () => {
  let now = 0;
  const syncSlowly = (): number => {
    now += 1001;
    return 0;
  };
  const syncFiles = createFileSync(
    () => ({ syncFiles: syncSlowly }),
    () => now,
  );

  assert.equal(await syncClosed(syncFiles), "ok");
  now += 59_000;
  assert.equal(await syncClosed(syncFiles), "EBADF");
  now += 1000;
  assert.equal(await syncClosed(syncFiles), "ok");
});

test("the addon declines other file systems, and asks each file for errors", {
  skip,
}, async (t) => {
  const sync = (...descriptors: number[]) => addon!.syncFiles(Int32Array.from(descriptors));
  assert.equal(await sync(), ENOSYS);
  assert.equal(await sync(openFile(t, "/dev/null")), ENOSYS);

  const file = createFolder(t).write("zone", "text");
  const descriptor = openFile(t, file);
  const results = [await sync(descriptor), await sync(descriptor, CLOSED)];
  const isDurable = DURABLE_TYPES.includes(statfsSync(file).type);
  assert.deepEqual(results, isDurable ? [0, EBADF] : [ENOSYS, ENOSYS]);
});
