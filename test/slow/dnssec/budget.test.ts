// SPDX-License-Identifier: Apache-2.0
/** A running server refuses steering that needs too many signatures, wherever its parts come from. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createSite, runAzimuth, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { askUdp } from "../../support/daemon-client.ts";
import { freePort } from "../../support/ports.ts";

function sections(address: string, answers: number, variantsMax = 100) {
  const endpoints = Array.from({ length: 10 }, (_, i) => [
    `e${i}`,
    { pop: "fra", v4: `10.0.0.${i}` },
  ]);
  return {
    node: { listen: [address, "[::1]:0"], watch: false, signing: { variantsMax } },
    pops: { fra: { latitude: 50, longitude: 8 } },
    maps: { world: { default: "EU" } },
    pools: { web: { endpoints: Object.fromEntries(endpoints) } },
    policies: { web: { pool: "web", answers } },
    zones: { "example.org": { file: "zone", dnssec: "on", steer: { www: "web" } } },
  };
}

test("the API, a reload and check refuse steering when files and API together exceed the budget", async (t) => {
  const address = `127.0.0.1:${await freePort()}`;
  const site = createSite(t, sections(address, 1));
  site.write("zone", zoneText(1));
  const server = await startTestDaemon(site);
  const records = async (name: string): Promise<number> => {
    const query = { name: `${name}.example.org`, type: "A", edns: { dnssecOk: true } };
    return (await askUdp(server.v4, query)).message.answers.length;
  };
  await until("it is signed", async () => (await records("www")) === 2);
  const azimuth = async (...args: string[]) => {
    const run = runAzimuth(site, args);
    return { code: await run.ended, text: run.stdout() };
  };
  const config = ["--config", site.configFile];
  assert.equal((await azimuth("steer", "add", "api.example.org", "policy=web", ...config)).code, 0);

  // One name with two answers needs 57 signatures, so only the second one is too much.
  const changed = await server.api("/api/v1/resources/policies/web", "PATCH", {
    set: { answers: 2 },
  });
  assert.equal(changed.status, 422);
  assert.match(changed.text, /need 114 signatures/);
  site.configure(sections(address, 2));
  const reloaded = await server.api("/api/v1/reload", "POST");
  assert.equal(reloaded.status, 422);
  assert.match(reloaded.text, /DNSSEC_BUDGET/);
  const checked = await azimuth("check", "--json", site.configFile);
  assert.equal(checked.code, 1);
  assert.match(checked.text, /DNSSEC_BUDGET[\s\S]*"steeredSignatures": ?114/);
  assert.deepEqual([await records("www"), await records("api")], [2, 2]);

  site.configure(sections(address, 4, 200));
  assert.equal((await server.api("/api/v1/reload", "POST")).status, 200);
  await until("a bundle answers", async () => (await records("api")) === 5);
  const explained = await azimuth("explain", "api.example.org", ...config);
  assert.match(explained.text, /rendezvous, from one fixed group of endpoints/);
});
