// SPDX-License-Identifier: Apache-2.0
/**
 * From an empty server to a signed, steered and probed name in a real browser, without YAML. With PICTURES=FOLDER
 * it saves what each step looks like.
 */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { test } from "node:test";
import {
  assertSound,
  assertSoundEverywhere,
  NASTY,
  openConsole,
  sees,
  skipBrowser,
} from "../support/browser.ts";
import { createSite, startTestDaemon, until } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { askSigned, keysOf, validate } from "../support/dnssec/validate.ts";
import { longTest, skipUnlessLong } from "../support/long.ts";
import {
  AMERICAN,
  FRANKFURT,
  GERMAN,
  startTwoPlaces,
  WASHINGTON,
} from "../support/steering/two-places.ts";

const NAME = "www.example.org";

test("a user gets from an empty console to a steered name", { skip: skipBrowser }, async (t) => {
  const tokens = { ada: { role: "admin", sha256: hash("sha256", "admin-secret") } };
  const site = createSite(t, { node: { apiAccess: { tokens } }, zones: {} });
  const server = await startTestDaemon(site);
  const { frankfurt, washington, probe } = await startTwoPlaces(t);
  const url = server.daemon.api.find((address) => address.startsWith("http://"))!;
  const page = await openConsole(site, url);
  const dialog = page.getByRole("dialog");
  const click = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const field = (name: string) => dialog.getByLabel(name, { exact: true });
  const send = async (values: Record<string, string>, button = "Preview") => {
    for (const [name, value] of Object.entries(values)) await field(name).fill(value);
    await click(button);
  };
  const apply = async () => {
    await click("Apply");
    await dialog.waitFor({ state: "hidden" });
  };
  const look = async (name: string, check = assertSound) => {
    const folder = process.env["PICTURES"];
    if (folder !== undefined) await page.screenshot({ path: `${folder}/${name}.png` });
    await check(page);
  };
  const answers = async (name = NAME) =>
    (
      await Promise.all([GERMAN, AMERICAN].map((one) => ask(server.v4, `${name}.`, "A", one)))
    ).flat();
  const serves = (...wanted: string[]) =>
    until(`${NAME} has ${wanted}`, async () => (await answers()).join() === wanted.join());
  const written = async (path: string) =>
    (await server.api(`/api/v1/resources/${path}`)).body.value;

  await t.test(
    "the empty console offers an import, and explains that probes need the admin role",
    async () => {
      await sees(page, /This server has no zones yet/);
      await look("empty");
      await click("Import a zone");
      await sees(dialog, /zone file/);
      await click("Close");
      await click("Steer a name");
      await sees(dialog, /Probes need the role admin.*Sign in as admin/);
      await page.setExtraHTTPHeaders({ authorization: "Bearer admin-secret" });
      await page.reload();
    },
  );

  await t.test("errors appear at their fields", async () => {
    await click("Steer a name");
    await send({
      Name: NAME,
      "Address 1": FRANKFURT,
      "Address 2": WASHINGTON,
      "Place 2": NASTY.slice(0, 50),
      "Path to probe": "health",
    });
    await sees(
      dialog.locator(".field", { hasText: "Place 1" }),
      /not known: add a city or an airport\./,
    );
    await sees(dialog.locator(".field", { hasText: "Place 2" }), /is called "<img src/);
    await sees(dialog.locator(".field", { hasText: "Path to probe" }), /not a probe/);
    await look("errors", assertSoundEverywhere);
  });

  await t.test(
    "the zone is created along with the name, and the map shows where clients go",
    async () => {
      await send({ "Place 1": "Frankfurt", "Place 2": "IAD", "Path to probe": probe });
      assert.equal(await field("Zone").inputValue(), "example.org");
      await field("Sign it with DNSSEC").check();
      await look("zone");
      await send({ "Name servers": "ns.invalid, ns1.example.org" }, "Create zone and preview");
      await sees(page.getByRole("log"), /Warning: ns1\.example\.org\. has neither A nor AAAA/);
      await sees(
        dialog.getByRole("table", { name: "Clients" }),
        /Europe\s+frankfurt\s+North America\s+iad/,
      );
      const fillOf = (code: string) =>
        dialog.locator(`[data-country=${code}]`).evaluate((land) => getComputedStyle(land).fill);
      assert.equal(await dialog.locator("[data-country=MX]").getAttribute("data-pop"), "iad");
      assert.equal(await fillOf("DE"), await fillOf("FR"));
      assert.notEqual(await fillOf("DE"), await fillOf("MX"));
      await look("preview", assertSoundEverywhere);
      await sees(dialog, /2 trial probes passed/);
      assert.deepEqual([await answers(), frankfurt.last().endsWith(" /health")], [[], true]);
      await apply();
      // The endpoint whose first probe returns sooner has all clients until the other one is up.
      await serves(FRANKFURT, WASHINGTON);
      const keys = await keysOf(server.v4, "example.org.");
      assert.equal(validate(await askSigned(server.v4, `${NAME}.`, "A"), keys), null);
      await sees(page, /POPs up\s+2\s+of 2/);
      await look("steered");
    },
  );

  await t.test("a name that is steered already is refused without advice on commands", async () => {
    await page.goto(`${url}/#/zones/example.org/steered`);
    await click("Steer a name");
    await send({ Name: NAME, "Address 1": FRANKFURT, "Place 1": "Frankfurt" });
    await sees(dialog.locator(".field-error"), /^This name is steered already\.$/);
    await click("Cancel");
  });

  await t.test(
    "steering a name that has records needs confirmation, and Undo restores them",
    async () => {
      const records = "/api/v1/zones/example.org/records/old.example.org";
      await server.api(`${records}/AAAA`, "PUT", { ttl: 60, data: ["2001:db8::1"] });
      await page.goto(`${url}/#/zones/example.org/steered`);
      await click("Steer a name");
      await click("Add address");
      // Without a probe nothing is sent to the address that is located.
      await send({
        Name: "old",
        "Address 1": "141.1.1.1",
        "Address 3": WASHINGTON,
        "Place 3": "iad",
      });
      await sees(dialog, /no IPv6 address[\s\S]*deleted: old.*AAAA[\s\S]*Germany\s+proposed/);
      await look("replace");
      await field("Make the change although names lose addresses").check();
      await apply();
      assert.deepEqual(await answers("old.example.org"), ["141.1.1.1", WASHINGTON]);
      const message = page.locator(".message", { hasText: "old.example.org is steered" });
      await message.getByRole("button", { name: "Undo" }).click();
      await message.waitFor({ state: "hidden" });
      assert.deepEqual(await ask(server.v4, "old.example.org.", "AAAA"), ["2001:db8::1"]);
    },
  );

  await t.test("a rule by region has a form", { skip: skipUnlessLong }, async () => {
    const value = { endpoints: { one: { pop: "iad", v4: "127.0.0.13" } } };
    await server.api("/api/v1/resources/pools/special", "PUT", { value });
    await page.goto(`${url}/#/steering/policies/${NAME}`);
    await click(`Edit policy ${NAME}`);
    await click("Add rule");
    await send({ "Region 1": "Germany", "Pools of region 1": "specail" });
    await sees(dialog.locator(".field", { hasText: "Pools of region 1" }), /specail/);
    await look("rules", assertSoundEverywhere);
    await send({ "Pools of region 1": "special" });
    await apply();
    assert.deepEqual(await answers(), ["127.0.0.13", WASHINGTON]);
    await click(`Edit policy ${NAME}`);
    assert.equal(await field("Region 1").inputValue(), "EU/DE");
    await click("Remove rule 1");
    await send({ "Slow start in seconds": "0" });
    await apply();
    assert.deepEqual(await answers(), [FRANKFURT, WASHINGTON]);
  });

  await t.test("probes and maps have forms", { skip: skipUnlessLong }, async () => {
    await washington.become("ill");
    await serves(FRANKFURT, FRANKFURT);
    await page.goto(`${url}/#/steering/pools`);
    await click(`Edit probe ${NAME}`);
    assert.equal(await field("Path").inputValue(), "/health");
    await look("probe");
    // A server that answers with an error still takes connections.
    await field("Kind").selectOption("tcp");
    await click("Preview");
    await apply();
    await serves(FRANKFURT, WASHINGTON);
    await click("New probe");
    await send({ Name: "other", Path: "/ok", Port: "8080" });
    await apply();
    assert.deepEqual(await written("probes/other"), { kind: "http", port: 8080, path: "/ok" });
    await page.goto(`${url}/#/steering`);
    await click("New map");
    await send({ Name: "other" });
    await apply();
    assert.deepEqual(await written("maps/other"), { database: "builtin" });
  });
});

longTest(
  "with the settings of init, the empty console offers to sign in",
  {
    skip: skipBrowser,
  },
  async (t) => {
    const site = createSite(t, { node: { apiAccess: { loopbackRole: "read" } }, zones: {} });
    const { daemon } = await startTestDaemon(site);
    const page = await openConsole(site, daemon.api.find((one) => one.startsWith("http://"))!);
    await page.getByRole("button", { name: "Sign in as admin" }).click();
    await sees(page.getByRole("dialog"), /azimuth token add NAME --role admin/);
  },
);
