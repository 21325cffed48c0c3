// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdtempSync, readdirSync, readFileSync, rmSync, statSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { beginFile, replaceFile } from "../../../../src/state/files/write-file.ts";

function folder(t: TestContext): string {
  const made = mkdtempSync(join(tmpdir(), "azimuth-zone-file-"));
  t.after(() => rmSync(made, { recursive: true }));
  return made;
}

test("the old file stays until the new one is whole", (t) => {
  const root = folder(t);
  const file = join(root, "zones/example.org.zone");
  const first = beginFile(file);
  first.write("old\n");
  first.commit();
  first.discard();
  assert.equal(readFileSync(file, "utf8"), "old\n");
  assert.equal(statSync(file).mode & 0o777, 0o600);

  const line = "a line of the new version\n";
  const second = beginFile(file);
  for (let i = 0; i < 20_000; i += 1) second.write(line);
  assert.equal(readFileSync(file, "utf8"), "old\n");
  second.commit();
  assert.equal(readFileSync(file, "utf8"), line.repeat(20_000));
  assert.deepEqual(readdirSync(join(root, "zones")), ["example.org.zone"]);
});

test("a discarded version leaves no file behind", (t) => {
  const root = folder(t);
  const file = join(root, "example.org.zone");
  writeFileSync(file, "old\n");
  const writer = beginFile(file);
  writer.write("half\n");
  writer.discard();
  assert.equal(readFileSync(file, "utf8"), "old\n");
  assert.deepEqual(readdirSync(root), ["example.org.zone"]);
});

test("two writers of one file do not disturb each other", (t) => {
  const root = folder(t);
  const file = join(root, "example.org.zone");
  const [late, early] = [beginFile(file), beginFile(file)];
  late.write("late\n");
  early.write("early\n");
  early.commit();
  early.discard();
  const third = beginFile(file);
  third.write("third\n");
  late.discard();
  assert.equal(readFileSync(file, "utf8"), "early\n");
  third.commit();
  assert.equal(readFileSync(file, "utf8"), "third\n");
  assert.deepEqual(readdirSync(root), ["example.org.zone"]);
});

test("a failed background write leaves the old file and nothing else", async (t) => {
  const root = folder(t);
  const file = join(root, "kept");
  await replaceFile(file, 0o600, (handle) => handle.writeFile("old"));
  assert.equal(statSync(file).mode & 0o777, 0o600);
  const names = readdirSync(root);
  const failing = replaceFile(file, 0o600, async (handle) => {
    await handle.writeFile("half");
    assert.equal(readFileSync(file, "utf8"), "old");
    throw new Error("the disk is full");
  });
  await assert.rejects(failing, /the disk is full/);
  assert.equal(readFileSync(file, "utf8"), "old");
  assert.deepEqual(readdirSync(root), names);
});
