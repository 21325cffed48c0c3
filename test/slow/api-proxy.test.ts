// SPDX-License-Identifier: Apache-2.0
/** The live page in a folder of nginx, as the manual sets it up, in a real browser. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openBrowser, skipBrowser } from "../support/browser.ts";
import { countryMmdb, createSite, startTestDaemon, zoneText } from "../support/daemon.ts";
import { skipWithout, startNginx } from "../support/load-sources.ts";
import { blockOf } from "../support/page.ts";

const skip = skipBrowser || skipWithout("nginx");

const world = {
  pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } },
  pools: {
    web: {
      endpoints: { fra1: { pop: "fra", v4: "192.0.2.1" }, iad1: { pop: "iad", v4: "192.0.2.2" } },
    },
  },
  maps: { world: { country: "country.mmdb", default: "EU" } },
  policies: { nearest: { pool: "web" } },
  zones: { "example.org": { file: "org", steer: { www: "nearest" } } },
};

test("behind a proxy a person drains a POP, and sees that as the reason", { skip }, async (t) => {
  const site = createSite(t, world);
  site.write("org", zoneText(1));
  site.write("country.mmdb", countryMmdb({ "85.0.0.0/8": "DE" }));
  const { api, daemon } = await startTestDaemon(site);
  const own = daemon.api.find((one) => one.startsWith("http://"))!;
  const location = blockOf("docs/api-access.md", "nginx").replace("http://127.0.0.1:8443", own);
  const publicUrl = `http://127.0.0.1:${(await startNginx(t, location)).port}/dns/`;
  site.configure({ ...world, node: { apiAccess: { publicUrl } } });
  assert.equal((await api("/api/v1/reload", "POST")).status, 200);

  const browser = await openBrowser(site);
  await browser.open(publicUrl);
  await browser.sees(/fra\s+1 of 1 up/, "#pop-table");
  await browser.click('[data-change="pop:fra"]');
  await browser.sees(/fra → iad/, "#preview");
  await browser.click("#confirm");
  await browser.sees(/fra\s+0 of 1 up, 1 draining/, "#pop-table");
  await browser.open(`${publicUrl}?name=www.example.org&client=85.214.0.1`);
  await browser.sees(/fra[^\n]*1 of 1 draining[\s\S]*iad[^\n]*1 of 1 up\s+serves/, "#answer");
  await browser.open(`${publicUrl}api`);
  await browser.sees(/GET \/api\/v1\/status/, "#operations");
});
