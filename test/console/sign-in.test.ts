// SPDX-License-Identifier: Apache-2.0
/** Sign-in by OpenID Connect: a real browser, a real provider and a server process, all over TLS. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { once } from "node:events";
import { globSync, lstatSync, readFileSync } from "node:fs";
import { createServer } from "node:https";
import { type TestContext, test } from "node:test";
import type { Page } from "playwright-core";
import {
  assertSound,
  assertSoundEverywhere,
  NASTY,
  openConsole,
  sees,
  skipBrowser,
} from "../support/browser.ts";
import { newCertificate, skipTls } from "../support/certificates.ts";
import { createSite, httpRequest, startProcess, until, zoneText } from "../support/daemon.ts";
import { isLong } from "../support/long.ts";
import { CLIENT_ID, CLIENT_SECRET, createProvider, newSigningKey } from "../support/peers/oidc.ts";
import { freePort } from "../support/ports.ts";
import { bearer, statusAt } from "../support/tokens.ts";
import { runVerb } from "../support/verbs.ts";

const assertView = isLong ? assertSoundEverywhere : assertSound;

const TOKEN = "an-admin-token-of-this-test";
const USERS = { alice: ["staff", "dns-admins"], bob: ["shop"], carol: [NASTY], dave: undefined };
const SHOP = { role: "operate", rights: [{ zones: ["example.net"] }] };
/** Two hosts of one site. `openConsole` takes a name that begins with localhost for the server's own. */
const [CONSOLE_HOST, SIBLING_HOST] = ["localhost.example.test", "wiki.example.test"];

/** Starts an OpenID provider, a server that uses it, and a browser on the console. */
async function startWorld(t: TestContext) {
  const site = createSite(t, {});
  const port = await freePort();
  const url = `https://${CONSOLE_HOST}:${port}/`;
  const tls = newCertificate();
  const provider = await createProvider(site, { consoleUrls: [url], users: USERS, tls });

  const configure = (changes: object = {}): void => {
    const groups = { "dns-admins": "admin", shop: SHOP };
    const files = { secretFile: "oidc.secret", ca: "provider.pem" };
    const apiAccess = {
      loopbackRole: "none",
      publicUrl: url,
      tokens: { ops: { role: "admin", sha256: hash("sha256", TOKEN) } },
      oidc: { issuer: provider.issuer, clientId: CLIENT_ID, groups, ...files, ...changes },
    };
    site.configure({
      node: { api: `127.0.0.1:${port}`, log: { level: "info" }, apiAccess },
      zones: { "example.org": { file: "zone" }, "example.net": { file: "zone" } },
    });
  };
  site.write("zone", zoneText(1));
  site.write("oidc.secret", `${CLIENT_SECRET}\n`);
  site.write("provider.pem", tls.certificate);
  configure();

  const server = await startProcess(site);
  const flags = ["--host-resolver-rules=MAP *.example.test 127.0.0.1"];
  const page = await openConsole(site, url, { flags, ignoreHTTPSErrors: true });
  const verb = async (...args: string[]): Promise<string> => {
    const { code, out, err } = await runVerb(site, ...args, "-c", site.configFile);
    assert.equal(code, 0, out + err);
    return out;
  };
  return {
    site,
    port,
    url,
    tls,
    provider,
    server,
    page,
    verb,
    async reconfigure(changes?: object): Promise<void> {
      configure(changes);
      await verb("reload");
    },
    listSessions: async () =>
      (await httpRequest("http://localhost/api/v1/sessions", "GET", site.socket)).body,
    /** In a browser that knows neither side. It stops at the provider's form. */
    async begin(view = "#/zones"): Promise<void> {
      await page.goto("about:blank");
      await page.context().clearCookies();
      await page.goto(url + view);
      await press(page, "Sign in with your account");
    },
    async signIn(user: string, view?: string): Promise<void> {
      await this.begin(view);
      await logIn(page, user);
    },
  };
}

type World = Awaited<ReturnType<typeof startWorld>>;

const press = (page: Page, name: string) => page.getByRole("button", { name, exact: true }).click();

async function logIn(page: Page, user: string): Promise<void> {
  await page.getByLabel("User").fill(user);
  await press(page, "Log in");
}

/** The status of a request that a script of the page sends. */
const send = (page: Page, method: string, path: string, body?: object): Promise<number> =>
  page.evaluate(
    async ([url, init]) => (await fetch(url, init)).status,
    [path, { method, body: JSON.stringify(body), headers: { "content-type": "application/json" } }],
  );

const putRecord = (page: Page, zone: string) =>
  send(page, "PUT", `/api/v1/zones/${zone}/records/a.${zone}/A`, { ttl: 60, data: ["192.0.2.1"] });

/** Spares the wait for the console's next poll. */
const poll = (page: Page) => page.evaluate('document.dispatchEvent(new Event("visibilitychange"))');

