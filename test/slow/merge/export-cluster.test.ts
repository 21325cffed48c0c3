// SPDX-License-Identifier: Apache-2.0
/** Exports in a cluster with a follower: later changes by API stay, and edits of the exported files count. */

import assert from "node:assert/strict";
import { randomBytes } from "node:crypto";
import { readFileSync } from "node:fs";
import { join } from "node:path";
import { suite, test } from "node:test";
import {
  addSteered,
  addZone,
  apply,
  changeAroundExport,
  createWorld,
  endpoint,
  ip,
  remove,
  removeSteered,
  rollback,
  SHOP,
  set,
} from "../../support/cluster/export-cluster.ts";
import { stateFolder } from "../../support/cluster/follow.ts";
import { httpRequest, untilPasses, zoneText } from "../../support/daemon.ts";
import { isLong, longTest } from "../../support/long.ts";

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

  longTest(
    "a change that was copied by hand survives the rollback, and the review reports that",
    async (t) => {
      const { run, step, editConfig } = await createWorld(t);
      await step(["endpoint remove web/b", `endpoint set web/a v4=${ip(3)}`], { www: "3" });
      editConfig(".", { "pools web endpoints a v4": ip(3) });
      await step([apply(".")]);
      assert.match(
        await run(`${rollback(1)} --dry-run`),
        /endpoint web\/a: the change made by API stays in force, because these files are older/,
      );
      await step([rollback(1)]);
      await step(["endpoint reset web/a"], { www: "1" });
    },
  );

  longTest(
    "rolling forward to zones that were copied by hand repeats removals of both sides",
    async (t) => {
      const { site, step, editConfig } = await createWorld(t, { isAlone: true });
      site.write("copy", zoneText(9, `a 60 A ${ip(5)}`));
      for (const label of ["x", "y"]) {
        await step([addZone(label), set("a", 5, `${label}.example.org`)], { [`a.${label}`]: "5" });
        editConfig(".", { [`zones ${label}.example.org`]: { file: "copy" } });
      }
      await step([apply(".")]);
      editConfig(".", { "zones x.example.org": null });
      await step([apply(".")], { "a.x": "" });
      await step([rollback(1)], { "a.x": "5" });
      await step(["zone remove y.example.org"], { "a.y": "" });
      await step([rollback(3)], { "a.x": "" });
      await step([rollback(1)], { "a.x": "5" });
    },
  );

  longTest("changes after an export survive a withdrawn rollout and a promoted one", async (t) => {
    const { step } = await changeAroundExport(t);
    const staged = `${apply("out")} --staged --stages 50`;
    await step([staged, "rollout abort"]);
    await step([staged, remove("same"), "rollout promote --to 100"], { same: "" });
    await step([rollback(1)]);
  });

  test("edits of exported files take effect", async (t) => {
    const { run, serve, editZone, editConfig } = await changeAroundExport(t, { isAlone: !isLong });
    editZone("out/zone", { same: 50, hand: 51, spare: 0, changed: 52, deleted: 53 });
    editZone(`out/${SHOP}`, { a: 54, c: 0 });
    editConfig("out", {
      "pools web endpoints b v4": ip(4),
      "pools img endpoints a v4": ip(55),
      "zones example.org steer cdn": null,
      "zones spare.example.org": null,
    });
    const said = await run(apply("out"));
    assert.match(said, /warning: spare\.example\.org\.: the zone is no longer served/);
    assert.match(said, /cdn\.example\.org\.?: all clients get no/);
    assert.match(said, /c\.shop\.example\.org\.: no records are left/);
    await t.test("edits made before the apply are served", () =>
      serve({ same: "50", hand: "51", www: "4" }),
    );
    await t.test("an edit that removes a record takes effect", () =>
      serve({ spare: "", "c.shop": "" }),
    );
    await t.test("an edit that removes a name or a zone takes effect", () =>
      serve({ cdn: "", "a.spare": "" }),
    );
    await t.test("an edit takes effect if the API has changed that endpoint since", () =>
      serve({ img: "55" }),
    );
    await t.test("an edit takes effect if the API has changed that record since", () =>
      serve({ changed: "52", deleted: "53", "a.shop": "54" }),
    );
    await t.test("edits made after the apply are served", async () => {
      editZone("out/zone", { changed: 60, deleted: 61, old: 62, file: 63, same: 0 });
      editZone(`out/${SHOP}`, { a: 64, b: 65 });
      editConfig("out", { "pools img endpoints a v4": ip(66), "pools web endpoints a v4": ip(67) });
      assert.doesNotMatch(await run(apply("out")), /cannot be merged/);
      await serve({ changed: "60", deleted: "61", old: "62", file: "63", same: "" });
      await serve({ "a.shop": "64", "b.shop": "65", img: "66", www: "67" });
    });
  });

  longTest("rolling forward removes again what a rollback has restored", async (t) => {
    const { run, step, restart, editZone, editConfig } = await createWorld(t);
    await run(set("app", 10), ...addSteered("img", 20), `endpoint set web/a v4=${ip(3)}`);
    for (const label of ["shop", "gone"])
      await run(addZone(label), set("a", 30, `${label}.example.org`));
    await run("export out");
    editZone("out/zone", { app: 0 });
    editZone(`out/${SHOP}`, { a: 0, hand: 32 });
    editConfig("out", {
      "pools web endpoints a v4": ip(4),
      "zones example.org steer img": null,
      "zones gone.example.org": null,
    });
    const edited = { app: "", "a.shop": "", "a.gone": "", img: "", www: "4" };
    const first = { app: "10", "a.shop": "30", "a.gone": "30", img: "20", www: "3" };
    await step([apply("out")], edited);
    assert.match(await run(`${rollback(1)} --dry-run`), /hand\.shop.*no records are left/);
    await step([rollback(1)], first);
    await restart();
    const review = await run(`${rollback(2)} --dry-run`);
    for (const name of ["app", "a.shop", "gone", "img"])
      assert.match(review, RegExp(`warning: .*${name}\\.example\\.org`));
    assert.doesNotMatch(review, /overrid/);
    await step([set("later", 11), rollback(2)], { ...edited, later: "11" });
    await step([rollback(1)], first);
    // A new zone of that name has nothing to do with the one that was removed.
    await step([apply("out")], edited);
    await step([addZone("gone"), set("b", 31, "gone.example.org")], { "b.gone": "31" });
    await step([rollback(1), rollback(2)]);
  });

  longTest("changes between an export and its edit survive rolling back and forward", async (t) => {
    const { run, step, site, editZone, editConfig } = await createWorld(t);
    await run(set("ttl", 10), set("both", 10), set("old", 10), ...addSteered("img", 20));
    await run("export twin", `endpoint add web/c pop=ams v4=${ip(5)}`, "export out");
    await run(set("ttl", 11), set("both", 11), remove("old"));
    const text = readFileSync(site.path("out/zone"), "utf8");
    site.write("out/zone", text.replaceAll(/^((?:ttl|old)\S+) 60/gm, "$1 55"));
    editZone("out/zone", { both: 12 });
    editConfig("out", { "pools web endpoints c": null });
    await step([apply("out")], { ttl: "11", both: "12", old: "" });
    await step([rollback(1)], { both: "10" });
    assert.match(await run(`${apply("twin")} --dry-run`), /this export cannot be merged/);
    await step([rollback(2), "endpoint set img/a weight=2", rollback(1)]);
    editZone("out/zone", { more: 13 });
    assert.doesNotMatch(await run(`${apply("out")} --staged --stages 50`), /cannot be merged/);
    await step(["endpoint set web/c weight=3", "rollout promote --to 100"], { both: "12" });
    assert.match(await run("endpoint show web/c"), /weight\W+3/);
  });

  longTest("changes during the rollout of an edited export win", async (t) => {
    const { run, step, editZone, editConfig } = await createWorld(t);
    await run(set("kept", 10), set("gone", 10), `endpoint set web/a v4=${ip(3)}`, "export out");
    editZone("out/zone", { kept: 0, gone: 12, old: 0 });
    editConfig("out", { "pools web endpoints a v4": ip(4) });
    const review = await run(`${apply("out")} --staged --stages 50`);
    assert.match(review, /old\.example\.org.*no records are left/);
    await run(set("kept", 11), remove("gone"), `endpoint set web/a v4=${ip(5)}`);
    assert.doesNotMatch(await run("rollout promote --to 100"), /override/);
    await step([], { kept: "11", gone: "", old: "" });
    await step([rollback(1), "endpoint set web/b weight=2", rollback(2)], { www: "5" });
  });

  longTest(
    "a pool is deleted during its rollout, and added again after the next export",
    async (t) => {
      const { run, step } = await createWorld(t);
      await run(...addSteered("img", 20), "export out", `${apply("out")} --staged --stages 50`);
      await run(...removeSteered("img"), "rollout promote --to 100", rollback(1), "export again");
      await step([...addSteered("img", 21), apply("again")], { img: "21" });
    },
  );

  longTest("an export that is larger than any change is rolled back", async (t) => {
    const { run, step, cluster, editConfig } = await createWorld(t);
    const shop = "shop.example.org";
    await run(addZone("shop"), set("a", 30, shop), set("small", 10));
    const socket = join(stateFolder(cluster, "one"), "control.sock");
    const noise = () =>
      randomBytes(37_500)
        .toString("base64")
        .replace(/.{250}/g, '"$&" ')
        .trim();
    for (let from = 0; from < 240; from += 20) {
      const changes = Array.from({ length: 20 }, (_, i) => {
        return { name: `n${from + i}.${shop}`, type: "TXT", ttl: 60, data: [noise()] };
      });
      const url = `http://localhost/api/v1/zones/${shop}/records`;
      assert.equal((await httpRequest(url, "POST", socket, { changes })).status, 200);
    }
    await run("export out");
    editConfig("out", { [`zones ${shop} strict`]: true });
    assert.doesNotMatch(await run(apply("out")), /warning: /);
    const change = (line: string) => untilPasses("the merge is stored", () => run(line));
    await change(set("b", 31, shop));
    await step([rollback(1)], { "a.shop": "30", "b.shop": "31", small: "10" });
    await change(remove("a", shop));
    await step([rollback(2)], { "a.shop": "" });
  });

  longTest("files that have lost their export line do not discard a later setting", async (t) => {
    const { run, site } = await createWorld(t);
    const allow = (last: number) => `zone set shop.example.org --allow-transfer ${ip(last)}`;
    await run(addZone("shop"), allow(1), "export out", apply("out"), allow(2), "export bare");
    const text = readFileSync(site.path("bare/azimuth.yaml"), "utf8");
    site.write("bare/azimuth.yaml", text.replace(/^# azimuth export.*\n/m, ""));
    for (const [last, ...lines] of [[2], [3, rollback(2), allow(3)]]) {
      await run(apply("bare"), ...lines, rollback(1), rollback(2));
      assert.ok((await run("zone settings shop.example.org")).includes(ip(last)), `${last}`);
    }
  });

  longTest(
    "a change during a withdrawn rollout is reported when the same files are applied again",
    async (t) => {
      const { run, editConfig } = await createWorld(t);
      await run("export out");
      editConfig("out", { "pools web endpoints a v4": ip(7) });
      await run(`${apply("out")} --staged --stages 50`, `endpoint set web/a v4=${ip(3)}`);
      const review = await run("rollout abort", `${apply("out")} --dry-run`);
      assert.match(review, /endpoint web\/a, set by API/);
    },
  );

  longTest("edits of a second export restore items that the API has removed", async (t) => {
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
    await t.test("records are restored", () =>
      serve({ deleted: "11", changed: "10", "b.shop": "31" }),
    );
    await t.test("resources are restored", () => serve({ www: "3", video: "21" }));
    await t.test("a zone is restored", () => serve({ "a.gone": "40" }));
  });

  longTest("a deleted pool stays deleted between exports with other endpoints", async (t) => {
    const { run, step, verb } = await createWorld(t);
    await run(...addSteered("img", 20), "export first", apply("first"));
    await run(`endpoint add img/b pop=fra v4=${ip(21)}`, "export second", apply("second"));
    await step(removeSteered("img"), { img: "" });
    for (const revision of [2, 3, 1, 3]) {
      await step([rollback(revision)]);
      assert.equal((await verb("two", "pool", "show", "img")).code, 1);
    }
  });

  longTest(
    "the review reports a chain of ALIAS records whose last target is removed",
    async (t) => {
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
    },
  );
});
