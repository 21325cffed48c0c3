// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { NOTHING_NOTED } from "../../../../src/features/databases/files.ts";
import {
  buildDatabaseRowKey,
  buildNextSharedVersion,
  chooseSharingStep,
  decodeVersion,
  encodeVersion,
} from "../../../../src/features/databases/shared-version.ts";

const [DOWNLOADED, SENT] = [
  { url: "https://vendor.example/", everyMs: 100 },
  { url: "", everyMs: 100 },
];
const noteAt = (since: number) =>
  ({ ...NOTHING_NOTED, state: "updated", since, lookedAt: since }) as const;
const first = buildNextSharedVersion(null, { digest: "a", size: 1, note: noteAt(10) });
const second = buildNextSharedVersion(first, { digest: "b", size: 1, note: noteAt(20) });
const own = (digest: string, since: number, agreed: typeof first | null) => ({
  digest,
  note: noteAt(since),
  agreed,
});

test("same-entry: the folder may differ, but not the URL or the name of the file", () => {
  const entry = { id: "city", url: "https://vendor.example/?key=secret", file: "/a/city.mmdb" };
  const others = [{ file: "/b/city.mmdb" }, { file: "/a/lite.mmdb" }, { url: "" }, { id: "town" }];
  const isSame = others.map(
    (other) => buildDatabaseRowKey({ ...entry, ...other }).key === buildDatabaseRowKey(entry).key,
  );
  assert.deepEqual(isSame, [true, false, false, false]);
  assert.doesNotMatch(buildDatabaseRowKey(entry).key, /secret/);
});

test("the changed side wins regardless of clocks, and the later one wins if both changed", () => {
  assert.equal(chooseSharingStep(SENT, first, own("c", 5, first)), "publish");
  const ahead = { ...first, note: noteAt(99) };
  assert.equal(chooseSharingStep(SENT, second, own("a", 99, ahead)), "take");
  assert.equal(chooseSharingStep(SENT, second, own("c", 15, first)), "take");
  assert.equal(chooseSharingStep(SENT, second, own("c", 25, first)), "publish");
});

test("newcomer-adopts, own-file-stays: a new server takes the shared version, unless it has its own file", () => {
  assert.equal(chooseSharingStep(DOWNLOADED, second, own("c", 25, null)), "take");
  assert.equal(chooseSharingStep(SENT, second, own("c", 25, null)), "keep");
  assert.equal(chooseSharingStep(SENT, second, own("a", 25, null)), "take");
});

test("unattended-row-ends: a download overrules a shared version that no voter polls any more", () => {
  assert.equal(chooseSharingStep(DOWNLOADED, second, own("c", 400, null)), "publish");
  assert.equal(chooseSharingStep(SENT, second, own("c", 400, null)), "keep");
});

test("a row is read as it was written, and an invalid one is ignored", () => {
  assert.deepEqual(decodeVersion(encodeVersion(second)), second);
  for (const text of ["", "null", '{"digest":"a","size":1,"past":[]}'])
    assert.equal(decodeVersion(Buffer.from(text)), null);
});
