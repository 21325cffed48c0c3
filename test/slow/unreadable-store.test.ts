// SPDX-License-Identifier: Apache-2.0
/** A server that starts while its store cannot be read. */
import assert from "node:assert/strict";
import { readFileSync, rmSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { test } from "node:test";
import { stateFolder } from "../support/cluster/follow.ts";
import { createRecordCluster } from "../support/cluster/record-cluster.ts";
import { createSite, httpRequest, startTestDaemon, until, zoneText } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { longTest } from "../support/long.ts";
import { runVerb } from "../support/verbs.ts";

const endpoint = (pop: string, last: number) => ({ pop, v4: `192.0.2.${last}` });

test("the server keeps its last state, continues steering, reports the fault, and recovers", async (t) => {
  const site = createSite(t, {
    pops: { fra: { latitude: 50, longitude: 8 } },
    maps: { world: { default: "EU" } },
    pools: { web: { endpoints: { a: endpoint("fra", 1), b: endpoint("fra", 2) } } },
    policies: { all: { pool: "web", answers: 3 } },
    zones: { "example.org": { file: "zone", steer: { www: "all" } } },
  });
  site.write("zone", zoneText(1));
  const verb = async (line: string, wanted = 0): Promise<string> => {
    const { code, out, err } = await runVerb(site, ...line.split(" "), "--socket", site.socket);
    assert.equal(code, wanted, out + err);
    return out + err;
  };
  const first = await startTestDaemon(site);
  await verb("endpoint remove web/b");
  await verb("endpoint add web/c pop=fra v4=192.0.2.3");
  await verb("record set example.org app A 192.0.2.7");
  await verb("zone add api.example --nameservers ns.example.org");
  await verb("steer add api.example policy=all");
  await first.stop();
  const file = site.path("state/store.db");
  const saved = ["", "-wal"].map((end) => readFileSync(file + end, { flag: "a+" }));
  for (const end of ["-wal", "-shm"]) rmSync(file + end, { force: true });
  writeFileSync(file, "no database".repeat(1000));

  const server = await startTestDaemon(site);
  const answer = async (name: string) => (await ask(server.v4, name)).toSorted().join();
  await until("it has compiled", async () => /ZONE_STORE_UNREADABLE/.test(await verb("status")));
  await verb("drain web/a");
  await until("the drain counts", async () => (await answer("www.example.org")) === "192.0.2.3");
  assert.deepEqual(
    [await answer("api.example"), await answer("app.example.org")],
    ["192.0.2.3", "192.0.2.7"],
  );
  const ready = await server.api("/readyz");
  assert.equal(ready.status, 200);
  assert.match(ready.body.warnings.join(), /last state is served, since the store cannot be read/);
  assert.match(await verb("status"), /last state is served/);
  assert.match(await verb("endpoint set web/a weight=2", 1), /no usable .* store/);
  assert.equal((await server.api("/api/v1/resources")).status, 503);

  rmSync(file);
  writeFileSync(`${file}-wal`, saved[1]!);
  writeFileSync(file, saved[0]!);
  await until(
    "no warning is left",
    async () => !/store|older/.test((await server.api("/readyz")).text),
  );
  await verb("endpoint reset web/b");
  assert.equal(await answer("api.example"), "192.0.2.2,192.0.2.3");
});

longTest("a member is not ready while a zone waits for its lost store", async (t) => {
  const names = ["ns1", "ns2"];
  const world = await createRecordCluster(t, { names }, []);
  const { cluster, site } = world;
  const path = (name: string) => join(stateFolder(cluster, "ns2"), name);
  const endAll = () => Promise.all(names.map((name) => cluster.end(name, "SIGTERM")));
  const startAll = () => {
    for (const name of names) cluster.start(name);
    return cluster.until("ns2", ({ trouble, members }) => trouble === "" && members.length === 2);
  };
  await startAll();
  await world.apply("ns1", 1);
  assert.equal((await world.put("ns1", "a", "192.0.2.7")).status, 200);
  await endAll();
  const table = readFileSync(path("table.azimuth"));
  await startAll();
  site.configure({ zones: { "example.org": { file: "zone" }, "example.net": { file: "zone" } } });
  const applied = await world.verb("ns1", "apply", "azimuth.yaml", "--yes", "--force");
  assert.equal(applied.code, 0, applied.out + applied.err);
  await endAll();

  writeFileSync(path("table.azimuth"), table);
  for (const end of ["", "-wal", "-shm"]) rmSync(path(`store.db${end}`), { force: true });
  cluster.start("ns2");
  const readiness = () =>
    httpRequest("http://localhost/readyz", "GET", path("control.sock")).catch(() => null);
  await until("it says why", async () => {
    const reply = await readiness();
    assert.notEqual(reply?.status, 200);
    return /wait for the store of the cluster: 1/.test(reply?.text ?? "");
  });
  await world.serve(["ns2"], { a: "192.0.2.7" });
  cluster.start("ns1");
  await until("it is ready", async () => (await readiness())?.status === 200);
  const soa = await ask({ host: "127.0.0.1", port: cluster.port("ns2") }, "example.net.", "SOA");
  assert.equal(soa.length, 1);
});
