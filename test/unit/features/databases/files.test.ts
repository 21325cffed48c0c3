// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { existsSync, readFileSync, writeFileSync } from "node:fs";
import { test } from "node:test";
import { defaultCountryFile } from "../../../../src/base/system/default-country.ts";
import {
  keepPrevious,
  NOTHING_NOTED,
  prepareCandidatePath,
  readNote,
  restorePrevious,
  writeNote,
} from "../../../../src/features/databases/files.ts";
import { readDatabaseBuildTime } from "../../../../src/steering/mmdb/build-time.ts";
import { createFolder } from "../../../support/control.ts";

test("the previous version is kept, and a second rollback undoes the first", (t) => {
  const file = createFolder(t).write("db", "one");
  assert.equal(restorePrevious(file), false);
  keepPrevious(file);
  writeFileSync(file, "two");
  const used = () => readFileSync(file, "utf8");
  assert.deepEqual([restorePrevious(file), used()], [true, "one"]);
  assert.deepEqual([restorePrevious(file), used()], [true, "two"]);
});

test("each process writes new versions to its own file, and leftovers of a killed one are removed", (t) => {
  const { write } = createFolder(t);
  const file = write("db", "one");
  // No process has a number above the limit of the system, 2^22.
  const left = write("db.4194305.new", "half");
  const others = [write(`db.${process.ppid}.new`, "half"), write("db.4194305.old", "mine")];
  assert.equal(prepareCandidatePath(file), `${file}.${process.pid}.new`);
  assert.ok(!existsSync(left) && others.every((one) => existsSync(one)));
});

test("B2: a note is read as it was written, or not at all", (t) => {
  const file = createFolder(t).write("db", "one");
  const note = { ...NOTHING_NOTED, state: "refused", detail: "too much", lookedAt: 5 } as const;
  writeNote(file, note);
  assert.deepEqual(readNote(file), note);
  for (const text of ["{", "null", JSON.stringify({ ...note, failures: -1 })]) {
    writeFileSync(`${file}.json`, text);
    assert.equal(readNote(file), NOTHING_NOTED);
  }
});

test("the age of a database is the age of its data", (t) => {
  const { folder, write } = createFolder(t);
  assert.equal(readDatabaseBuildTime(`${folder}/country.mmdb`), 1_700_000_000_000);
  assert.ok(readDatabaseBuildTime(defaultCountryFile())! > Date.parse("2024-01-01"));
  assert.equal(readDatabaseBuildTime(write("text", "text")), null);
  assert.equal(readDatabaseBuildTime(`${folder}/missing`), null);
});
