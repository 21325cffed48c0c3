// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { createTokenCache, readToken } from "../../../../src/runtime/net/token-file.ts";

test("a token is read again when its file changes, and a broken file keeps the last good one", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-unit-"));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const file = join(folder, "token");
  const tokenOf = createTokenCache();
  assert.match(String(tokenOf(file)), /ENOENT|no such file/);
  writeFileSync(file, "abc.DEF~1+/-_==\n");
  assert.equal(tokenOf(file), "abc.DEF~1+/-_==");
  writeFileSync(file, "two words here\n");
  assert.equal(tokenOf(file), "abc.DEF~1+/-_==");
  writeFileSync(file, "next\n");
  assert.equal(tokenOf(file), "next");
  writeFileSync(file, "\ufeffwide\r\n", "utf16le");
  assert.equal(tokenOf(file), "wide");
});

test("an error never quotes any part of a possible secret", (t) => {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-unit-"));
  t.after(() => rmSync(folder, { recursive: true, force: true }));
  const file = join(folder, "token");
  for (const text of ["", "s3cret and more", "s3cret\nline", "s3crét"]) {
    writeFileSync(file, text);
    assert.deepEqual(readToken(file), new Error("the file does not contain a token"));
  }
  writeFileSync(file, "s3crét", "latin1");
  assert.match(
    String(readToken(file)),
    /^Error: the token cannot be read: line 1 cannot be decoded: save/,
  );
});
