// SPDX-License-Identifier: Apache-2.0
/**
 * The mechanics of the move. Both layouts have the same keys, so a present cluster plays the old one,
 * one prefix higher. `test/slow/cluster/upgrade.test.ts` has the real release.
 */
import assert from "node:assert/strict";
import { hash, randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { createEtcdClient } from "../../../src/cluster/etcd/client.ts";
import { protocolPrefix } from "../../../src/cluster/etcd/gate.ts";
import { openStoreFile } from "../../../src/cluster/store/file.ts";
import { moveEtcdData } from "../../../src/migrations/etcd.ts";
import { createLog } from "../../../src/runtime/telemetry/log.ts";
import { skipTls } from "../../support/certificates.ts";
import { skipEtcd, startEtcd } from "../../support/cluster/etcd.ts";
import { createRaftThreads } from "../../support/cluster/raft-threads.ts";
import { useClusterStore } from "../../support/cluster/store.ts";
import { createFolder } from "../../support/control.ts";
import { until } from "../../support/daemon.ts";

test("a move that ends at any write is repeated, and loses nothing", {
  skip: skipTls || skipEtcd,
}, async (t) => {
  const etcd = await startEtcd(t);
  const old = await createRaftThreads(t, 3, 0, etcd.config);
  const oldStore = useClusterStore(t, old.folder);
  for (const name of old.names) old.start(name);
  await old.agree(old.names);
  // It is too large for one request.
  const content = randomBytes(1_600_000);
  const files = [["azimuth.yaml", hash("sha256", content)]];
  await old.ask("ns1", {
    kind: "change",
    base: 0,
    author: "",
    reason: "",
    files,
    contents: [content],
  });
  await oldStore.put("ns1", "a");

  const prefix = protocolPrefix(etcd.config.prefix);
  const client = createEtcdClient(etcd.config);
  t.after(client.close);
  const log = createLog({ thread: "raft", level: "error" });
  const { folder: stateFolder } = createFolder(t);
  const storeFile = openStoreFile({ stateFolder, post() {}, log });
  const move = (name: string, writesMax = Number.POSITIVE_INFINITY) => {
    const change = (wish) => (writesMax-- > 0 ? client.change(wish) : Promise.reject("killed"));
    const { signal } = t;
    return moveEtcdData({
      name,
      stateFolder,
      client: { ...client, change },
      prefix,
      storeFile,
      log,
      signal,
    });
  };

  await old.stop("ns1");
  const awaited = ["ns2", "ns3"].map((name) => ({ name, protocol: 1 }));
  assert.deepEqual(await move("ns1"), awaited);
  await oldStore.put("ns3", "b");

  // ns1 has returned to the old release, and does not count.
  old.start("ns1");
  await old.agree(["ns1"]);
  await old.stop("ns2");
  assert.equal((await move("ns2")).length, 2);

  await old.stop("ns1");
  let writes = 0;
  while ((await move("ns2", writes).catch((error) => assert.equal(error, "killed"))) === undefined)
    writes += 1;
  assert.ok(writes > 4, `${writes} writes`);
  await until("ns3 knows why it is refused", async () =>
    /newer version of Azimuth: upgrade ns3/.test((await old.ask("ns3", { kind: "fleet" })).trouble),
  );

  const moved = await createRaftThreads(t, 1, 0, { ...etcd.config, prefix });
  moved.start("ns1");
  await useClusterStore(t, moved.folder).allHave(["ns1"], ["a", "b"]);
  await moved.agree(["ns1"]);
  assert.ok(readFileSync(join(moved.folder("ns1"), "cluster/config/azimuth.yaml")).equals(content));
});
