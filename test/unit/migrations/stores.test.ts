// SPDX-License-Identifier: Apache-2.0
/** The rows in the store, and in the batches of the Raft log. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { appendFileSync, copyFileSync, globSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { isDeepStrictEqual } from "node:util";
import { encodeLog, parseLog } from "../../../src/cluster/raft/log-file.ts";
import { decodeBatch, encodeBatch } from "../../../src/cluster/store/batch.ts";
import { encodeBatchEntries, readEntries } from "../../../src/cluster/store/raft-entries.ts";
import { raftLog } from "../../../src/migrations/raft-log.ts";
import { storeRows } from "../../../src/migrations/stores.ts";
import { decodeStoredZone } from "../../../src/reconciler/desired/stored-zone-rows.ts";
import { checkpointStore } from "../../../src/state/store/database.ts";
import { openStoreReader } from "../../../src/state/store/reader.ts";
import { putText } from "../../../src/state/store/transaction.ts";
import { openStoreWriter } from "../../../src/state/store/writer.ts";
import { createFolder } from "../../support/control.ts";
import { copyState, runStep } from "../../support/released/draft.ts";

function readStore(folder: string, name?: string) {
  const reader = openStoreReader(folder, name);
  const member = reader.get({ scope: "zones", key: "member.example." });
  const head = reader.head();
  reader.close();
  return { head, member };
}

const findLog = (folder: string): string => globSync(join(folder, "cluster/log/*.log"))[0]!;

function readLog(folder: string) {
  let isTorn = false;
  const log = parseLog(readFileSync(findLog(folder)), "", () => (isTorn = true));
  // A reading ends after the entry that begins the store.
  const first = readEntries(log, { position: log.snapshot.index, fence: 0 }, Infinity);
  const { batches } = first.begin ? readEntries(log, first, Infinity) : first;
  return { log, isTorn, transactions: batches.flatMap(({ pieces }) => decodeBatch(pieces)) };
}

test("a store and a replaced one get the present rows, and keep their versions", async (t) => {
  const folder = copyState(t, "c3b396a1/single");
  checkpointStore(folder);
  copyFileSync(join(folder, "store.db"), join(folder, "store.replaced.db"));
  writeFileSync(join(folder, "store.replaced.2.db"), randomBytes(5000));
  const before = readStore(folder);

  assert.match((await runStep(storeRows, folder)).join(), /^store\.replaced\.2\.db is damaged/);
  const { head, member } = readStore(folder);
  assert.ok(decodeStoredZone(member.value).settings.allowTransfer.includes("+defaults"));
  assert.deepEqual(
    [{ ...head, digest: before.head.digest }, member.version],
    [before.head, before.member.version],
  );
  assert.deepEqual(readStore(folder, "store.replaced.db"), { head, member });
});

for (const sample of ["c3b396a1/cluster", "ff0fcb575/cluster", "d6b5e6c1/cluster"]) {
  test(`${sample}: converting the store or its log gives the same digest`, async (t) => {
    const folder = copyState(t, sample);
    const old = readLog(folder).transactions;
    await runStep(raftLog, folder);
    const converted = readLog(folder).transactions;

    const createStore = (transactions) => {
      const store = createFolder(t).folder;
      const writer = openStoreWriter(store, false);
      writer.apply(transactions);
      writer.close();
      return store;
    };
    const ends = [...old.keys()].filter((i) => !isDeepStrictEqual(old[i], converted[i]));
    assert.ok(ends.length > 0);
    for (const end of ends) {
      const store = createStore(old.slice(0, end + 1));
      await runStep(storeRows, store);
      assert.deepEqual(readStore(store), readStore(createStore(converted.slice(0, end + 1))));
    }

    await runStep(storeRows, folder);
    assert.equal(readStore(folder).head.digest, readStore(createStore(converted)).head.digest);
  });
}

test("a batch in pieces keeps its entries, an unfinished one goes, and a torn end shows", async (t) => {
  const folder = copyState(t, "9f1ebea6/cluster");
  const { log } = readLog(folder);
  const { term } = log.hardState;
  const row = { settings: { notify: [] }, added: { notify: ["+defaults"] } };
  const writes = [
    putText("zones", "a.", JSON.stringify(row)),
    { kind: "put", scope: "large", key: "", value: randomBytes(600_000) },
  ];
  const batch = await encodeBatch([{ base: 0, reads: [], writes }]);
  const encode = (id: string) => encodeBatchEntries({ id, term, seen: 0, revision: 0 }, batch);
  const pieces = [...encode("void").slice(0, 2), ...encode("whole"), ...encode("last").slice(0, 2)];

  const first = log.entries.at(-1).index + 1;
  const added = pieces.map((data, i) => ({ kind: "data", index: first + i, term, data }));
  const entries = [...log.entries, ...added];
  writeFileSync(findLog(folder), encodeLog({ ...log, entries }));
  appendFileSync(findLog(folder), "torn");

  await runStep(raftLog, folder);
  const after = readLog(folder);
  const placeOf = ({ index, term }) => [index, term];
  assert.deepEqual(after.log.entries.map(placeOf), entries.slice(0, -2).map(placeOf));
  assert.deepEqual([after.log.hardState, after.isTorn], [log.hardState, true]);
  const [zone, , large] = after.transactions[0].writes;
  assert.deepEqual(decodeStoredZone(zone.value), { settings: { notify: ["+defaults"] } });
  assert.ok(writes[1].value.equals(large.value));
});
