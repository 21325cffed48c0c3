// SPDX-License-Identifier: Apache-2.0
/** The routine tasks in a real browser. With PICTURES=FOLDER it saves what some steps look like. */
import assert from "node:assert/strict";
import { hash } from "node:crypto";
import { test } from "node:test";
import { assertSound, openConsole, sees, skipBrowser } from "../support/browser.ts";
import { countryMmdb, createSite, startTestDaemon, until } from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { startWeb } from "../support/steering/daemon-web.ts";
import { FRANKFURT, GERMAN, WASHINGTON } from "../support/steering/two-places.ts";
import { runVerb } from "../support/verbs.ts";

const [SINGAPORE, SUCCESSOR] = ["127.0.0.13", "127.0.0.14"];
/** A client subnet only: nothing is sent there. */
const ASIAN = "202.166.0.0/24";

test("the console does each routine task in one dialog", { skip: skipBrowser }, async (t) => {
  const tokens = { ada: { role: "admin", sha256: hash("sha256", "admin-secret") } };
  const maps = { world: { country: "country.mmdb", default: "EU" } };
  const site = createSite(t, { node: { apiAccess: { tokens } }, maps, zones: {} });
  site.write("country.mmdb", countryMmdb({ [GERMAN]: "DE", [ASIAN]: "SG" }));
  const server = await startTestDaemon(site);
  let port: number | undefined;
  for (const address of [FRANKFURT, WASHINGTON, SINGAPORE, SUCCESSOR])
    ({ port } = await startWeb(t, address, port, "/health"));
  for (const words of [
    "zone add example.org --nameservers ns.invalid",
    `steer add www.example.org ${FRANKFURT}@Frankfurt ${WASHINGTON}@IAD --probe http://:${port}/health --yes --json`,
  ])
    assert.equal((await runVerb(site, ...words.split(" "))).code, 0);

  const url = server.daemon.api.find((address) => address.startsWith("http://"))!;
  const page = await openConsole(site, `${url}/#/steering/pops`, {
    extraHTTPHeaders: { authorization: "Bearer admin-secret" },
  });
  const dialog = page.getByRole("dialog");
  const click = (name: string) => page.getByRole("button", { name, exact: true }).click();
  const preview = async (values: Record<string, string>) => {
    for (const [name, value] of Object.entries(values))
      await dialog.getByLabel(name, { exact: true }).fill(value);
    await click("Preview");
  };
  const confirm = async (name = "Apply") => {
    await dialog.getByRole("button", { name, exact: true }).click();
    await dialog.waitFor({ state: "hidden" });
  };
  const undo = async (hasText: string) => {
    const message = page.locator(".message", { hasText });
    await message.getByRole("button", { name: "Undo" }).click();
    await message.waitFor({ state: "hidden" });
  };
  const look = async (name: string) => {
    const folder = process.env["PICTURES"];
    if (folder !== undefined) await page.screenshot({ path: `${folder}/${name}.png` });
    await assertSound(page);
  };
  const serves = (label: string, client: string, wanted: string) =>
    until(`${label} gives ${client} ${wanted}`, async () => {
      return (await ask(server.v4, `${label}.example.org.`, "A", client)).join() === wanted;
    });
  const listIds = async (kind: string): Promise<string[]> =>
    (await server.api(`/api/v1/resources?kind=${kind}`)).body.map(({ id }) => id);

  await t.test("a POP is added by its city", async () => {
    await click("Add a POP by city");
    await preview({ Pool: "www.example.org", "Address 1": SINGAPORE, "Place 1": "Singapur City" });
    await sees(dialog.locator(".field", { hasText: "Place 1" }), /No city, airport or POP/);
    await preview({ "Place 1": "Singapore" });
    await sees(dialog, /adds endpoint .*singapore-1, POP singapore[\s\S]*1 trial probe passed/);
    await look("add");
    await confirm();
    await serves("www", ASIAN, SINGAPORE);
  });

  await t.test("a wrong path shows in the preview, which offers the existing pool", async () => {
    await page.goto(`${url}/#/steering`);
    await click("Steer a name");
    await preview({
      Name: "video.example.org",
      "Address 1": FRANKFURT,
      "Place 1": "Frankfurt",
      "Path to probe": `http://:${port}/helth`,
    });
    await sees(dialog, /The probe fails[\s\S]*127.0.0.11:\d+: status 404/);
    await look("probe");
    await click("Share the pool www.example.org");
    await sees(dialog, /It shares the pool www.example.org/);
    await confirm();
    await serves("video", ASIAN, SINGAPORE);

    await page.goto(`${url}/#/steering`);
    await click("Steer a name");
    await click("Machines of another name");
    await preview({ Name: "img.example.org", Pool: "video.example.org" });
    await confirm();
    await serves("img", GERMAN, FRANKFURT);
    assert.deepEqual(await listIds("pools"), ["www.example.org"]);
  });

  await t.test("a machine is drained in all pools, and its successor is not", async () => {
    const words = `steer add api.example.org ${FRANKFURT}@Frankfurt ${WASHINGTON}@IAD --yes --json`;
    assert.equal((await runVerb(site, ...words.split(" "))).code, 0);
    await page.goto(`${url}/#/steering/endpoints/www.example.org/frankfurt-1`);
    await click(`Drain machine ${FRANKFURT}`);
    await sees(dialog, /Endpoints: api.example.org\/frankfurt-1, www.example.org\/frankfurt-1/);
    await confirm(`Drain machine ${FRANKFURT}`);
    for (const label of ["www", "api"]) await serves(label, GERMAN, WASHINGTON);
    await look("machine");
    await click("Undo");
    await confirm(`End drain of machine ${FRANKFURT}`);
    assert.deepEqual((await server.api("/api/v1/forced")).body, []);
    await server.api(`/api/v1/forced/drain?subject=${FRANKFURT}`, "POST");

    await click(`Replace machine ${FRANKFURT}`);
    await preview({ "Address 1": SUCCESSOR });
    await confirm();
    for (const label of ["www", "api"]) await serves(label, GERMAN, SUCCESSOR);
    await undo("frankfurt-2");
    await serves("api", GERMAN, WASHINGTON);
    await server.api(`/api/v1/forced/undrain?subject=${FRANKFURT}`, "POST");
  });

  await t.test("a machine is removed with its POP", async () => {
    await page.goto(`${url}/#/steering/endpoints/www.example.org/singapore-1`);
    await click(`Delete machine ${SINGAPORE}`);
    await confirm("Delete");
    assert.deepEqual(await listIds("pops"), ["frankfurt", "iad"]);
  });

  await t.test(
    "removing a name also removes the resources that only it used, and Undo restores them",
    async () => {
      await page.goto(`${url}/#/zones/example.org/steered`);
      await click("Remove api.example.org");
      await click("Also its unshared resources");
      await sees(dialog, /Deleted with it: policy api.example.org, pool api.example.org/);
      await look("prune");
      await confirm("Delete");
      assert.deepEqual(await listIds("pools"), ["www.example.org"]);
      await undo("api.example.org. is deleted");
      await serves("api", GERMAN, FRANKFURT);
    },
  );
});
