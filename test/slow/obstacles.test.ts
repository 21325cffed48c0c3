// SPDX-License-Identifier: Apache-2.0
/** What a single server reports, and goes on serving, beside a zone that it cannot sign or hold. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createSite, startTestDaemon, until, zoneText } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { runVerb } from "../support/verbs.ts";

const sections = (v4: string, big: object = {}) => ({
  node: { watch: false, limits: { tableMiB: 16 } },
  pops: { fra: { latitude: 50, longitude: 8 } },
  maps: { world: { default: "EU" } },
  pools: { web: { endpoints: { f1: { pop: "fra", v4 } } } },
  policies: { web: { pool: "web" } },
  signing: { own: {}, moved: { imported: true } },
  zones: {
    "s.test": { file: "small", steer: { www: "web" } },
    "big.test": { file: "big", ...big },
  },
});

async function start(t, big?: object) {
  const site = createSite(t, sections("192.0.2.1", big));
  for (const file of ["small", "big"]) site.write(file, zoneText(1));
  const server = await startTestDaemon(site);
  const run = async (words: string, expected = 0): Promise<string> => {
    const { code, out, err } = await runVerb(site, ...words.split(" "));
    assert.equal(code, expected, `${words}: ${out}${err}`);
    return out + err;
  };
  return { site, server, run };
}

test("a zone that does not fit holds up no records, zones or steering", async (t) => {
  const { site, server, run } = await start(t, { dnssec: "own" });
  await run("reload");
  // Few large records: on a busy machine, signing many small ones outlasts the wait of a reload.
  const data = ` ${"x".repeat(250)}`.repeat(200);
  site.write("big", zoneText(2, ...Array.from({ length: 250 }, (_, i) => `h${i} TXT${data}`)));
  const refusal = await run("reload", 1);
  assert.match(refusal, /TABLE_FULL.* big\.test\. with \d+ KiB/);
  assert.doesNotMatch(refusal, /previous one stays/);
  await run("record set s.test new A 192.0.2.7");
  await run("zone add new.test --file small");
  assert.deepEqual(await ask(server.v4, "new.s.test."), ["192.0.2.7"]);
  site.configure(sections("192.0.2.2", { dnssec: "own" }));
  await run("reload", 1);
  await until(
    "it steers anew",
    async () => `${await ask(server.v4, "www.s.test.")}` === "192.0.2.2",
  );
});

test("a reload fails if the keys of a zone cannot be saved", async (t) => {
  const { site, run } = await start(t);
  site.write("state/dnssec", "not a folder");
  site.configure(sections("192.0.2.1", { dnssec: "own" }));
  assert.match(await run("reload", 1), /DNSSEC_KEY_UN/);
  assert.match(await run("zone reload big.test", 1), /DNSSEC_KEY_UN/);
  await run("zone reload s.test");
});

test("the creation of a zone that is not served can be undone", async (t) => {
  const { run } = await start(t);
  await run("zone add new.test --file small --dnssec moved", 1);
  await run("undo --yes");
  assert.doesNotMatch(await run("zones"), /new.test/);
});
