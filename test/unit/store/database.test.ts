// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { openForReading, openForWriting } from "../../../src/store/database.ts";
import { createStore } from "./support.ts";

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
