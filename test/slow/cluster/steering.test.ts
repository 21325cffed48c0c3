// SPDX-License-Identifier: Apache-2.0
/** Steering by API in a cluster: on every server, beside `apply`, a rollout and a rollback. */
import assert from "node:assert/strict";
import { appendFileSync, mkdtempSync, readFileSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as sleep } from "node:timers/promises";
import { parseDocument, stringify } from "yaml";
import { parseStampNumbers, SHARED_LOADED } from "../../../src/state/revision/revision.ts";
import { makeSubscriber, stateFolder } from "../../support/cluster/follow.ts";
import { createCluster, isWhole } from "../../support/cluster.ts";
import { createSite, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { longTest, skipUnlessLong } from "../../support/long.ts";
import { runVerb } from "../../support/verbs.ts";

const NAMES = ["ns1", "ns2", "ns3"];

const files = (v4: string, hasSpare = true) => ({
  pops: { fra: { latitude: 50, longitude: 8 } },
  maps: { world: { default: "EU" } },
  pools: {
    edge: { endpoints: { fra1: { pop: "fra", v4 } } },
    ...(hasSpare && { spare: { endpoints: { one: { pop: "fra", v4: "192.0.2.50" } } } }),
  },
  policies: { web: { pool: "edge" } },
  zones: { "example.org": { file: "zone", steer: { www: "web" } } },
});

test("steering can be changed by API in a cluster", async (t) => {
  const site = createSite(t, files("192.0.2.1"));
  site.write("zone", zoneText(1));
  const folder = mkdtempSync(join(tmpdir(), "azimuth-steering-"));
  const cluster = await createCluster({ folder, names: NAMES, profile: "wan" });
  t.after(() => cluster.endAll());
  const verb = async (name: string, words: string) => {
    const { code, out, err } = await runVerb(site, ...words.split(" "), "-c", cluster.config(name));
    return { code, text: out + err };
  };
  const succeed = async (name: string, words: string): Promise<string> => {
    const { code, text } = await verb(name, words);
    assert.equal(code, 0, `${words}: ${text}`);
    return text;
  };
  /** Of all servers, for clients that a rollout divides. */
  const answers = async (label = "www"): Promise<string> => {
    const asked = NAMES.flatMap((name) =>
      Array.from({ length: 12 }, (_, i) => {
        const server = { host: "127.0.0.1", port: cluster.port(name) };
        return ask(server, `${label}.example.org.`, "A", `81.${i}.7.0/24`);
      }),
    );
    return [...new Set((await Promise.all(asked)).map(String))].sort().join();
  };
  for (const name of NAMES) cluster.start(name);
  await cluster.until("ns1", isWhole);
  await succeed("ns1", "apply azimuth.yaml --yes");
  // The first change starts a thread, which a busy machine may not do in time.
  const takesChanges = async (name: string) => (await verb(name, "pool reset edge")).code === 0;
  await Promise.all(NAMES.map((name) => until(`${name} takes changes`, () => takesChanges(name))));

  await t.test("all servers serve a change when the command ends", async () => {
    await succeed("ns2", "endpoint set edge/fra1 v4=192.0.2.2");
    assert.equal(await answers(), "192.0.2.2");
  });

  await t.test("one of two conflicting changes is refused", async () => {
    const both = await Promise.all([
      verb("ns1", "pool remove spare"),
      verb("ns3", "policy add video pool=spare"),
    ]);
    assert.deepEqual(both.map(({ code }) => code).sort(), [0, 1], JSON.stringify(both));
    if (both[0].code !== 0) return;
    await succeed("ns2", "pool reset spare");
    await succeed("ns2", "policy add video pool=spare");
  });

  await t.test("a change during a rollout reaches all clients, and outlasts it", async () => {
    await succeed("ns3", "steer add video.example.org policy=video");
    site.configure(files("192.0.2.3"));
    site.write("zone", zoneText(2, "mail A 192.0.2.25"));
    await succeed("ns1", "apply azimuth.yaml --yes --staged --stages 50");
    await until("both are served", async () => (await answers()) === "192.0.2.2,192.0.2.3");
    await succeed("ns1", "record set example.org mail A 192.0.2.26");
    await succeed("ns2", "endpoint set edge/fra1 weight=5");
    assert.equal(await answers(), "192.0.2.2,192.0.2.3");
    await succeed("ns2", "endpoint set edge/fra1 v4=192.0.2.4");
    assert.equal(await answers(), "192.0.2.4");
    await succeed("ns1", "rollout promote --to 100");
    await until("the rollout is over", async () => (await verb("ns1", "fleet")).code === 0);
    assert.deepEqual([await answers(), await answers("mail")], ["192.0.2.4", "192.0.2.26"]);
  });

  await t.test(
    "apply lists the changes that it overrides, and a pool that is still needed is kept",
    async () => {
      site.configure(files("192.0.2.5", false));
      const refused = await verb("ns1", "apply azimuth.yaml --yes");
      assert.equal(refused.code, 1, refused.text);
      assert.match(refused.text, /pool spare stays as it was/);
      assert.match(
        await succeed("ns1", "apply azimuth.yaml --yes --force"),
        /endpoint edge\/fra1, set/,
      );
      assert.deepEqual([await answers(), await answers("video")], ["192.0.2.5", "192.0.2.50"]);
    },
  );

  await t.test("applying an export clears the API changes", async () => {
    await succeed("ns2", "export out");
    await succeed("ns2", "apply out/azimuth.yaml --yes");
    assert.deepEqual([await answers(), await answers("video")], ["192.0.2.5", "192.0.2.50"]);
    assert.equal(await succeed("ns3", "resource changes"), "There are no such resources.\n");
  });

  await t.test("a rollback past an export brings back what later files have removed", async () => {
    const before = Number.parseInt(await succeed("ns1", "revision"), 10);
    site.write("new.zone", "$TTL 60\nwww A 192.0.2.80\n");
    await succeed("ns1", "zone add shop.example.org --file new.zone --nameservers ns.invalid");
    await succeed("ns1", "record set example.org app A 192.0.2.81");
    await succeed("ns1", "pool add img endpoints.one.pop=fra endpoints.one.v4=192.0.2.82");
    await succeed("ns1", "policy add img pool=img");
    await succeed("ns1", "steer add img.example.org policy=img");
    const served = async () => String(await Promise.all(["www.shop", "app", "img"].map(answers)));
    const all = "192.0.2.80,192.0.2.81,192.0.2.82";
    await succeed("ns2", "export second");
    await succeed("ns2", "apply second/azimuth.yaml --yes");
    assert.equal(await served(), all);

    const text = (name: string) => readFileSync(site.path(`second/${name}`), "utf8");
    const config = parseDocument(text("azimuth.yaml"));
    for (const path of ["pools img", "policies img", "zones example.org steer img"])
      assert.ok(config.deleteIn(path.split(" ")), path);
    assert.ok(config.deleteIn(["zones", "shop.example.org"]));
    site.write("second/azimuth.yaml", `${text("azimuth.yaml").split("\n")[0]}\n${config}`);
    site.write("second/zone", text("zone").replace(/^app\b.*\n/m, ""));
    await succeed("ns2", "apply second/azimuth.yaml --yes --force");
    assert.doesNotMatch(await served(), /192/);
    // Time for the rows to follow the files: without it the rollback has less to do.
    await sleep(3000);

    await succeed("ns3", `rollback ${before} --yes`);
    assert.equal(await served(), all);
  });

  await t.test(
    "a resource deleted by API does not return after rolling back and forward",
    { skip: skipUnlessLong },
    async () => {
      const revision = async () => Number.parseInt(await succeed("ns1", "revision"), 10);
      const served = async () => String(await Promise.all(["www.shop", "app", "img"].map(answers)));
      const before = await revision();
      await succeed("ns2", "export third");
      await succeed("ns2", "apply third/azimuth.yaml --yes");
      const exported = await revision();
      await succeed("ns1", "zone remove shop.example.org");
      await succeed("ns1", "record remove example.org app A");
      await succeed("ns1", "steer remove img.example.org");
      for (const target of [before, exported]) {
        await succeed("ns3", `rollback ${target} --yes`);
        assert.doesNotMatch(await served(), /192/);
        // A change by API is made after the rows have followed the files.
        await succeed("ns1", `endpoint set edge/fra1 weight=${target}`);
        await succeed("ns1", `record set example.org mail A 192.0.2.${target}`);
      }
    },
  );

  await t.test(
    "a zone deleted after a rollback does not return with its export",
    { skip: skipUnlessLong },
    async () => {
      const before = Number.parseInt(await succeed("ns1", "revision"), 10);
      await succeed("ns1", "zone add late.example.org --file new.zone --nameservers ns.invalid");
      await succeed("ns2", "export fourth");
      await succeed("ns2", "apply fourth/azimuth.yaml --yes");
      await succeed("ns1", "record set late.example.org www A 192.0.2.83");
      await succeed("ns3", `rollback ${before} --yes`);
      await succeed("ns1", "zone remove late.example.org");
      const base = Number.parseInt(await succeed("ns1", "revision"), 10);
      await succeed("ns2", `apply fourth/azimuth.yaml --yes --base ${base}`);
      assert.equal(await answers("www.late"), "");
    },
  );
});

longTest(
  "a rollback past an export is previewed, reaches a follower, and can go to revision 0",
  async (t) => {
    const site = createSite(t, files("192.0.2.1"));
    site.write("zone", zoneText(1));
    const cluster = await createCluster({ folder: site.path("servers"), names: ["ns1"] }, ["f1"]);
    site.atEnd(cluster.endAll);
    makeSubscriber(cluster, "f1", { follow: ["ns1"] });
    const run = async (words: string): Promise<string> => {
      const ended = await runVerb(site, ...words.split(" "), "-c", cluster.config("ns1"));
      assert.equal(ended.code, 0, `${words}: ${ended.out}${ended.err}`);
      return ended.err;
    };
    const shop = (name: string) =>
      ask({ host: "127.0.0.1", port: cluster.port(name) }, "www.shop.example.");
    const isStamped = (name: string): boolean =>
      "restores" in
      parseStampNumbers(readFileSync(join(stateFolder(cluster, name), SHARED_LOADED), "utf8"));
    /** The files then have another endpoint for IPv6, and lack the zone. */
    const exportAndEdit = async (folder: string): Promise<void> => {
      await run(`export ${folder}`);
      await run(`apply ${folder}/azimuth.yaml --yes`);
      const text = readFileSync(site.path(`${folder}/azimuth.yaml`), "utf8");
      const config = parseDocument(text);
      config.deleteIn(["zones", "shop.example"]);
      config.deleteIn(["pools", "edge", "endpoints", "six"]);
      config.setIn(["pools", "edge", "endpoints", "other"], { pop: "fra", v6: "2001:db8::7" });
      site.write(`${folder}/azimuth.yaml`, `${text.split("\n")[0]}\n${config}`);
      await run(`apply ${folder}/azimuth.yaml --yes`);
      // A change by API is made after the rows have followed the files.
      await run("endpoint set edge/fra1 weight=5");
    };
    appendFileSync(cluster.config("ns1"), stringify(files("192.0.2.9")));
    writeFileSync(join(cluster.folder("ns1"), "zone"), zoneText(1));
    for (const name of ["ns1", "f1"]) cluster.start(name);
    await cluster.until("ns1", isWhole);
    await run("apply azimuth.yaml --yes");
    await until(
      "the follower serves",
      async () => (await cluster.ask("ns1", { kind: "fleet" })).subscribers?.length,
    );
    site.write("new.zone", "$TTL 60\nwww A 192.0.2.80\n");
    await until("it takes changes", () => run("pool reset edge").then(() => true));
    await run("zone add shop.example --file new.zone --nameservers ns.invalid");
    await run("endpoint add edge/six pop=fra v6=2001:db8::6");

    for (const revision of [1, 0]) {
      await exportAndEdit(`export${revision}`);
      const warnings = await run(`rollback ${revision} --yes --reason oops`);
      if (revision > 0) assert.doesNotMatch(warnings, /IPv6/);
      assert.deepEqual([await shop("ns1"), await shop("f1")], [["192.0.2.80"], ["192.0.2.80"]]);
      // Otherwise the follower waits for the leader's rows, which it may or may not have by now.
      assert.ok(isStamped("f1"));
    }
  },
);
