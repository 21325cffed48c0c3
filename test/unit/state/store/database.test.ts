// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdirSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import {
  openForReading,
  openForWriting,
  STORE_FILE,
  STORE_USED_FILE,
} from "../../../../src/state/store/database.ts";
import { openStoreReader } from "../../../../src/state/store/reader.ts";
import { openStoreWriter } from "../../../../src/state/store/writer.ts";
import { until } from "../../../support/daemon.ts";
import { createStore, put } from "./support.ts";

test("work that throws is rolled back", (t) => {
  const connection = openForWriting(createStore(t).folder, false);
  const work = () => {
    connection.exec("UPDATE head SET version = 7");
    throw new Error("failed");
  };
  assert.throws(() => connection.atomically("IMMEDIATE", work), /failed/);
  assert.equal(connection.head().version, 0);
  connection.close();
});

test("a file of a later format is neither read nor written", (t) => {
  const { folder } = createStore(t);
  const connection = openForWriting(folder, false);
  connection.exec("PRAGMA user_version = 99");
  connection.close();
  assert.throws(() => openForReading(folder), /later version/);
  assert.throws(() => openForWriting(folder, false), /later version/);
});

test("old and new readers see the same reset in a file that replaces a lost one", async (t) => {
  const { folder } = createStore(t);
  const write = (): void => {
    const writer = openStoreWriter(folder, false);
    writer.apply([{ base: 0, reads: [], writes: [put("a", "1")] }]);
    writer.close();
  };
  const [old, fresh] = [openStoreReader(folder), openStoreReader(folder)];
  for (const reader of [old, fresh]) t.after(reader.close);
  write();
  assert.equal(old.head().resets, 0);
  mkdirSync(join(folder, "cluster"));
  writeFileSync(join(folder, STORE_USED_FILE), "");
  for (const end of ["", "-wal", "-shm"]) rmSync(join(folder, STORE_FILE + end), { force: true });
  write();
  await until("the new file is read", () => old.head().resets > 0);
  assert.deepEqual(old.head(), fresh.head());
});