async function assertRefused({ page, listSessions }: World, reason: RegExp, before: unknown) {
  await sees(page.getByRole("alert"), reason);
  assert.equal(await page.title(), "Sign-in failed – Azimuth");
  assert.deepEqual(await listSessions(), before);
}

test("users sign in to the console by OpenID Connect", {
  skip: skipBrowser || skipTls,
}, async (t) => {
  const world = await startWorld(t);
  const { page, provider, url, verb, listSessions } = world;

  await t.test(
    "the server starts without its provider, reports that, and accepts tokens",
    async () => {
      await sees(page.locator("h1"), /^Sign in to Azimuth$/);
      await assertSound(page);
      await press(page, "Sign in with your account");
      await assertRefused(
        world,
        /provider at https:.* is unreachable: the connection was refused/,
        [],
      );
      await assertSound(page);

      const httpCredentials = { username: "", password: TOKEN };
      const browser = page.context().browser()!;
      const other = await browser.newPage({ httpCredentials, ignoreHTTPSErrors: true });
      await other.goto(`${url}#/zones`);
      await press(other, "Use a token");
      await sees(other, /token ops, role admin/);
      await other.close();
      await provider.start();
    },
  );

  await t.test("after sign-in a user returns to the view, and the logs name the user", async () => {
    await world.signIn("alice", "#/activity/audit");
    await sees(page, /user alice@example\.org, role admin.*Sign in with the role admin/s);
    assert.equal(page.url(), `${url}#/activity/audit`);

    const [cookie, ...others] = await page.context().cookies(url);
    assert.match(cookie!.name, /^__Host-/);
    assert.deepEqual([cookie!.httpOnly, cookie!.sameSite, others], [true, "Strict", []]);

    assert.equal(await putRecord(page, "example.org"), 200);
    assert.match(await verb("audit"), /user alice@example\.org .* putRecords/);
    assert.match(await verb("changes"), /user alice@example\.org/);
    assert.match(await verb("session", "list"), /^alice@example\.org +admin +127\.0\.0\.1 /m);
  });

  await t.test("a sibling host can neither change nor read with the session", async () => {
    const sibling = createServer(
      { cert: world.tls.certificate, key: world.tls.key },
      (_, reply) => {
        reply.setHeader("content-type", "text/html");
        reply.end(`<form method="post" action="${url}api/v1/reload"><button>Go</button></form>`);
      },
    );
    await once(sibling.listen(0, "127.0.0.1"), "listening");
    world.site.atEnd(async () => sibling.close().closeAllConnections());
    const other = await page.context().newPage();
    await other.goto(`https://${SIBLING_HOST}:${sibling.address().port}/`);

    const script = { url: `${url}beacon.js` };
    await assert.rejects(other.addScriptTag(script));
    await page.addScriptTag(script);

    const [reply] = await Promise.all([other.waitForResponse(/reload$/), press(other, "Go")]);
    assert.match((await reply.request().allHeaders())["cookie"]!, /azimuth-session/);
    assert.equal(reply.status(), 403);
    // Chromium never closes a page that it is told to close while it navigates.
    await other.waitForURL(/reload$/);
    await other.close();
  });

  await t.test("an open session survives an outage of the provider", async () => {
    await provider.stop();
    assert.equal(await send(page, "POST", "/api/v1/reload"), 200);
    assert.equal(await statusAt(world.port, bearer(TOKEN)), 200);
    await provider.start();
  });

  await t.test("a group with rights has only its zones and its own sessions", async () => {
    await world.signIn("bob");
    await sees(page.getByRole("table"), /^(?![\s\S]*example\.org)[\s\S]*example\.net/);
    assert.equal(await putRecord(page, "example.net"), 200);
    assert.equal(await putRecord(page, "example.org"), 403);

    const [ofAlice] = await listSessions();
    assert.equal(await send(page, "DELETE", `/api/v1/sessions/${ofAlice.id}`), 404);
    assert.equal(await send(page, "DELETE", "/api/v1/users/alice@example.org/sessions"), 403);
    await press(page, "Sessions");
    await sees(page.getByRole("dialog"), /^(?![\s\S]*alice)[\s\S]*bob@example\.org \(this browser/);
  });

  await t.test("an edit of the groups applies to open sessions", async () => {
    await world.reconfigure({ groups: { "dns-admins": "admin", shop: "read" } });
    assert.equal(await putRecord(page, "example.net"), 403);
    assert.equal(await send(page, "GET", "/api/v1/status"), 200);

    await world.reconfigure({ groups: { "dns-admins": "admin" } });
    await world.reconfigure();
    assert.equal(await send(page, "GET", "/api/v1/caller"), 401);
  });

  await t.test("a user without a group gets no session", async () => {
    const before = await listSessions();
    await world.signIn("carol");
    await assertRefused(world, /carol@example\.org has no role.* groups: "<img src=x/, before);
    await assertView(page);
    await world.signIn("dave");
    await assertRefused(world, /the provider sent no claim "groups"/, before);
    await world.signIn("");
    await assertRefused(world, /The provider refused the sign-in: "access_denied"/, before);
  });

  await t.test("a wrong audience, time, nonce, issuer or key is refused", async () => {
    const before = await listSessions();
    const cases = [
      [{ claims: { aud: "another-client" } }, /for another audience than azimuth-console/],
      [{ claims: { exp: Math.floor(Date.now() / 1000) - 60 } }, /has expired. Check the clocks/],
      [{ claims: { nonce: "of another sign-in" } }, /not valid: .*"nonce"/],
      [{ claims: { iss: "https://other.example.test" } }, /not valid: .*"iss"/],
      [{ key: newSigningKey() }, /signature matches none of the keys/],
    ] as const;
    for (const [alteration, reason] of cases) {
      provider.alterNextToken(alteration);
      await world.signIn("alice");
      await assertRefused(world, reason, before);
    }
  });

  await t.test(
    "the provider's reply is accepted only in the browser that began the sign-in",
    async () => {
      const before = await listSessions();
      await world.begin();
      await page.getByLabel("User").waitFor();
      await page.context().clearCookies({ domain: CONSOLE_HOST });
      await logIn(page, "alice");
      await assertRefused(world, /did not begin in this browser/, before);

      await world.begin();
      await page.getByLabel("User").waitFor();
      await page.goto(`${url}sign-in/callback?code=a&state=b`);
      await assertRefused(
        world,
        /not belong to the last sign-in that began in this browser/,
        before,
      );
    },
  );

  await t.test("a wrong client secret and a wrong issuer are reported", async () => {
    const before = await listSessions();
    world.site.replace("oidc.secret", "outdated");
    await world.signIn("alice");
    await assertRefused(world, /refused the client. Check clientId and secretFile/, before);
    world.site.replace("oidc.secret", CLIENT_SECRET);

    await world.reconfigure({ issuer: `${provider.issuer}/realms/none` });
    await world.begin();
    await assertRefused(world, /status 404.*Check node\.apiAccess\.oidc\.issuer/, []);
    await world.reconfigure();
  });

  await t.test("a rotated key is accepted at once, and so are groups in the ID token", async () => {
    await world.signIn("bob");
    await sees(page, /user bob@example\.org/);
    provider.rotateKey();
    provider.alterNextToken({ claims: { groups: ["dns-admins"], preferred_username: "Dave" } });
    await world.signIn("dave");
    await sees(page, /user Dave, role admin/);
  });

  await t.test("an admin ends the session of another user, and signs out", async () => {
    await press(page, "Sessions");
    await sees(page.getByRole("dialog"), /bob@example\.org\s+operate \(some zones\).*Dave/s);
    await assertView(page);
    await press(page, "End the session of bob@example.org");
    await until("one session is left", async () => (await listSessions()).length === 1);

    await press(page, "Close");
    await press(page, "Sign out");
    await sees(page, /Sign in to Azimuth\s+Your session has ended/);
    assert.deepEqual(await listSessions(), []);
  });

  await t.test("a command ends the sessions of a user", async () => {
    await world.signIn("alice");
    await sees(page, /user alice/);
    assert.match(await verb("session", "end", "Alice@example.org"), /^Ended 1 session of /);
    await poll(page);
    await sees(page, /Your session has ended/);
  });

  await t.test("a session expires on the server even if the browser keeps its cookie", async () => {
    await world.signIn("alice");
    await sees(page, /user alice/);
    await world.reconfigure({ sessionSecs: 1 });
    await until("it is refused", async () => (await send(page, "GET", "/api/v1/caller")) === 401);
    assert.equal((await page.context().cookies(url)).length, 1);
    await poll(page);
    await sees(page, /Your session has ended/);
  });

  await t.test("no log, export or state file has the client secret", async () => {
    await verb("export", "exported");
    // An export links to the files of secrets, and has no copy of them.
    const files = globSync(world.site.path("{exported,state}/**")).filter((file) =>
      lstatSync(file).isFile(),
    );
    assert.ok(files.some((file) => file.endsWith("exported/azimuth.yaml")));

    const log = world.server.stderr();
    assert.match(log, /is unreachable.*sign-in failed/);
    for (const text of [log, ...files.map((file) => readFileSync(file, "latin1"))]) {
      assert.ok(!text.includes(CLIENT_SECRET) && !text.includes(encodeURIComponent(CLIENT_SECRET)));
    }
    assert.doesNotMatch(log, /eyJ[\w-]+\.eyJ/, "an ID token");
  });
});
