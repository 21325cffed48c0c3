// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { symlinkSync, utimesSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { readFileStamp } from "../../../../src/base/system/file-stamp.ts";
import { MANY_FILES, readFileStamps } from "../../../../src/reconciler/compile/stamps.ts";
import { createFolder } from "../../../support/control.ts";

test("stamps read in bulk equal the stamps read one by one", (t) => {
  const { folder, write } = createFolder(t);
  const old = write("old", "");
  utimesSync(old, new Date(-1500), new Date(-1500));
  symlinkSync(old, join(folder, "link"));
  const present = [write("a", "one"), write("größe", "three"), old, join(folder, "link"), folder];
  const absent = [join(folder, "none"), "", `${old}\0`, join(folder, "x".repeat(5000))];
  const files = [...absent, ...present, ...Array(MANY_FILES).fill("")];
  const stamps = readFileStamps(files);
  assert.deepEqual(stamps, files.map(readFileStamp));
  assert.equal(stamps.filter((stamp) => stamp !== "").length, present.length);
  assert.deepEqual(readFileStamps([]), []);
});
