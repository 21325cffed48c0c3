// SPDX-License-Identifier: Apache-2.0
/** Records of ACME challenges: added and removed over the API and by command, and ended in time. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import { canShiftClock, shiftedClock } from "../../drill/system.ts";
import {
  countryMmdb,
  createSite,
  httpRequest,
  type Site,
  startProcess,
  startTestDaemon,
  type TestDaemon,
  until,
  zoneText,
} from "../../support/daemon.ts";
import { ask, askUdp } from "../../support/daemon-client.ts";
import { longTest, skipUnlessLong } from "../../support/long.ts";
import { runVerb } from "../../support/verbs.ts";

const [A, B, C] = ["a", "b", "c"].map((letter) => letter.repeat(43)) as [string, string, string];
const SIGNATURE = "@ RRSIG SOA 13 2 300 20300101000000 20200101000000 1 signed.example. AAAA";

function acmeSite(t: TestContext): Site {
  const pools = { web: { endpoints: { one: { pop: "fra", v4: "192.0.2.80" } } } };
  const site = createSite(t, {
    pops: { fra: { latitude: 50.11, longitude: 8.68, country: "DE" } },
    pools,
    maps: { world: { country: "country.mmdb", granularity: "country", default: "EU" } },
    policies: { all: { pool: "web" } },
    zones: {
      "example.org": { file: "example.org.zone", steer: { www: "all", "*.shop": "all" } },
      "signed.example": { file: "signed.zone" },
      "private.example": { file: "private.zone", allowQuery: ["10.0.0.0/8"] },
    },
  });
  site.write("country.mmdb", countryMmdb({ "203.0.64.0/18": "DE" }));
  const wild = ["* A 192.0.2.1", "* TXT wild", "sub NS ns.elsewhere.example."];
  site.write("example.org.zone", zoneText(1, ...wild));
  const alias = "_acme-challenge CNAME signed.acme.example.org.";
  site.write("signed.zone", zoneText(1, alias, "_acme-challenge.far CNAME x.example.", SIGNATURE));
  site.write("private.zone", zoneText(1));
  return site;
}

const present = (server: TestDaemon, fqdn: string, value: string, more: object = {}) =>
  server.api("/api/v1/acme/present", "POST", { fqdn, value, ...more });
const cleanup = (server: TestDaemon, fqdn: string, value: string) =>
  server.api("/api/v1/acme/cleanup", "POST", { fqdn, value });
const quoted = (...values: readonly string[]) => values.map((one) => `"${one}"`);

test("ACME challenges are served, also after a restart", async (t) => {
  const site = acmeSite(t);
  const server = await startTestDaemon(site);
  const txt = (name: string) => ask(server.v4, name, "TXT");

  await t.test("several challenges at one name are removed one by one", async () => {
    const name = "_acme-challenge.www.example.org";
    const [first, second] = await Promise.all([present(server, name, A), present(server, name, B)]);
    assert.deepEqual([first.status, second.status], [200, 200], first.text + second.text);
    assert.deepEqual(await txt(name), quoted(A, B));
    assert.deepEqual(await ask(server.v4, "www.example.org"), ["192.0.2.80"]);
    assert.equal((await cleanup(server, name, A)).status, 200);
    assert.deepEqual(await txt(name), quoted(B));
    assert.equal((await cleanup(server, name, A)).status, 200, "what is gone is no mistake");
    const { body } = await server.api("/api/v1/acme");
    assert.deepEqual(
      body.map((one: { name: string; value: string }) => [one.name, one.value]),
      [[`${name}.`, B]],
    );
    const { body: audit } = await server.api("/api/v1/audit");
    assert.deepEqual(audit.at(-1).parameters, { fqdn: name, value: A });
  });

  await t.test("a challenge in a private zone comes with a warning", async () => {
    const addAndRemove = async (name: string) => {
      const { out } = await runVerb(site, "acme", "add", name, C);
      await runVerb(site, "acme", "remove", name, C);
      return out;
    };
    assert.match(await addAndRemove("private.example"), /^warning: private\.example\. is private/m);
    assert.doesNotMatch(await addAndRemove("example.org"), /warning/);
  });

  await t.test("a wildcard still answers the name, and all below it", async () => {
    const names = ["a.example.org", "x.a.example.org", "b.a.example.org", "y.b.a.example.org"];
    const answers = () => Promise.all(names.map((name) => ask(server.v4, name)));
    const before = await answers();
    assert.deepEqual(before, Array(4).fill(["192.0.2.1"]));
    await present(server, "_acme-challenge.a.example.org", A);
    await present(server, "_acme-challenge.b.a.example.org", B);
    assert.deepEqual(await txt("_acme-challenge.b.a.example.org"), quoted(B));
    assert.deepEqual(await answers(), before);
    await cleanup(server, "_acme-challenge.a.example.org", A);
    assert.deepEqual(await answers(), before, "the other one still needs its records");
    await cleanup(server, "_acme-challenge.b.a.example.org", B);
    assert.deepEqual(await answers(), before);
    const { text } = await server.api("/api/v1/zones/example.org/file");
    assert.doesNotMatch(text, /\ba\.example\.org/, "nothing is left behind");
  });

  await t.test("a challenge for a signed zone follows its CNAME to another zone", async () => {
    const done = await present(server, "_acme-challenge.signed.example", A);
    assert.deepEqual([done.status, done.body.name], [200, "signed.acme.example.org."], done.text);
    assert.deepEqual(await txt("signed.acme.example.org"), quoted(A));
  });

  await t.test("a challenge that cannot be served is refused, and nothing changes", async () => {
    const serial = async () => (await server.api("/api/v1/zones/example.org")).body.serial;
    const before = await serial();
    const cases: readonly (readonly [string, string, number, RegExp])[] = [
      ["_acme-challenge.other.example", A, 404, /no zone of this server has/],
      ["_acme-challenge.far.signed.example", A, 404, /leads by CNAME to x\.example\., and no zone/],
      ["_acme-challenge.www.signed.example", A, 422, /signed elsewhere/],
      ["_acme-challenge.sub.example.org", A, 422, /sub\.example\.org\. is delegated/],
      [
        "_acme-challenge.one.shop.example.org",
        A,
        422,
        /steered wildcard \*\.shop\.example\.org\.:/,
      ],
      ["_acme-challenge.example.org", "short", 400, /value: is not the value/],
      ["a..b", A, 400, /fqdn: is not a domain name/],
    ];
    for (const [fqdn, value, status, detail] of cases) {
      const got = await present(server, fqdn, value);
      assert.equal(got.status, status, `${fqdn}: ${got.text}`);
      assert.match(got.text, detail, fqdn);
    }
    const strange = await present(server, "_acme-challenge.example.org", A, { ttl: 5 });
    assert.deepEqual(strange.body.errors, [{ field: "ttl", detail: "there is no such parameter" }]);
    assert.equal(await serial(), before);
  });

  await t.test("commands also add and remove challenges", async () => {
    const run = (...args: readonly string[]) =>
      runVerb(site, "acme", ...args, "--socket", site.socket);
    const added = await run("add", "*.example.org", C, "--for", "15m");
    assert.deepEqual([added.code, added.err], [0, ""]);
    assert.match(added.out, /^_acme-challenge\.example\.org\. is served until 20/);
    assert.deepEqual(await txt("_acme-challenge.example.org"), quoted(C));
    assert.match((await run("list")).out, /_acme-challenge\.example\.org\. +c{43}/);
    const removed = await run("remove", "example.org", C);
    assert.match(removed.out, /^_acme-challenge\.example\.org\. no longer has this value/);
    const again = await run("remove", "example.org", C);
    assert.match(
      again.out,
      /^_acme-challenge\.example\.org\. has no such value: nothing was removed/,
    );
    assert.equal(again.code, 0, "a hook may run twice");
    assert.equal((await run("add", "other.example", C)).code, 1);
    for (const value of ["-b", "-c", "--"].map((head) => head + C.slice(2))) {
      assert.equal((await run("add", "example.org", value)).err, "");
      assert.deepEqual(await txt("_acme-challenge.example.org"), quoted(value));
      assert.equal((await run("remove", "example.org", value)).code, 0);
    }
  });

  await t.test("a name is also accepted in the form that the list prints", async () => {
    const run = (...args: readonly string[]) =>
      runVerb(site, "acme", ...args, "--socket", site.socket);
    const name = "_acme-challenge.shown.www.example.org";
    const added = await run("add", `${name}.`, C);
    assert.match(added.out, /^_acme-challenge\.shown\.www\.example\.org\. is served/);
    assert.deepEqual(await txt(name), quoted(C));
    assert.match((await run("remove", name.toUpperCase(), C)).out, /no longer has this value/);
    // The name of the certificate, over the API, and where a CNAME leads to, by command.
    await present(server, name, C);
    const { body } = await cleanup(server, "shown.www.example.org", C);
    assert.deepEqual([body.name, body.missing], [`${name}.`, undefined]);
    await present(server, "_acme-challenge.signed.example", B);
    assert.match((await run("remove", "signed.acme.example.org.", B)).out, /no longer has/);
    assert.deepEqual(await txt("signed.acme.example.org"), quoted(A));
  });

  await t.test(
    "a challenge record expires, even if the server was stopped meanwhile",
    { skip: skipUnlessLong },
    async () => {
      const isGone = (at: TestDaemon, name: string) => async () =>
        (await askUdp(at.v4, { name, type: "TXT" })).message.answers.length === 0;
      await present(server, "_acme-challenge.soon.www.example.org", A, { for: "1s" });
      await until("it has ended", isGone(server, "_acme-challenge.soon.www.example.org"));
      await present(server, "_acme-challenge.later.www.example.org", B, { for: "1s" });
      await server.stop();
      const next = await startTestDaemon(site);
      await until("it has ended", isGone(next, "_acme-challenge.later.www.example.org"));
      const kept = "_acme-challenge.www.example.org";
      assert.deepEqual(await ask(next.v4, kept, "TXT"), quoted(B));
      assert.equal((await cleanup(next, kept, B)).status, 200);
      assert.ok(await isGone(next, kept)());
    },
  );
});

const noClock = canShiftClock ? false : "needs faketime";

longTest(
  "challenges keep their remaining time when the clock jumps",
  { skip: noClock },
  async (t) => {
    const zones = { "example.org": { file: "zone" } };
    const site = createSite(t, { node: { log: { level: "info" } }, zones });
    site.write("zone", zoneText(1));
    site.replace("clock/offset", "+0d\n");
    const { FAKETIME: _, ...fake } = shiftedClock("");
    const settings = {
      ...fake,
      FAKETIME_TIMESTAMP_FILE: site.path("clock/offset"),
      FAKETIME_CACHE_DURATION: "1",
    };
    const under = ["env", ...Object.entries(settings).map((pair) => pair.join("="))];
    const { url, v4 } = await startProcess(site, 3, under);

    const fqdn = "_acme-challenge.example.org";
    const add = (value: string, duration: string) =>
      until("it is added", async () => {
        const body = { fqdn, value, for: duration };
        return (
          (await httpRequest(`${url}/api/v1/acme/present`, "POST", undefined, body)).status === 200
        );
      });
    const setClock = async (days: number): Promise<void> => {
      site.replace("clock/offset", `+${days}d\n`);
      await until("the lasting challenge ends by the new clock", async () => {
        const { body } = await httpRequest(`${url}/api/v1/acme`);
        const { until: end } = body.find(({ value }) => value === A);
        return Math.round((Date.parse(end) - Date.now()) / 86_400_000) === days;
      });
    };

    await add(A, "30m");
    await setClock(400);
    await add(B, "5s");
    await setClock(0);
    await until("only the short one has ended", async () => {
      return String(await ask(v4, fqdn, "TXT")) === String(quoted(A));
    });
  },
);
