// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { once } from "node:events";
import { writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import type { Worker } from "node:worker_threads";
import { encodeBatch, splitIntoPieces } from "../../../../src/cluster/store/batch.ts";
import { openWrites } from "../../../../src/cluster/store/writes.ts";
import { threadEntries } from "../../../../src/runtime/threads/entries.ts";
import { createStore, put } from "../../state/store/support.ts";

test("another thread applies batches, and reports the errors of SQLite", async (t) => {
  const { folder, texts, reader } = createStore(t);
  const call = openWrites(folder, threadEntries().store.href);
  t.after(() => call("close"));
  const under = (revision: number) => ({
    base: 0,
    reads: [],
    writes: [put(`${revision}`, "x")],
    revision,
  });
  const batches = [
    { pieces: splitIntoPieces(await encodeBatch([under(1), under(2)])), revision: 2 },
  ];

  writeFileSync(join(folder, "store.db"), "no database".repeat(100));
  await assert.rejects(call("apply", batches, 7), { errcode: 26, message: /not a database/ });
  writeFileSync(join(folder, "store.db"), "");
  assert.deepEqual(await call("apply", batches, 7), [
    [{ kind: "conflict" }, { kind: "done", version: 1, counters: [] }],
  ]);
  assert.deepEqual([texts(), reader.head().position], [["2=x"], 7]);
});

test("with little memory an idle thread ends, but not during a copy", async (t) => {
  const { folder, texts } = createStore(t);
  t.mock.method(process, "constrainedMemory", () => 256 * 2 ** 20);
  t.mock.timers.enable({ apis: ["setTimeout"] });
  const exits: Promise<unknown>[] = [];
  const onWorker = (worker: Worker) => exits.push(once(worker, "exit"));
  process.on("worker", onWorker);
  t.after(() => process.off("worker", onWorker));
  const call = openWrites(folder, threadEntries().store.href);
  t.after(() => call("close"));

  await call("beginCopy");
  t.mock.timers.tick(60_000);
  assert.equal(await call("finishCopy", { version: 0, digest: 0 }), true);
  assert.equal(exits.length, 1);

  const pieces = splitIntoPieces(
    await encodeBatch([{ base: 0, reads: [], writes: [put("a", "x")] }]),
  );
  t.mock.timers.tick(60_000);
  await call("apply", [{ pieces, revision: 1 }], 1);
  assert.deepEqual([exits.length, texts()], [2, ["a=x"]]);
  await exits[0];
});
