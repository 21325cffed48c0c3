// SPDX-License-Identifier: Apache-2.0
/** Exported zones and reviews while a voter and a follower run version 0.3.0. */
import assert from "node:assert/strict";
import { appendFileSync } from "node:fs";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { skipEtcd, startEtcd } from "../../support/cluster/etcd.ts";
import { addZone, apply, ip, rollback, SHOP, set } from "../../support/cluster/export-cluster.ts";
import { makeSubscriber, stateFolder } from "../../support/cluster/follow.ts";
import { createRecordCluster } from "../../support/cluster/record-cluster.ts";
import { httpRequest, until, untilPasses } from "../../support/daemon.ts";
import { longTest } from "../../support/long.ts";
import { earlierProgram, lacksCommit, RELEASES } from "../../support/packages/earlier-version.ts";

const ALL = ["a", "b", "c", "edge"];
const shop = "shop.example.org";
const REMOVE = `zone remove ${shop}`;
const WARNING = /may drop changes by API.*upgrade a, edge first/;
const skip = lacksCommit(RELEASES["0.3.0"]);

/** All requests go to c, which knows the follower only through b. */
async function openCluster(t: TestContext, etcd?: string) {
  const world = await createRecordCluster(t, { names: ["a", "b", "c"], etcd }, ["edge"]);
  const { cluster } = world;
  const run = async (line: string): Promise<string> => {
    const { code, out, err } = await world.verb("c", ...line.split(" "));
    assert.equal(code, 0, `${line}: ${out}${err}`);
    return out + err;
  };
  makeSubscriber(cluster, "edge", { follow: ["b"] });
  for (const name of ALL) cluster.start(name);
  await cluster.until("c", ({ trouble, members }) => !trouble && members.length === 3);
  await world.apply("c", 1);
  await untilPasses("changes are taken", () => run(set("ready", 1)));
  return {
    ...world,
    run,
    async restart(names: readonly string[], program?: string): Promise<void> {
      await Promise.all(names.map((name) => cluster.end(name, "SIGTERM")));
      for (const name of names) cluster.start(name, program);
    },
    refuses: (line: string, names: string) =>
      assert.rejects(run(line), new RegExp(`upgrade ${names}, or edit the files`)).then(() => true),
    patch(body: object) {
      const socket = join(stateFolder(cluster, "c"), "control.sock");
      return httpRequest(`http://localhost/api/v1/zones/${shop}/settings`, "POST", socket, body);
    },
  };
}

/** Checks which changes to exported zones are allowed while some servers run 0.3.0. */
async function mixVersions(t: TestContext, etcd?: string): Promise<void> {
  const { cluster, site, run, restart, refuses, patch, serve } = await openCluster(t, etcd);
  const review = (line: string) => run(`${line} --dry-run`);
  const waitsFor = (names: string) =>
    until(`the removal waits for ${names}`, () => refuses(`${REMOVE} --dry-run`, names));
  for (const line of [addZone("shop"), addZone("gone"), "export out", apply("out")])
    await run(line);
  await run("zone remove gone.example.org");
  await restart(["a", "edge"], earlierProgram(RELEASES["0.3.0"]));

  await t.test("a zone of the files is not deleted, created again or reconfigured", async () => {
    await waitsFor("a, edge");
    for (const line of [REMOVE, addZone("gone")]) await refuses(line, "a, edge");
    assert.match((await patch({ settings: { strict: true } })).text, /upgrade a, edge/);
  });
  await t.test(
    "the records and attributes of an exported zone, and other zones, can be changed",
    async () => {
      await untilPasses("changes are taken", () => run(set("www", 10, shop)));
      await serve(ALL, { "www.shop": ip(10) });
      const reply = await patch({ attributes: { account: "sales" } });
      assert.equal(reply.status, 200, reply.text);
      for (const line of [addZone("other"), "zone remove other.example.org"]) await run(line);
    },
  );
  await t.test("only the reviews of rollbacks and new exports warn", async () => {
    await run("export again");
    assert.match(await review(apply("again")), WARNING);
    appendFileSync(site.path(`out/${SHOP}`), `hand 60 A ${ip(30)}\n`);
    assert.doesNotMatch(await run(apply("out")), WARNING);
    for (const revision of [1, 2]) assert.match(await review(rollback(revision)), WARNING);
  });
  await t.test("stopped servers count, also after a restart", async () => {
    await Promise.all(["a", "edge"].map((name) => cluster.end(name, "SIGTERM")));
    await restart(["c"]);
    await cluster.until("c", ({ trouble }) => !trouble);
    await waitsFor("a, edge");
  });
  await t.test("after the upgrade a stopped server prevents nothing", async () => {
    for (const name of ["a", "edge"]) cluster.start(name);
    await untilPasses("the removal is possible", () => review(REMOVE));
    assert.doesNotMatch(await review(rollback(1)), /upgrade .* first/);
    assert.match(await review(rollback(1)), /up to revision 3 may be dropped/);
    await cluster.end("a", "SIGTERM");
    await run(REMOVE);
    await serve(["b", "c", "edge"], { "www.shop": "" });
  });
}

test("changes to exported zones are limited while a cluster has servers of 0.3.0", { skip }, (t) =>
  mixVersions(t),
);

longTest(
  "changes to exported zones are limited while a cluster with etcd has servers of 0.3.0",
  { skip: skip || skipEtcd },
  async (t) => mixVersions(t, (await startEtcd(t)).url),
);
