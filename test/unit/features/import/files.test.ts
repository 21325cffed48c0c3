// SPDX-License-Identifier: Apache-2.0
/** What an import has written it may write again; everything else stays. */
import assert from "node:assert/strict";
import { appendFileSync, existsSync, readFileSync } from "node:fs";
import { test } from "node:test";
import { writeImported } from "../../../../src/features/import/files.ts";
import { createFolder } from "../../../support/control.ts";

test("files are written with their folders, and replaced by the next import", (t) => {
  const path = `${createFolder(t).folder}/a/b/zone`;
  assert.deepEqual(writeImported([{ path, text: "one\n" }]), []);
  assert.match(readFileSync(path, "utf8"), /^; azimuth import [\da-f]{16}\none\n$/);
  assert.deepEqual(writeImported([{ path, text: "two, as Zürich writes it\n" }]), []);
  assert.deepEqual(writeImported([{ path, text: "three\n" }]), []);
  assert.match(readFileSync(path, "utf8"), /\nthree\n$/);
  assert.ok(!existsSync(`${path}.new`));
});

test("an edited file stays, and then nothing is written", (t) => {
  const { folder, write } = createFolder(t);
  const [edited, other] = [`${folder}/edited`, `${folder}/other`];
  writeImported([{ path: edited, text: "one\n" }]);
  appendFileSync(edited, "mine\n");
  const foreign = write("foreign", "; a zone\n");
  const files = [edited, other, foreign].map((path) => ({ path, text: "two\n" }));
  const refusals = writeImported(files);
  assert.deepEqual(
    refusals.map(({ file }) => file),
    [edited, foreign],
  );
  assert.match(
    refusals[0]!.text,
    /has been edited: move it, or choose another folder with --zones/,
  );
  assert.match(readFileSync(edited, "utf8"), /mine\n$/);
  assert.ok(!existsSync(other));
});

test("where nothing can be written the reason is reported", (t) => {
  const path = `${createFolder(t).write("file", "x")}/zone`;
  assert.match(writeImported([{ path, text: "" }])[0]!.text, /^it cannot be written: /);
});
