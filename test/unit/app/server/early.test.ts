// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import type { Worker } from "node:worker_threads";
import { beginEarly } from "../../../../src/app/server/early.ts";
import { guessNode } from "../../../../src/reconciler/reload/guess.ts";
import { createSpares, isAlive, threadEntries } from "../../../../src/runtime/threads/entries.ts";
import { createFolder } from "../../../support/control.ts";
import { saved } from "../../../support/table/saved.ts";

const gone = (worker: Worker) =>
  isAlive(worker) ? new Promise((resolve) => worker.once("exit", resolve)) : Promise.resolve();

function begin(t: TestContext, file: string) {
  const spares = createSpares(threadEntries());
  const early = beginEarly(guessNode(file), spares);
  t.after(() => early.end());
  return { early, spares };
}

test("a preloaded table is handed out once, and only for the same folder and size", async (t) => {
  const { folder, write } = createFolder(t);
  await saved(folder);
  const file = write("azimuth.yaml", `node: { state: ${folder}, limits: { tableMiB: 16 } }\n`);
  const { early } = begin(t, file);
  assert.equal(early.spare("control"), null);
  assert.equal(early.take(folder, 17), null);
  assert.equal(early.take(`${folder}x`, 16), null);
  const { reader, read } = early.take(folder, 16)!;
  assert.ok((await read).header !== null);
  assert.equal(early.take(folder, 16), null);
  early.end();
  assert.ok(isAlive(reader), "it is somebody's by now");
  await reader.terminate();
});

test("unused early threads are stopped", async (t) => {
  const { folder, write } = createFolder(t);
  const { early, spares } = begin(t, write("azimuth.yaml", "node: { state: ./new }\n"));
  const left = spares.start("control");
  early.end();
  await gone(left);
  await saved(folder);
  const reading = createSpares(threadEntries());
  const reader = reading.start("udp-0");
  beginEarly(guessNode(write("azimuth.yaml", `node: { state: ${folder} }\n`)), reading).end();
  await gone(reader);
});

test("the control thread preloads the guessed configuration, with its faults", async (t) => {
  const { write } = createFolder(t);
  const read = async (text: string) => {
    const file = write("azimuth.yaml", text);
    const { early } = begin(t, file);
    assert.equal(await early.read(`${file}.other`), null);
    return (await early.read(file))!;
  };
  const good = await read("node: { name: one }\nzones: {}\n");
  assert.deepEqual([good.node?.name, good.faults], ["one", []]);
  const bad = await read("node: { nane: one }\nzones: {}\n");
  assert.deepEqual([bad.node, bad.faults.map(({ key }) => key)], [null, ["CONFIG_KEY_UNKNOWN"]]);
});

test("the early read returns null if the control thread exits", async (t) => {
  const { write } = createFolder(t);
  const file = write("azimuth.yaml", "zones: {}\n");
  const { early, spares } = begin(t, file);
  const reading = early.read(file);
  await spares.start("control").terminate();
  assert.equal(await reading, null);
});
