// SPDX-License-Identifier: Apache-2.0
/** Rollbacks past an export that was applied while voters ran version 0.3.0. */

import assert from "node:assert/strict";
import { appendFileSync, readFileSync, rmSync } from "node:fs";
import { join } from "node:path";
import { suite, type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { skipEtcd, startEtcd } from "../../support/cluster/etcd.ts";
import {
  addSteered,
  addZone,
  apply,
  ip,
  remove,
  rollback,
  SHOP,
  set,
} from "../../support/cluster/export-cluster.ts";
import { stateFolder } from "../../support/cluster/follow.ts";
import { createRecordCluster } from "../../support/cluster/record-cluster.ts";
import { createSite, startTestDaemon, until, untilPasses, zoneText } from "../../support/daemon.ts";
import { longTest } from "../../support/long.ts";
import {
  earlierProgram,
  lacksCommit,
  loadEarlierCommandLine,
  RELEASES,
} from "../../support/packages/earlier-version.ts";
import { runVerbAt } from "../../support/verbs.ts";

const NAMES = ["a", "b", "c"];
const [shop, gone, copy] = ["shop.example.org", "gone.example.org", "copy.example.org"];
/** Servers write the rows that follow from new files a moment after they serve them. */
const SETTLE_MS = 2500;

const skip = lacksCommit(RELEASES["0.3.0"]);

const recovered = (review: () => Promise<string>): Promise<string> =>
  until("the exports are recovered", async () => {
    const text = await review();
    return !text.includes("not prepared for a rollback yet") && text;
  });

/** `earlier`: the voters that begin with 0.3.0. */
async function openCluster(
  t: TestContext,
  earlier: readonly string[],
  names = NAMES,
  etcd?: string,
) {
  const world = await createRecordCluster(t, { names, etcd }, []);
  const { cluster, site } = world;
  const released = earlierProgram(RELEASES["0.3.0"]);
  const old = new Set(earlier);
  const run = async (name: string, line: string): Promise<string> => {
    const load = old.has(name) ? () => loadEarlierCommandLine(RELEASES["0.3.0"]) : undefined;
    const words = [...line.split(" "), "-c", cluster.config(name)];
    const { code, out, err } = await runVerbAt(site, {}, words, load);
    assert.equal(code, 0, `${line}: ${out}${err}`);
    return out + err;
  };
  const start = async (): Promise<void> => {
    for (const name of names) cluster.start(name, old.has(name) ? released : undefined);
    await cluster.until("a", ({ trouble }) => !trouble);
  };
  const restart = async (whileStopped?: () => void): Promise<void> => {
    await Promise.all(names.map((name) => cluster.end(name, "SIGTERM")));
    whileStopped?.();
    await start();
    await untilPasses("changes are taken", () => run("a", set("ready", 1)));
  };
  const allServe = async (wanted: Readonly<Record<string, string>>): Promise<void> => {
    await untilPasses("all have the revision", () => run("a", "fleet"));
    await pause(SETTLE_MS);
    for (const name of names) {
      const served: Record<string, string> = {};
      for (const label of Object.keys(wanted)) served[label] = await world.addressAt(name, label);
      assert.deepEqual(served, wanted);
    }
  };
  const replace = (path: string, from: RegExp, to: string) =>
    site.write(path, readFileSync(site.path(path), "utf8").replace(from, to));
  await start();
  return { world, cluster, site, old, run, restart, allServe, replace };
}

/** The export is made on c. `isEdited`: a second export and an edit follow it. */
async function rollBackAfterUpgrade(
  t: TestContext,
  earlier: readonly string[],
  isEdited = false,
): Promise<void> {
  const { world, cluster, site, old, run, restart, allServe, replace } = await openCluster(
    t,
    earlier,
  );
  const notified = `127.0.0.1:${cluster.port("a")}`;
  const remote = createSite(t, {
    zones: { [copy]: { file: "zone", allowTransfer: ["127.0.0.1"] } },
  });
  remote.write("zone", zoneText(1, `a A ${ip(50)}`));
  const primary = await startTestDaemon(remote);
  site.write(
    "zone",
    zoneText(1, ...["changed", "deleted", "edited"].map((one) => `${one} A ${ip(9)}`)),
  );
  await run("c", apply("."));
  await untilPasses("changes are taken", () => run("a", `${addZone("shop")} --notify ${notified}`));
  for (const label of ["same", "changed", "deleted"]) await run("a", set(label, 10, shop));
  for (const line of [addZone("gone"), set("a", 20, gone)]) await run("a", line);
  for (const line of [
    ...[set("added", 13), set("changed", 14), remove("deleted"), ...addSteered("img", 40)],
    ...[
      `steer add img.${shop} policy=img`,
      "endpoint remove web/b",
      `endpoint set web/a v4=${ip(41)}`,
    ],
    `zone add ${copy} --primaries 127.0.0.1:${primary.v4.port}`,
  ])
    await run("a", line);
  await run("c", "export out");
  await run("a", `zone remove ${gone}`);
  appendFileSync(site.path(`out/${SHOP}`), `hand 60 A ${ip(30)}\n`);
  // The first voter to commit decides which rows are written, and that has to be one of 0.3.0.
  await cluster.end("c", "SIGTERM");
  await untilPasses("the export is applied", () => run("a", apply("out")));
  await world.serve(["a", "b"], { "hand.shop": ip(30) });
  await pause(SETTLE_MS);
  for (const line of [set("later", 11, shop), set("changed", 12, shop), remove("deleted", shop)])
    await run("a", line);
  // The files have brought this zone back, so it is theirs.
  await run("a", set("b", 21, gone));
  if (isEdited) {
    for (const line of [addZone("second"), "export out --force", apply("out")])
      await run("a", line);
    await pause(SETTLE_MS);
    replace("out/zone", /^(edited\..*)9$/m, "$131");
    replace("out/azimuth.yaml", /192\.0\.2\.40/, ip(42));
    appendFileSync(site.path(`out/${SHOP}`), `second 60 A ${ip(32)}\n`);
    await run("a", apply("out"));
    await world.serve(["a", "b"], { edited: ip(31), img: ip(42), "second.shop": ip(32) });
    await pause(SETTLE_MS);
  }
  old.clear();
  await restart();

  const ofApi = {
    "same.shop": ip(10),
    "later.shop": ip(11),
    "changed.shop": ip(12),
    "deleted.shop": "",
    ...{ added: ip(13), changed: ip(14), deleted: "", "a.copy": ip(50) },
    ...{ img: ip(40), "img.shop": ip(40), www: ip(41) },
  };
  const rolledBack = {
    "hand.shop": "",
    "a.gone": "",
    "b.gone": "",
    "second.shop": "",
    edited: ip(9),
    ...ofApi,
  };
  const review = await recovered(() => run("a", `${rollback(1)} --dry-run`));
  assert.doesNotMatch(review, /(shop|copy|img).*(no longer served|no file|get no)/);
  await run("a", rollback(1));
  await allServe(rolledBack);
  await restart();
  await allServe(rolledBack);
  await run("b", "export again");
  assert.ok(readFileSync(site.path("again/azimuth.yaml"), "utf8").includes(notified));
  await run("a", rollback(2));
  await allServe({ "hand.shop": ip(30), ...ofApi });
}

suite("changes by API outlast the rollback of an export", { skip }, () => {
  test("an export that 0.3.0 has applied can be rolled back", (t) =>
    rollBackAfterUpgrade(t, ["a", "b"]));
  longTest("an export that 0.3.0 has written and applied can be rolled back", (t) =>
    rollBackAfterUpgrade(t, NAMES),
  );
  longTest("an export that was edited before the upgrade can be rolled back", (t) =>
    rollBackAfterUpgrade(t, NAMES, true),
  );
});

longTest(
  "edits under 0.3.0 are rolled back, and the review names what is in doubt",
  {
    skip,
  },
  async (t) => {
    const { site, old, run, restart, allServe, replace } = await openCluster(t, ["a"], ["a"]);
    const all = async (...lines: string[]) => {
      for (const line of lines) await run("a", line);
    };
    const edit = async (serial: number, last: number) => {
      replace("out/zone", /(?<=SOA \S+ \S+ )\d+/, String(serial));
      replace("out/zone", /(?<=^changed\..* A ).*/m, ip(last));
      await all(apply("out"));
      await allServe({ changed: ip(last) });
    };
    site.write("zone", zoneText(1, `changed 60 A ${ip(9)}`));
    await all(apply("."));
    await untilPasses("changes are taken", () => run("a", set("changed", 10)));
    await all("export out", apply("out"));
    await allServe({ changed: ip(10) });
    await all(`endpoint set web/a v4=${ip(41)}`, "export out --force");
    // Neither line makes a revision an export when it goes.
    replace("out/zone", /^/, "; edited\n$TTL 60\n");
    await edit(100, 11);
    await all(set("changed", 12));
    replace("out/zone", /^.*\n.*\n/, "");
    await edit(200, 13);
    await all(set("other", 14));
    old.clear();
    await restart();

    const review = (to: number) => recovered(() => run("a", `${rollback(to)} --dry-run`));
    assert.match(await review(1), /changed.example.org. A of revision 2: kept as exported/);
    assert.match(await review(2), /web\/a.* of revision 3: taken back by a rollback, although/);
    assert.doesNotMatch(await review(3), /of revision [23]: (kept|taken)/);
    assert.match(await run("a", rollback(3)), /changed.example.org. A of revision 4: taken back/);
    await allServe({ changed: ip(11), other: ip(14) });
    assert.doesNotMatch(await run("a", rollback(1)), /of revision 4: taken/);
    await allServe({ changed: ip(10), other: ip(14) });
  },
);

longTest(
  "a voter that is stopped throughout the upgrade counts as one of 0.3.0",
  {
    skip,
  },
  async (t) => {
    const { cluster, site, old, run, allServe } = await openCluster(t, NAMES);
    site.write("zone", zoneText(1));
    await run("a", apply("."));
    await untilPasses("changes are taken", () => run("a", addZone("shop")));
    await Promise.all(NAMES.map((name) => cluster.end(name, "SIGTERM")));
    old.clear();
    for (const name of ["a", "b"]) cluster.start(name);
    await untilPasses("changes are taken", () => run("a", set("www", 10, shop)));
    for (const line of ["export out", apply("out")]) await run("a", line);
    const removal = () => run("a", `zone remove ${shop}`);
    await until("the removal waits for c", () =>
      assert.rejects(removal(), /upgrade c,/).then(() => true),
    );
    cluster.start("c");
    await untilPasses("the removal is possible", removal);
    await allServe({ "www.shop": "" });
  },
);

const DROPPED = /up to revision (\d+) may be dropped/;

longTest(
  "a rollback past an export with only steering warns, and a later one does not",
  {
    skip,
  },
  async (t) => {
    const { cluster, site, old, run, restart, allServe } = await openCluster(t, ["a", "b"]);
    const edit = async (text: string) => {
      appendFileSync(site.path("out/azimuth.yaml"), `\n${text}\n`);
      await run("a", apply("out"));
    };
    site.write("zone", zoneText(1));
    await run("a", apply("."));
    await untilPasses("changes are taken", () => run("c", "endpoint remove web/b"));
    await run("c", `endpoint set web/a v4=${ip(41)}`);
    await cluster.end("c", "SIGTERM");
    await untilPasses("it is exported", () => run("a", "export out --force"));
    await untilPasses("it is applied", () => run("a", apply("out")));
    await pause(SETTLE_MS);
    await edit("remotes: { other: { addresses: [127.0.0.1] } }");
    await pause(SETTLE_MS);
    old.clear();
    await restart();
    await allServe({ www: ip(41) });
    const review = (name: string, to: number) => run(name, `${rollback(to)} --dry-run`);
    for (const name of NAMES) {
      assert.equal(DROPPED.exec(await review(name, 1))?.[1], "3");
      await until("it has seen the upgrade", async () => !/ first$/m.test(await review(name, 1)));
    }
    assert.match(await recovered(() => review("a", 1)), /web\/a.* of revision 2: taken back/);
    await edit("# later");
    await restart();
    for (const name of NAMES) assert.doesNotMatch(await review(name, 3), DROPPED);
  },
);

/** With etcd the server loses its whole state folder, as in a container without a volume. */
async function downgradeInBetween(t: TestContext, etcd?: string): Promise<void> {
  const { world, cluster, site, old, run, restart } = await openCluster(t, [], ["a"], etcd);
  const review = () => run("a", `${rollback(1)} --dry-run`);
  const restartAfresh = async () => {
    const lost = join(stateFolder(cluster, "a"), etcd ? "" : "earlier-servers.json");
    await restart(() => rmSync(lost, { recursive: true }));
    await world.serve(["a"], { www: ip(41) });
  };
  site.write("zone", zoneText(1));
  await run("a", apply("."));
  await untilPasses("changes are taken", () => run("a", "endpoint remove web/b"));
  for (const line of [`endpoint set web/a v4=${ip(41)}`, "export out", apply("out")])
    await run("a", line);
  await restartAfresh();
  assert.doesNotMatch(await review(), /version 0/);
  old.add("a");
  await restart();
  // It replaces the row, which has said that the address is the API's.
  await run("a", "endpoint set web/a weight=5");
  old.clear();
  await restartAfresh();
  assert.match(await recovered(review), DROPPED);
  await restartAfresh();
  assert.match(await run("a", rollback(1)), DROPPED);
  site.write("zone", zoneText(2));
  await run("a", apply("."));
  assert.doesNotMatch(await review(), DROPPED);
}

suite("a rollback warns if 0.3.0 has run in between, and only then", { skip }, () => {
  test("with Raft, a rollback warns of changes that a downgrade to 0.3.0 may have dropped", (t) =>
    downgradeInBetween(t));
  longTest(
    "with etcd, a rollback warns of changes that a downgrade to 0.3.0 may have dropped",
    { skip: skipEtcd },
    async (t) => downgradeInBetween(t, (await startEtcd(t)).url),
  );
});
