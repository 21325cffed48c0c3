// SPDX-License-Identifier: Apache-2.0
/** The console in a folder of nginx, as the manual sets it up, in a real browser. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { openConsole, sees, skipBrowser } from "../support/browser.ts";
import {
  countryMmdb,
  createSite,
  runAzimuth,
  startTestDaemon,
  until,
  zoneText,
} from "../support/daemon.ts";
import { longTest } from "../support/long.ts";
import { blockOf } from "../support/page.ts";
import { skipWithout, startNginx } from "../support/steering/load-sources.ts";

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

longTest(
  "behind a proxy a user drains a POP, and sees the drain given as the reason",
  {
    skip,
  },
  async (t) => {
    const site = createSite(t, world);
    site.write("org", zoneText(1));
    site.write("country.mmdb", countryMmdb({ "85.0.0.0/8": "DE" }));
    const { api, daemon } = await startTestDaemon(site);
    const own = daemon.api.find((one) => one.startsWith("http://"))!;
    const location = blockOf("docs/api.md", "nginx").replace("http://127.0.0.1:8443", own);
    const publicUrl = `http://127.0.0.1:${(await startNginx(t, location)).port}/dns/`;
    site.configure({ ...world, node: { apiAccess: { publicUrl } } });
    assert.equal((await api("/api/v1/reload", "POST")).status, 200);

    const page = await openConsole(site, publicUrl);
    await page.getByRole("button", { name: "Drain POP fra" }).click();
    const dialog = page.getByRole("dialog");
    await sees(dialog.getByRole("table", { name: "Moves" }), /Germany[^\n]*\siad/);
    await dialog.getByRole("button", { name: "Drain POP fra" }).click();
    await sees(page.getByRole("log"), /POP fra is drained/);
    await page.goto(`${publicUrl}#/steering/explain?name=www.example.org&client=85.214.0.1`);
    await sees(page.locator(".view"), /goes to iad[^\n]*fra is drain/);
    await page.getByRole("link", { name: "API", exact: true }).click();
    await sees(page, /GET\s+\/api\/v1\/status/);
  },
);

test("tokens, commands and the API of PowerDNS work below the path of a proxy", {
  skip: skipWithout("nginx"),
}, async (t) => {
  const rights = [{ zones: ["*.shops.example"], manage: true }];
  const tokens = {
    shop: { role: "operate", file: "shop.token", rights },
    admin: { role: "operate", file: "admin.token" },
  };
  const apiAccess = { tokens, loopbackRole: undefined };
  const zones = { "example.org": { file: "org" } };
  const site = createSite(t, { node: { apiAccess }, zones });
  site.write("org", zoneText(1));
  for (const name of Object.keys(tokens)) site.write(`${name}.token`, name);
  const { daemon } = await startTestDaemon(site);
  const own = daemon.api.find((one) => one.startsWith("http://"))!;
  const location = blockOf("docs/api.md", "nginx").replace("http://127.0.0.1:8443", own);
  const publicUrl = `http://127.0.0.1:${(await startNginx(t, location)).port}/dns/`;
  site.configure({ node: { apiAccess: { ...apiAccess, publicUrl } }, zones });
  const send = (token: string, path: string, method = "GET", origin = new URL(publicUrl).origin) =>
    fetch(new URL(path, publicUrl), { method, headers: { "x-api-key": token, origin } });
  await until("the origin is known", async () => (await send("admin", "api/v1/reload", "POST")).ok);

  for (const path of ["metrics", "api/v1/resources", "api/v1/servers/localhost/zones"]) {
    assert.equal((await fetch(publicUrl + path)).status, 401, path);
    assert.equal((await send("admin", path)).status, 200, path);
  }
  const page = await (await send("admin", "")).text();
  const parts = [...page.matchAll(/(?:src|href)="([^"#:]+)"/g)].map(([, path]) => path!);
  assert.ok(parts.length > 0);
  for (const path of parts) assert.equal((await send("admin", path)).status, 200, path);

  const run = async (line: string): Promise<string> => {
    const done = runAzimuth(site, [
      ...line.split(" "),
      "--server",
      publicUrl,
      "--token-file",
      "shop.token",
    ]);
    return `${await done.ended} ${done.stdout()}${done.stderr()}`;
  };
  assert.match(await run("zone add a.shops.example --nameservers ns.invalid"), /^0 /);
  assert.match(await run("record add a.shops.example www A 192.0.2.1"), /^0 /);
  assert.match(await run("record add example.org www A 192.0.2.1"), /^1 .*no rights in the zone/s);
  const first = await send("admin", "api/v1/zones?limit=1");
  const next = new URL(/<(.*)>/.exec(first.headers.get("link")!)![1]!, first.url);
  assert.match(await (await send("admin", next.href)).text(), /"example\.org\."/);
  const listed = await (await send("shop", "api/v1/servers/localhost/zones")).text();
  assert.deepEqual(listed.match(/(?<="name":")[^"]+/g), ["a.shops.example."]);
  const zone = "api/v1/servers/localhost/zones/a.shops.example.";
  assert.equal((await send("shop", zone, "DELETE", "https://other.example")).status, 403);
  assert.equal((await send("shop", zone, "DELETE")).status, 204);
});
