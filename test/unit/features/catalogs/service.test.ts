// SPDX-License-Identifier: Apache-2.0
/** A produced catalog on a real server. Secondaries and clusters: test/slow/zones/catalog-produced.test.ts. */
import assert from "node:assert/strict";
import { globSync, rmSync } from "node:fs";
import { test } from "node:test";
import { createSite, startTestDaemon, until, zoneText } from "../../../support/daemon.ts";

const CATALOG = "/api/v1/zones/catalog.example";

test("a catalog follows the API and the files, refuses edits, and is removed with its configuration", async (t) => {
  const zones = { "example.org": { file: "zone" } };
  const site = createSite(t, { zones, catalogs: { "catalog.example": {} } });
  site.write("zone", zoneText(1));
  let { api, stop } = await startTestDaemon(site);
  const lists = (...wanted: string[]) =>
    until(`it lists ${wanted}`, async () => {
      const sets: { type: string; data: string[] }[] = (await api(`${CATALOG}/records`)).body;
      const found = sets.filter(({ type, data }) => type === "PTR" || data[0] === '"blue"');
      assert.deepEqual(found.flatMap(({ data }) => data).sort(), wanted);
      return true;
    });
  await lists("example.org.");
  const made = {
    zone: "a.test",
    nameservers: ["ns.invalid"],
    settings: { catalogGroups: ["blue"] },
  };
  assert.equal((await api("/api/v1/zones", "POST", made)).status, 201);
  await lists('"blue"', "a.test.", "example.org.");

  const version = `${CATALOG}/records/version.catalog.example/TXT`;
  assert.match((await api(version, "DELETE")).body.detail, /the zone is a catalog/);
  assert.equal((await api(CATALOG, "DELETE")).status, 422);
  assert.equal(
    (await api("/api/v1/zones", "POST", { ...made, zone: "catalog.example" })).status,
    409,
  );

  await t.test("after the loss of the store the catalog waits for a reload", async () => {
    await stop();
    for (const file of globSync(site.path("state/store.db*"))) rmSync(file);
    ({ api, stop } = await startTestDaemon(site));
    assert.equal((await api("/api/v1/zones", "POST", { ...made, zone: "c.test" })).status, 201);
    assert.match((await api("/readyz")).text, /catalog.example. is held back/);
    assert.equal((await api(CATALOG)).status, 404);
    await api("/api/v1/reload", "POST");
    await lists('"blue"', "c.test.", "example.org.");
    assert.doesNotMatch((await api("/readyz")).text, /held back/);
  });

  site.configure({ zones: { ...zones, "b.test": { file: "zone" } } });
  assert.equal((await api("/api/v1/reload", "POST")).status, 200);
  assert.equal((await api(CATALOG)).status, 404);
});
