// SPDX-License-Identifier: Apache-2.0
/** The store beside a log that is compacted or begun anew; `../store-backend.test.ts` has what it promises. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { globSync, mkdirSync, readdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { openServedStore } from "../../../../src/state/store/reader.ts";
import { openStoreWriter } from "../../../../src/state/store/writer.ts";
import { skipTls } from "../../../support/certificates.ts";
import { createRaftThreads } from "../../../support/cluster/raft-threads.ts";
import { compactedUpTo, useClusterStore } from "../../../support/cluster/store.ts";
import { until } from "../../../support/daemon.ts";
import { put } from "../../state/store/support.ts";

function writeAlone(folder: string, keys: readonly string[]): void {
  const writer = openStoreWriter(folder, false);
  writer.apply(
    keys.map((key) => ({ base: 0, reads: [], writes: [put(key, key)] })),
    0,
  );
  writer.close();
}

test("single servers bring their stores along, and a new log keeps the cluster's", {
  skip: skipTls,
}, async (t) => {
  const threads = await createRaftThreads(t, 2);
  const { names, folder } = threads;
  const store = useClusterStore(t, folder);
  writeAlone(folder("ns1"), ["fewer"]);
  writeAlone(folder("ns2"), ["a", "b"]);
  for (const name of names) threads.start(name);
  assert.equal(await store.put("ns1", "c"), 3);
  await store.allHave(names, ["a", "b", "c"]);
  const aside = names.map((name) => readdirSync(folder(name)).includes("store.replaced.db"));
  assert.deepEqual(aside, [true, false]);
  assert.ok(readFileSync(join(folder("ns1"), "store.replaced.db")).includes("fewer"));

  await threads.stop("ns2");
  writeAlone(folder("ns2"), ["while it had left"]);
  threads.start("ns2");
  await store.allHave(names, ["a", "b", "c"]);
  assert.ok(readFileSync(join(folder("ns2"), "store.replaced.db")).includes("while it had left"));

  await Promise.all(names.map(threads.stop));
  for (const name of names) rmSync(join(folder(name), "cluster/log"), { recursive: true });
  for (const name of names) threads.start(name);
  assert.ok((await store.put("ns2", "d")) > 4, "followers may know other changes with version 4");
  await store.allHave(names, ["a", "b", "c", "d"]);
});

test("servers without a store make it from their log, also without the one that had it", {
  skip: skipTls,
}, async (t) => {
  const threads = await createRaftThreads(t, 3);
  const { names, folder } = threads;
  const store = useClusterStore(t, folder);
  for (const name of names) threads.start(name);
  await store.put("ns1", "a");
  await store.allHave(names, ["a"]);
  await Promise.all(names.map(threads.stop));
  for (const name of ["ns2", "ns3"]) {
    for (const file of globSync("{,cluster/}store*", { cwd: folder(name) }))
      rmSync(join(folder(name), file));
    threads.start(name);
  }
  await store.allHave(["ns2", "ns3"], ["a"]);
});

test("A1, O1: a server behind a compacted log copies the store, or waits for it", {
  skip: skipTls,
}, async (t) => {
  const threads = await createRaftThreads(t, 3);
  const { names, folder } = threads;
  const store = useClusterStore(t, folder);
  for (const name of names) threads.start(name);
  await store.put("ns3", "a");
  await threads.stop("ns3");
  await threads.agree(["ns1", "ns2"]);
  const large = randomBytes(6_000_000);
  for (const value of [large, large, large, Buffer.from("small")])
    await store.put("ns1", "b", value);
  await until("the logs are compacted", () =>
    ["ns1", "ns2"].every((one) => compactedUpTo(folder(one)) > 0),
  );

  // Only ns1 has the changes, as if the others had run a version without the store.
  await Promise.all(["ns1", "ns2"].map(threads.stop));
  rmSync(join(folder("ns2"), "store.db"));
  for (const name of ["ns2", "ns3"]) threads.start(name);
  await until("ns3 names ns1", async () => {
    await assert.rejects(store.backend("ns3").confirm(), /may lack changes that only ns1 can have/);
    return true;
  });
  const served = openServedStore(folder("ns2"));
  t.after(served.close);
  assert.throws(served.head, /was lost/);
  threads.start("ns1");
  await store.put("ns3", "c");
  await store.allHave(names, ["a", "b", "c"]);
  assert.equal(served.list("s").length, 3);
});

test("the only store is not replaced by an empty one when it is damaged", {
  skip: skipTls,
}, async (t) => {
  const threads = await createRaftThreads(t, 1);
  const store = useClusterStore(t, threads.folder);
  const path = (file: string): string => join(threads.folder("ns1"), file);
  // A store that the cluster has as an empty one is not lost.
  mkdirSync(path("cluster"), { recursive: true });
  writeFileSync(path("cluster/store.used"), "");
  threads.start("ns1");
  await until("it is served", () => openServedStore(threads.folder("ns1")).head().version === 0);
  await threads.stop("ns1");
  rmSync(path("cluster"), { recursive: true });

  writeAlone(threads.folder("ns1"), ["a"]);
  threads.start("ns1");
  await store.put("ns1", "b");
  const [member] = (await threads.ask("ns1", { kind: "fleet" })).members;
  assert.equal(member?.store?.version, 2);
  await threads.stop("ns1");
  writeFileSync(path("store.db"), randomBytes(8192));
  threads.start("ns1");
  await until("it says what to do", async () => {
    await assert.rejects(store.backend("ns1").confirm(), /damaged.* Restore a backup/);
    return true;
  });
  rmSync(path("store.damaged.db"));
  assert.ok((await store.put("ns1", "c")) > 3);
});
