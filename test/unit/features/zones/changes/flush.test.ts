// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { createSharedStore, startServer } from "../../../../support/zones/record-servers.ts";

test("F1: a flush that is interrupted after writing the file keeps records and serial", async (t) => {
  const shared = createSharedStore(t);
  const server = await startServer(t, shared, { lines: ["a TXT a", "b TXT b"] });
  await server.update("a 0 ANY TXT", "c 9 TXT c");
  const { apply } = shared;
  shared.apply = (transactions) => {
    const results = apply(transactions);
    shared.failure = "the machine has stopped";
    return results;
  };
  assert.equal(await server.flush(), null);
  assert.match(readFileSync(server.file, "utf8"), /^c\.example\.org\. 9 IN TXT "c"$/m);
  assert.equal(shared.rows().length, 2);
  const next = await startServer(t, shared, { zone: { file: server.file } });
  assert.deepEqual(
    [next.served(), next.serial(), next.logged],
    [['b 300 TXT "b"', 'c 9 TXT "c"'], 2, []],
  );
  Object.assign(shared, { apply, failure: "" });
  await next.commit({ pin: true });
  assert.deepEqual([shared.rows(), next.serial()], [[], 2]);
});

test("rows are flushed after an edit with a higher serial too, and nothing is written twice", async (t) => {
  const shared = createSharedStore(t);
  const server = await startServer(t, shared);
  await server.put("c TXT c");
  await server.edit(50, "d TXT d");
  assert.equal(await server.flush(), null);
  assert.deepEqual([shared.rows(), server.serial(), server.served().length], [[], 50, 2]);
  await server.edit(51, "d TXT d ; a comment");
  assert.equal(await server.flush(), null);
  assert.match(readFileSync(server.file, "utf8"), /a comment/);
});
