// SPDX-License-Identifier: Apache-2.0
/** The store in an etcd that is trimmed and restored; `../store-backend.test.ts` has what it promises. */
import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { existsSync, readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createEtcdClient } from "../../../../src/cluster/etcd/client.ts";
import { computeServedSerial } from "../../../../src/state/merge/records/zone-file.ts";
import { openStoreReader } from "../../../../src/state/store/reader.ts";
import { openStoreWriter } from "../../../../src/state/store/writer.ts";
import {
  putFile,
  putSerial,
  readZoneHead,
  zoneScope,
} from "../../../../src/state/store/zone-rows.ts";
import { skipTls } from "../../../support/certificates.ts";
import { skipEtcd, startEtcd } from "../../../support/cluster/etcd.ts";
import { createRaftThreads } from "../../../support/cluster/raft-threads.ts";
import { useClusterStore } from "../../../support/cluster/store.ts";
import { until } from "../../../support/daemon.ts";
import { put } from "../../state/store/support.ts";

test("the store in etcd survives trimming and a restore", {
  skip: skipTls || skipEtcd,
}, async (t) => {
  const etcd = await startEtcd(t);
  const threads = await createRaftThreads(t, 3, 0, etcd.config);
  const { names, folder } = threads;
  const store = useClusterStore(t, folder);
  const backup = join(etcd.folder, "backup");
  const restore = async (): Promise<void> => {
    await etcd.kill();
    etcd.restore(backup);
    await etcd.start();
  };
  const aside = (name: string): string => join(folder(name), "store.replaced.db");

  await t.test("the first server seeds etcd with its own store", async () => {
    const writer = openStoreWriter(folder("ns1"), false);
    writer.apply([{ base: 0, reads: [], writes: [put("a", "a")] }]);
    writer.close();
    threads.start("ns1");
    assert.equal(await store.put("ns1", "b"), 2);
    threads.start("ns2");
    await store.allHave(["ns1", "ns2"], ["a", "b"]);
    await threads.stop("ns2");
  });

  await t.test(
    "Z2: old entries are trimmed, and servers that lack them get a snapshot",
    async () => {
      const client = createEtcdClient(etcd.config);
      t.after(client.close);
      const entries = async () =>
        (await client.list("/azimuth/protocol-2/store/live/log/", true)).keys;
      const [first] = await entries();
      await until("the first entry is gone", async () => {
        await store.put("ns1", "b", randomBytes(400_000));
        return (await entries())[0]!.key !== first!.key;
      });
      await store.put("ns1", "b");
      for (const name of ["ns2", "ns3"]) threads.start(name);
      await store.allHave(names, ["a", "b"]);
    },
  );

  await t.test("U2: changes that a restored etcd has lost are written back", async () => {
    etcd.ctl("snapshot", "save", backup);
    await threads.stop("ns3");
    await store.put("ns2", "c");
    await store.allHave(["ns1", "ns2"], ["a", "b", "c"]);
    await restore();
    await store.put("ns1", "d");
    await store.allHave(["ns1", "ns2"], ["a", "b", "c", "d"]);
    assert.ok(!names.some((name) => existsSync(aside(name))));
  });

  await t.test("U2: if etcd has had other changes since, the lost ones are set aside", async () => {
    const [both, own] = [zoneScope("both."), zoneScope("own.")];
    const zone = (scope: string, serial: number) => [
      putFile(scope, { digest: "file", serial: 1 }),
      putSerial(scope, serial),
    ];
    await store.commit("ns1", { writes: [...zone(both, 7), ...zone(own, 5)] });
    const version = await store.put("ns1", "only on ns1");
    await Promise.all(names.map(threads.stop));
    await restore();
    threads.start("ns3");
    await store.commit("ns3", { writes: zone(both, 3) });
    await store.put("ns3", "e");
    threads.start("ns1");
    await until("the version is a new one", () => store.head("ns3").version > version);
    await store.allHave(["ns1", "ns3"], ["a", "b", "e"]);
    assert.ok(readFileSync(aside("ns1")).includes("only on ns1"));
    const reader = openStoreReader(folder("ns1"));
    t.after(reader.close);
    const next = (scope: string) =>
      computeServedSerial(readZoneHead(reader, scope), { digest: "file", serial: 1 });
    assert.deepEqual([both, own].map(next), [8, 6]);
  });
});
