// SPDX-License-Identifier: Apache-2.0
/** What a local user without a token, and so a client of a plain proxy, gets from a server with default settings. */
import assert from "node:assert/strict";
import { chmodSync, readdirSync, readFileSync, statSync } from "node:fs";
import { test } from "node:test";
import { Client, credentials, status } from "@grpc/grpc-js";
import { assertSound, openConsole, sees, skipBrowser } from "../../support/browser.ts";
import { createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { everyRoute, listPaths } from "../../support/every-route.ts";
import { runVerb } from "../../support/verbs.ts";

const OPEN = ["getHealth", "getMetrics", "getReadiness", "redirect", "select", "signInByLink"];
const POOL = { endpoints: { a: { pop: "fra", v4: "192.0.2.1" } } };
const SECRET = "azimuth_not-for-others";

test("nobody gets in, or sees private data, by default", async (t) => {
  const site = createSite(t, {
    node: { apiAccess: { loopbackRole: undefined, tokens: { tv: { role: "read", file: "tv" } } } },
    pops: { fra: { latitude: 50, longitude: 8 } },
    pools: { open: POOL, hidden: POOL },
    policies: { open: { pool: "open" }, hidden: { pool: "hidden" } },
    zones: {
      "example.org": { file: "zones/org", steer: { www: "open" } },
      "hidden.example": {
        file: "zones/org",
        steer: { www: "hidden" },
        allowQuery: ["127.0.0.0/8", "192.0.2.0/24"],
      },
    },
  });
  site.write("tv", `${SECRET}\n`);
  site.write("zones/org", zoneText(1));
  site.write("state/audit.jsonl", "");
  site.write("state/notes.txt", "");
  for (const name of ["audit.jsonl", "notes.txt"]) chmodSync(site.path(`state/${name}`), 0o644);
  chmodSync(site.path("state"), 0o755);

  const server = await startTestDaemon(site);
  const url = server.daemon.api.find((address) => address.startsWith("http://"))!;
  const run = async (line: string): Promise<string> => {
    const { code, out, err } = await runVerb(site, ...line.split(" "));
    assert.equal(code, 0, out + err);
    return out.trim();
  };
  const send = (path: string, token: string, method = "GET") =>
    fetch(url + path, { method, headers: { authorization: `Bearer ${token}` } });
  const signIn = (link: string) =>
    server.api("/api/v1/sessions", "POST", { secret: link.split("#link=")[1] });

  // A change by command creates the store.
  await run("record set example.org new A 192.0.2.7");

  await t.test("all routes but a few need a token, over REST and gRPC", async () => {
    const open = [];
    for (const row of everyRoute) {
      const reply = await server.api(listPaths(row)[0], row.method);
      if (reply.status !== 401) open.push(row.id);
    }
    assert.deepEqual(open.sort(), OPEN);

    const client = new Client(new URL(url).host, credentials.createInsecure());
    t.after(() => client.close());
    const same = (octets: Buffer) => octets;
    const call = (path: string) =>
      new Promise((resolve) =>
        client.makeUnaryRequest(path, same, same, Buffer.alloc(0), (error) => resolve(error?.code)),
      );
    assert.equal(await call("/azimuth.v1.Azimuth/ListZones"), status.UNAUTHENTICATED);
    assert.equal(await call("/grpc.health.v1.Health/Check"), undefined);
  });

  await t.test("the open routes show nothing of a private zone or network", async () => {
    const select = (zone: string, client: string) =>
      `/api/v1/select?name=www.${zone}&client=${client}`;
    const paths = [
      select("example.org", "192.0.2.9"),
      select("hidden.example", "192.0.2.9"),
      "/api/v1/redirect?name=www.hidden.example&client=192.0.2.9",
      select("example.org", "10.20.1.1"),
      select("example.org", "::ffff:10.20.1.1"),
      select("example.org", "::ffff:192.0.2.9"),
    ];
    const statuses = await Promise.all(paths.map(async (path) => (await server.api(path)).status));
    assert.deepEqual(statuses, [200, 404, 404, 403, 403, 200]);
    for (const path of [paths[1], paths[3]]) assert.equal((await send(path, SECRET)).status, 200);

    const full = await (await send("/metrics", SECRET)).text();
    assert.match(full, /pool="hidden"/);
    assert.match(full, /zone="hidden\.example\."/);
    const { text } = await server.api("/metrics");
    assert.doesNotMatch(text, /="[^"]*hidden/);
    assert.match(text, /^azimuth_endpoint_up\{endpoint="open\/a"/m);
    assert.match(text, /^azimuth_endpoint_up\{endpoint="private-\w+"/m);
  });

  await t.test("a token with the role read cannot report latencies", async () => {
    assert.equal((await send("/api/v1/latencies", SECRET, "POST")).status, 403);
  });

  await t.test("a link signs in once, and no secret is recorded", async () => {
    const link = await run("console");
    const { secret } = (await signIn(link)).body;
    assert.equal((await signIn(link)).status, 403);
    const caller = await (await send("/api/v1/caller", secret)).json();
    assert.deepEqual([caller.name, caller.role], ["link of tester", "admin"]);

    await run("session end tester");
    assert.equal((await send("/api/v1/caller", secret)).status, 401);
    const audit = await until("the sign-in is audited", async () => {
      const text = await run("audit --json");
      return text.includes("signInByLink") && text;
    });
    for (const text of [secret, link.split("=")[1]]) assert.ok(!audit.includes(text));
  });

  await t.test("one click opens the console", { skip: skipBrowser }, async () => {
    const link = await run("console");
    const page = await openConsole(site, link);
    await sees(page, /link of tester, role admin/);
    assert.doesNotMatch(page.url(), /link=/);
    assert.deepEqual(await page.context().cookies(), []);

    await page.goto(`${url}/#/zones/example.org.`);
    const download = page.waitForEvent("download");
    await page.getByRole("button", { name: "Export" }).click();
    assert.match(readFileSync(await (await download).path(), "utf8"), /\bSOA\b/);
    await page.getByRole("link", { name: "API", exact: true }).click();
    await sees(page, /GET\s+\/api\/v1\/status/);

    await page.goto(url);
    await page.getByRole("button", { name: "Sign out" }).click();
    await sees(page, /Your session has ended.*azimuth console/s);
    await page.goto(link);
    await sees(page, /This link has been used/);
    await assertSound(page);
  });

  await t.test("no finding quotes a file outside the zone file's folder", async () => {
    site.replace("zones/org", zoneText(2, "$INCLUDE ../tv example.org."));
    for (const line of [
      "zone check example.org zones/org",
      "zone diff example.org zones/org",
      "check",
      "reload",
    ]) {
      const { code, out, err } = await runVerb(site, ...line.split(" "));
      assert.notEqual(code, 0, line);
      assert.match(out + err, /the text is not shown/, line);
      assert.ok(!(out + err).toLowerCase().includes(SECRET), line);
    }
  });

  await t.test("other users can read nothing private in the state folder", async () => {
    const listReadable = () =>
      readdirSync(site.path("state")).filter(
        (name) => statSync(site.path(`state/${name}`), { throwIfNoEntry: false })?.mode & 0o077,
      );
    assert.deepEqual(listReadable(), ["api.crt", "azimuth.pid", "format", "notes.txt"]);
    await server.stop();
    assert.deepEqual(listReadable(), ["api.crt", "format", "notes.txt"]);
  });
});
