// SPDX-License-Identifier: Apache-2.0
/** What `check` and `reload` say about the merge on a single server. */
import assert from "node:assert/strict";
import { cpSync } from "node:fs";
import { test } from "node:test";
import { createSite, startTestDaemon, zoneText } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { runVerb } from "../support/verbs.ts";

const sections = (endpoints = {}) => ({
  node: { watch: false, requireForce: true },
  pops: { fra: { latitude: 50, longitude: 8 } },
  pools: { web: { endpoints: { a: { pop: "fra", v4: "192.0.2.1" }, ...endpoints } } },
  maps: { world: { default: "EU" } },
  policies: { near: { pool: "web" } },
  zones: { "example.org": { file: "zone", steer: { www: "near" } } },
});

test("conflicts and changes that return are named", async (t) => {
  const site = createSite(t, sections());
  const first = zoneText(1, "a A 192.0.2.1", "link CNAME www");
  site.write("zone", first);
  const server = await startTestDaemon(site);
  const run = async (words: string): Promise<string> => {
    const { out, err } = await runVerb(site, ...words.split(" "));
    return out + err;
  };
  const edit = (endpoints, zone: string): Promise<string> => {
    site.configure(sections(endpoints));
    site.write("zone", zone);
    return run("reload");
  };

  await t.test("a refusal names the CNAME that would lose its target", async () => {
    assert.match(
      await run("steer remove www.example.org --dry-run"),
      /link\.example\.org\..*CNAME target www/,
    );
  });

  await t.test("deleting what was copied from the API gives the earlier files", async () => {
    await run("record add example.org n A 192.0.2.2");
    await run("endpoint add web/b pop=fra v4=192.0.2.2");
    await edit({ b: { pop: "fra", v4: "192.0.2.2" } }, `${first}n A 192.0.2.2\n`);
    // An export waits until the merge is stored.
    await run(`export ${site.path("out")}`);

    const reply = await edit({}, first);
    assert.match(reply, /n\.example\.org\. A: the change made by API stays/);
    assert.match(reply, /endpoint web\/b: the change made by API stays/);
    assert.deepEqual(await ask(server.v4, "n.example.org."), ["192.0.2.2"]);
  });

  await t.test("check and reload name conflicts of records and of steering", async () => {
    await run("record set example.org a A 192.0.2.3");
    await run("endpoint set web/a v4=192.0.2.3");
    site.configure(sections({ a: { pop: "fra", v4: "192.0.2.4" } }));
    site.write("zone", first.replace("a A 192.0.2.1", "a A 192.0.2.4"));
    for (const verb of ["check", "reload"]) {
      const reply = await run(verb);
      assert.match(reply, /made at run time: a\.example\.org\. A/, verb);
      assert.match(reply, /endpoint web\/a, set by API .* gets v4 from the files/, verb);
    }
  });

  await t.test("a flush may drop the export line", async () => {
    await run(`export ${site.path("out")} --force`);
    cpSync(site.path("out/zone"), site.path("zone"));
    await run("reload");
    await run("record add example.org f A 192.0.2.5");
    await run("zone flush example.org");
    assert.doesNotMatch((await run("reload")) + (await run("zones")), /export line/);
  });
});
