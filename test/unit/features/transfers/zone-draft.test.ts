// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { mkdirSync, readdirSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createDiskDraft, DiskError } from "../../../../src/features/transfers/zone-draft.ts";
import { createFolder } from "../../../support/control.ts";

test("a failed or cancelled draft does not affect the others in the same commit", async (t) => {
  const { folder, write } = createFolder(t);
  const [good, cancelled] = [write("good", "old"), write("cancelled", "old")];
  mkdirSync(join(folder, "blocked/inner"), { recursive: true });
  const drafts = [join(folder, "blocked"), cancelled, good].map(createDiskDraft);
  for (const draft of drafts) {
    draft.write("new");
    draft.finish();
    await draft.sync();
  }
  const abort = new AbortController();
  const commits = drafts.map((draft, i) => draft.commit(i === 1 ? abort.signal : undefined));
  abort.abort();
  await assert.rejects(commits[0]!, DiskError);
  await Promise.all(commits.slice(1));
  for (const draft of drafts) draft.discard();
  assert.deepEqual([readFileSync(good, "utf8"), readFileSync(cancelled, "utf8")], ["new", "old"]);
  assert.ok(readdirSync(folder).every((name) => !name.endsWith(".new")));
});

test("a deferrable commit joins the next urgent one, or runs alone after a while", async (t) => {
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const folder = join(createFolder(t).folder, "received");
  const listCommitted = () => readdirSync(folder).filter((name) => !name.endsWith(".new"));
  const commit = (name: string, mayWait: boolean) => {
    const draft = createDiskDraft(join(folder, name));
    draft.write("new");
    return draft.commit(undefined, mayWait);
  };

  const first = commit("a", true);
  await new Promise(setImmediate);
  assert.deepEqual(listCommitted(), []);
  await Promise.all([first, commit("b", false)]);
  assert.deepEqual(listCommitted(), ["a", "b"]);

  const last = commit("c", true);
  t.mock.timers.runAll();
  await last;
  assert.deepEqual(listCommitted(), ["a", "b", "c"]);
});
