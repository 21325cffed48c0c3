// SPDX-License-Identifier: Apache-2.0
/** What the store of a cluster promises, by whatever way the servers agree. */
import assert from "node:assert/strict";
import { hash, randomBytes } from "node:crypto";
import { existsSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { TooLarge } from "../../../src/runtime/threads/transfer/store-log.ts";
import { encodeCounter } from "../../../src/state/store/transaction.ts";
import { skipTls } from "../../support/certificates.ts";
import { type Etcd, skipEtcd, startEtcd } from "../../support/cluster/etcd.ts";
import { createRaftThreads, type RaftThreads } from "../../support/cluster/raft-threads.ts";
import { type ClusterStore, useClusterStore } from "../../support/cluster/store.ts";
import { until } from "../../support/daemon.ts";
import { longTest } from "../../support/long.ts";

interface World {
  readonly threads: RaftThreads;
  readonly store: ClusterStore;
  readonly etcd: Etcd | null;
}

const NAMES = ["ns1", "ns2", "ns3"];
const KEYS = ["count", "large", "one", "revision"];
const COUNTER = { scope: "s", key: "count" };

async function agreeOnOneOrder({ threads, store }: World): Promise<void> {
  for (const name of NAMES)
    await until("it is ready", () =>
      store
        .backend(name)
        .confirm()
        .then(() => true),
    );
  assert.ok(!NAMES.some((name) => existsSync(join(threads.folder(name), "store.db"))));
  assert.equal(await store.put("ns1", "one"), 1);
  await store.backend("ns2").confirm();
  assert.deepEqual(store.keys("ns2"), ["one"]);
  assert.ok(threads.reports.get("ns2")!.some(({ kind }) => kind === "store-changed"));
  const late = { base: 0, writes: [{ kind: "put", scope: "s", key: "one", value: null }] } as const;
  assert.equal((await store.commit("ns3", late)).kind, "conflict");

  await store.put("ns2", "count", encodeCounter(0));
  const count = (name: string) =>
    store.commit(name, { writes: [{ kind: "increment", ...COUNTER }] });
  const results = await Promise.all([...NAMES, ...NAMES].map(count));
  const counts = results.flatMap((one) => (one.kind === "done" ? one.counters : []));
  assert.deepEqual(counts.sort(), [1, 2, 3, 4, 5, 6]);
}

async function takeLargeChanges({ store }: World): Promise<void> {
  await store.put("ns3", "large", randomBytes(1_600_000));
  await assert.rejects(store.put("ns3", "huge", randomBytes(8_400_000)), TooLarge);
}

/** At least one of the two servers does not lead. */
async function takeIndivisible({ store }: World): Promise<void> {
  for (const name of ["ns1", "ns2"]) {
    const writes = Array.from({ length: 85 }, (_, i) => {
      return { kind: "put", scope: "merge", key: `${i}`, value: randomBytes(200_000) };
    });
    await store.backend(name).confirm();
    const transaction = { base: store.head(name).version, reads: [], writes, isIndivisible: true };
    assert.equal((await store.backend(name).apply([transaction]))[0].kind, "done");
    await until("all have it", () =>
      NAMES.every((one) => store.head(one).digest === store.head(name).digest),
    );
  }
}

async function checkRevisions({ threads, store }: World): Promise<void> {
  const text = Buffer.from("first");
  const files = [["azimuth.yaml", hash("sha256", text)] as const];
  const who = { author: "ada", reason: "" };
  await threads.ask("ns1", { kind: "change", base: 0, ...who, files, contents: [text] });
  const writes = [{ kind: "put", scope: "s", key: "revision", value: text }] as const;
  assert.equal((await store.commit("ns2", { writes, revision: 0 })).kind, "conflict");
  assert.equal((await store.commit("ns2", { writes, revision: 1 })).kind, "done");
  await store.allHave(NAMES, KEYS);
}

async function waitForOthers({ threads, store }: World): Promise<void> {
  const { version } = store.head("ns1");
  const served = () => store.backend("ns1").served({ version, scopes: ["s"] });
  const lagging = [{ scope: "s", since: version, reason: "it is refused" }];
  assert.deepEqual(
    (await served()).map(({ name, isAbsent }) => [name, isAbsent]),
    [
      ["ns2", true],
      ["ns3", true],
    ],
  );
  threads.tell("ns2", { kind: "store-progress", progress: { version, lagging: [] } });
  threads.tell("ns3", { kind: "store-progress", progress: { version, lagging } });
  const untilNamed = (isAbsent: boolean) =>
    until("ns3 alone is named", async () => {
      assert.deepEqual(await served(), [{ name: "ns3", reason: "it is refused", isAbsent }]);
      return true;
    });
  await untilNamed(false);
  const ofDisk = lagging.map((lag) => ({ ...lag, isOfDisk: true }));
  threads.tell("ns3", { kind: "store-progress", progress: { version, lagging: ofDisk } });
  await untilNamed(true);
  await threads.stop("ns1");
  threads.start("ns1");
  await threads.agree(NAMES);
  await untilNamed(true);
}

async function fetchLostFiles({ threads, store }: World): Promise<void> {
  const path = (file: string): string => join(threads.folder("ns3"), file);
  const losses = [
    () => writeFileSync(path("store.db"), randomBytes(8192)),
    () => rmSync(path("cluster"), { recursive: true }),
  ];
  const keys = [...KEYS];
  for (const lose of losses) {
    await threads.stop("ns3");
    lose();
    await threads.agree(["ns1", "ns2"]);
    keys.push(`key ${keys.length}`);
    await store.put("ns1", keys.at(-1)!);
    threads.start("ns3");
    await store.allHave(NAMES, keys);
    await threads.agree(NAMES);
  }
  rmSync(path("store.db"));
  await store.allHave(NAMES, keys);
}

async function refuseAlone({ threads, store, etcd }: World): Promise<void> {
  const { version } = store.head("ns1");
  await Promise.all([threads.stop("ns2"), threads.stop("ns3"), etcd?.kill()]);
  const reason = /does not reach ns2, ns3|etcd does not answer/;
  const backend = store.backend("ns1");
  // Until then it may send a change, and can only say that it was not confirmed.
  await until("ns1 knows it", () => assert.rejects(backend.confirm(), reason).then(() => true));
  const writes = [{ kind: "increment", ...COUNTER }] as const;
  await assert.rejects(backend.apply([{ base: version, reads: [], writes }]), reason);
  assert.equal(store.head("ns1").version, version);
}

async function run(t: TestContext, etcd: Etcd | null): Promise<void> {
  const threads = await createRaftThreads(t, 3, 0, etcd?.config);
  const world = { threads, store: useClusterStore(t, threads.folder), etcd };
  for (const name of NAMES) threads.start(name);
  await threads.agree(NAMES);
  await t.test("changes from all servers are applied in one order", () => agreeOnOneOrder(world));
  await t.test("a large change is made, a huge one refused", () => takeLargeChanges(world));
  await t.test("a change applies only under the revision that it was made for", () =>
    checkRevisions(world),
  );
  await t.test("servers that do not serve a change are named", () => waitForOthers(world));
  await t.test("a damaged or removed store is fetched again", () => fetchLostFiles(world));
  await t.test("a merge may be larger than any message", () => takeIndivisible(world));
  await t.test("a server without a majority refuses changes", () => refuseAlone(world));
}

test("the store keeps its guarantees with Raft", { skip: skipTls }, (t) => run(t, null));
longTest("the store keeps its guarantees with etcd", { skip: skipTls || skipEtcd }, async (t) =>
  run(t, await startEtcd(t)),
);
