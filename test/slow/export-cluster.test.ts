// SPDX-License-Identifier: Apache-2.0
/** Exports in a cluster with a follower: later changes by API stay, and edits of the exported files count. */
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { suite, type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { parseDocument } from "yaml";
import { httpRequest, until } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { makeSubscriber, stateFolder } from "../support/follow.ts";
import { createRecordCluster } from "../support/record-cluster.ts";

const SERVERS = ["one", "two", "edge"];
const SHOP = "exported-zones/shop.example.org.zone";
/** The server writes the merged rows a moment later, which must change nothing either. */
const SETTLE_MS = 400;
const ip = (last: number): string => `192.0.2.${last}`;
const endpoint = (last: number) => ({ pop: "fra", v4: ip(last) });

/** By name below example.org: the last octets of its addresses. */
type Answers = Readonly<Record<string, string>>;

async function createWorld(t: TestContext) {
  const world = await createRecordCluster(t, { names: ["one", "two"] }, ["edge"]);
  const { cluster, site } = world;
  const isWhole = () => cluster.until("one", (f) => !f.trouble && f.subscribers?.length === 1);
  const run = async (...lines: string[]): Promise<string> => {
    let text = "";
    for (const line of lines) {
      const { code, out, err } = await world.verb("two", ...line.split(" "));
      text = out + err;
      assert.equal(code, 0, `${line}: ${text}`);
    }
    return text;
  };
  const takesChanges = () => until("changes are taken", () => run("endpoint reset web/b"));
  const answersOf = async (name: string, labels: readonly string[]): Promise<Answers> => {
    const server = { host: "127.0.0.1", port: cluster.port(name) };
    const entries = labels.map(async (label) => {
      const addresses = await ask(server, `${label}.example.org.`);
      return [label, addresses.map((one) => one.split(".")[3]).join()];
    });
    return Object.fromEntries(await Promise.all(entries));
  };
  const serve = async (answers: Answers): Promise<void> => {
    await until("all have the revision", () => run("fleet"));
    await pause(SETTLE_MS);
    const served = await Promise.all(SERVERS.map((one) => answersOf(one, Object.keys(answers))));
    assert.deepEqual(served, [answers, answers, answers]);
  };
  const wanted: Record<string, string> = {};
  makeSubscriber(cluster, "edge", { follow: ["one", "two"] });
  for (const name of SERVERS) cluster.start(name);
  await isWhole();
  await world.apply("one", 1, `old A ${ip(9)}`, `file A ${ip(9)}`);
  await takesChanges();
  return {
    ...world,
    run,
    serve,
    /** After these commands all servers answer as before, but for `changes`. */
    async step(lines: readonly string[], changes: Answers = {}): Promise<void> {
      await run(...lines);
      await serve(Object.assign(wanted, changes));
    },
    async restart(): Promise<void> {
      await Promise.all(SERVERS.map((name) => cluster.end(name, "SIGTERM")));
      for (const name of SERVERS) cluster.start(name);
      await isWhole();
      await takesChanges();
      for (const name of SERVERS) await until(`${name} answers`, () => world.serialAt(name));
    },
    /** Sets these addresses in an exported zone file; 0 removes the record. */
    editZone(path: string, addresses: Readonly<Record<string, number>>): void {
      let text = readFileSync(site.path(path), "utf8");
      for (const [label, last] of Object.entries(addresses)) {
        text = text.replace(new RegExp(`^${label}[.\\s].*\n`, "m"), "");
        if (last > 0) text += `${label} 60 A ${ip(last)}\n`;
      }
      site.write(path, text);
    },
    /** Sets values by their paths in an exported configuration; null removes one. */
    editConfig(folder: string, values: Readonly<Record<string, unknown>>): void {
      const config = parseDocument(readFileSync(site.path(`${folder}/azimuth.yaml`), "utf8"));
      for (const [path, value] of Object.entries(values)) {
        if (value === null) assert.ok(config.deleteIn(path.split(" ")), path);
        else config.setIn(path.split(" "), value);
      }
      site.write(`${folder}/azimuth.yaml`, String(config));
    },
  };
}

const set = (label: string, last: number, apex = "example.org") =>
  `record set ${apex} ${label} A ${ip(last)} --ttl 60`;
const remove = (label: string, apex = "example.org") => `record remove ${apex} ${label} A`;
const addZone = (label: string) => `zone add ${label}.example.org --nameservers ns.invalid`;
const apply = (folder: string) => `apply ${folder}/azimuth.yaml --yes`;
const rollback = (revision: number) => `rollback ${revision} --yes`;
const addSteered = (id: string, last: number) => [
  `pool add ${id} endpoints.a.pop=fra endpoints.a.v4=${ip(last)}`,
  `policy add ${id} pool=${id} answers=2`,
  `steer add ${id}.example.org policy=${id}`,
];
const removeSteered = (id: string) => [
  `steer remove ${id}.example.org`,
  `policy remove ${id}`,
  `pool remove ${id}`,
];

/** Exports to `out`; then changes and deletes things of each kind, and makes a zone anew. */
async function changeAroundExport(t: TestContext) {
  const world = await createWorld(t);
  const shop = "shop.example.org";
  await world.run(set("changed", 10), set("deleted", 11), set("same", 12), remove("old"));
  await world.run(...addSteered("img", 20), ...addSteered("video", 21), set("spare", 15));
  await world.run("steer add cdn.example.org policy=img");
  await world.run(addZone("shop"), set("a", 30, shop), set("b", 31, shop), set("c", 32, shop));
  for (const label of ["gone", "anew", "spare"])
    await world.run(addZone(label), set("a", 40, `${label}.example.org`));
  await world.run(`endpoint set web/a v4=${ip(3)}`, "export out");
  await world.run(set("changed", 13), remove("deleted"), set("old", 14), remove("file"));
  await world.run(`endpoint set img/a v4=${ip(22)}`, ...removeSteered("video"));
  await world.run(set("a", 33, shop), remove("b", shop), "endpoint remove web/a");
  await world.run("zone remove gone.example.org", "zone remove anew.example.org");
  await world.step([addZone("anew"), set("b", 41, "anew.example.org")], {
    ...{ changed: "13", deleted: "", same: "12", old: "14", file: "" },
    ...{ www: "2", img: "22", video: "", "a.shop": "33", "b.shop": "", "c.shop": "32" },
    ...{ "a.gone": "", "a.anew": "", "b.anew": "41" },
  });
  return world;
}

suite("exports in a cluster", { concurrency: 4 }, () => {
  test("changes after an export outlast its apply, a restart and rollbacks", async (t) => {
    const { run, step, restart } = await changeAroundExport(t);
    await restart();
    assert.doesNotMatch(await run(`${apply("out")} --dry-run`), /overrid/i);
    await step([apply("out")]);
    await step([rollback(1)]);
    await step([rollback(2)]);
    await step(["export again", apply("again")]);
    await step([rollback(1)]);
  });

  test("they outlast a rollout that is withdrawn, and one that is promoted", async (t) => {
    const { step } = await changeAroundExport(t);
    const staged = `${apply("out")} --staged --stages 50`;
    await step([staged, "rollout abort"]);
    await step([staged, remove("same"), "rollout promote --to 100"], { same: "" });
    await step([rollback(1)]);
  });

  test("edits of an export count", async (t) => {
    const { run, serve, editZone, editConfig } = await changeAroundExport(t);
    editZone("out/zone", { same: 50, hand: 51, spare: 0, changed: 52, deleted: 53 });
    editZone(`out/${SHOP}`, { a: 54, c: 0 });
    editConfig("out", {
      "pools web endpoints b v4": ip(4),
      "pools img endpoints a v4": ip(55),
      "zones example.org steer cdn": null,
      "zones spare.example.org": null,
    });
    await run(apply("out"));
    await t.test("before the apply", () => serve({ same: "50", hand: "51", www: "4" }));
    await t.test("if they remove a record", () => serve({ spare: "", "c.shop": "" }));
    await t.test("if they remove a name or a zone", () => serve({ cdn: "", "a.spare": "" }));
    await t.test("if the API has changed that endpoint since", () => serve({ img: "55" }));
    await t.test("if the API has changed that record since", () =>
      serve({ changed: "52", deleted: "53", "a.shop": "54" }),
    );
    await t.test("after the apply", async () => {
      editZone("out/zone", { changed: 60, deleted: 61, old: 62, file: 63, same: 0 });
      editZone(`out/${SHOP}`, { a: 64, b: 65 });
      editConfig("out", { "pools img endpoints a v4": ip(66), "pools web endpoints a v4": ip(67) });
      assert.doesNotMatch(await run(apply("out")), /cannot be merged/);
      await serve({ changed: "60", deleted: "61", old: "62", file: "63", same: "" });
      await serve({ "a.shop": "64", "b.shop": "65", img: "66", www: "67" });
    });
  });

  test("edits of a second export bring back what the API has ended", async (t) => {
    const { run, serve, site, editZone, editConfig } = await changeAroundExport(t);
    await run(apply("out"), "export again");
    editZone("again/zone", { deleted: 11, changed: 10 });
    editZone(`again/${SHOP}`, { b: 31 });
    site.write(
      "again/gone",
      readFileSync(site.path(`out/${SHOP.replace("shop", "gone")}`), "utf8"),
    );
    editConfig("again", {
      "pools web endpoints a": endpoint(3),
      "pools video": { endpoints: { a: endpoint(21) } },
      "policies video": { map: "world", pool: "video", answers: 2 },
      "zones example.org steer video": "video",
      "zones gone.example.org": { file: "gone" },
    });
    await run(apply("again"));
    await t.test("records", () => serve({ deleted: "11", changed: "10", "b.shop": "31" }));
    await t.test("resources", () => serve({ www: "3", video: "21" }));
    await t.test("a zone", () => serve({ "a.gone": "40" }));
  });

  test("a deleted pool stays deleted between exports with other endpoints", async (t) => {
    const { run, step, verb } = await createWorld(t);
    await run(...addSteered("img", 20), "export first", apply("first"));
    await run(`endpoint add img/b pop=fra v4=${ip(21)}`, "export second", apply("second"));
    await step(removeSteered("img"), { img: "" });
    for (const revision of [2, 3, 1, 3]) {
      await step([rollback(revision)]);
      assert.equal((await verb("two", "pool", "show", "img")).code, 1);
    }
  });

  test("the review names a chain of ALIAS records whose last target ends", async (t) => {
    const { run, step, editZone } = await createWorld(t);
    await run(addZone("shop"), "record set example.org near ALIAS old.example.org.");
    await run("record set shop.example.org mid ALIAS near.example.org.");
    await step(["record set example.org far ALIAS mid.shop.example.org."], { far: "9" });
    await run("export out");
    editZone("out/zone", { old: 0 });
    for (const line of [remove("old"), apply("out")]) {
      const text = await run(`${line} --dry-run`);
      for (const name of ["near", "mid.shop", "far"])
        assert.match(text, new RegExp(`${name}\\.example\\.org\\.?: all clients get no address`));
    }
    await step([apply("out")], { near: "", "mid.shop": "", far: "" });
  });
});

// Alone: beside the other clusters, their compile threads get too little time for so many changes.
test("deletions in a zone with 16,000 exported RRsets", async (t) => {
  const { step, cluster } = await createWorld(t);
  const socket = join(stateFolder(cluster, "one"), "control.sock");
  const url = "http://localhost/api/v1/zones/example.org/records";
  for (let from = 0; from < 16_000; from += 1000) {
    const changes = Array.from({ length: 1000 }, (_, i) => {
      return { name: `host${from + i}.example.org`, type: "A", ttl: 60, data: [ip(7)] };
    });
    const { status, text } = await httpRequest(url, "POST", socket, { changes });
    assert.equal(status, 200, text);
  }
  await step([set("host0", 8)], { host0: "8", host15999: "7" });
  await step(["export out", remove("host1"), apply("out")], { host1: "" });
  await step([remove("host2"), rollback(1)], { host2: "" });
  await step([remove("host3"), set("host4", 8), rollback(2)], { host3: "", host4: "8" });
});

test("an export that the history cannot vouch for gets a warning", async (t) => {
  const { run, step, cluster, apply: applyFiles } = await changeAroundExport(t);
  const review = (folder: string) => run(`${apply(folder)} --dry-run`);
  const [ofConfig, ofZone] = [
    /this export cannot be merged/,
    /ZONE_EXPORT_STALE.* of example.org. cannot be/,
  ];
  assert.doesNotMatch(await review("out"), /cannot be merged/);
  await applyFiles("one", 2, `old A ${ip(9)}`, `file A ${ip(9)}`, `more A ${ip(9)}`);
  await step([], { more: "9" });
  assert.match(await review("out"), ofZone, "other files came between");
  await run("export second", remove("same"));
  const socket = join(stateFolder(cluster, "two"), "control.sock");
  for (let i = 0; i < 500; i += 1) {
    const changes = [{ name: `n${i}.example.org`, type: "A", ttl: 60, data: [ip(7)] }];
    const url = "http://localhost/api/v1/zones/example.org/records";
    assert.equal((await httpRequest(url, "POST", socket, { changes })).status, 200);
  }
  const text = await review("second");
  for (const warning of [ofConfig, ofZone]) assert.match(text, warning, "the history has a gap");
  assert.doesNotMatch(await run("export third", apply("third")), /cannot be merged/);
  await step([remove("n1")], { n1: "", n2: "7", same: "" });
  assert.match(await review("second"), ofConfig, "another export came between");
});
