// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { writeFile } from "node:fs/promises";
import { join } from "node:path";
import { test } from "node:test";
import { createDisk } from "../../../../src/cluster/thread/disk.ts";
import { createFolder } from "../../../support/control.ts";
import { until } from "../../../support/daemon.ts";

const log = { error() {}, info() {} };

test("a write waits for disk space, and the reason is reported meanwhile", async (t) => {
  const disk = createDisk(log);
  let file = "/dev/full";
  const written = disk.persist(() => writeFile(file, "entry"));
  await until("it waits", () => /cannot be written: no space/.test(disk.trouble()));
  file = join(createFolder(t).folder, "log");
  await written;
  assert.equal(disk.trouble(), "");
});

test("other errors are passed on, and so is any error when the thread stops", async () => {
  const disk = createDisk(log);
  await assert.rejects(
    disk.persist(() => Promise.reject(new Error("damaged"))),
    /damaged/,
  );
  const written = disk.persist(() => writeFile("/dev/full", "entry"));
  await until("it waits", () => disk.trouble() !== "");
  disk.close();
  await assert.rejects(written, { code: "ENOSPC" });
});
