// SPDX-License-Identifier: Apache-2.0
/** A produced catalog on a real server. Secondaries and clusters: test/slow/catalog-produced.test.ts. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { createSite, startTestDaemon, until, zoneText } from "../../../support/daemon.ts";

const CATALOG = "/api/v1/zones/catalog.example";

test("it follows the API and the files, refuses changes, and goes with its row", async (t) => {
  const zones = { "example.org": { file: "zone" } };
  const site = createSite(t, { zones, catalogs: { "catalog.example": {} } });
  site.write("zone", zoneText(1));
  const { api } = await startTestDaemon(site);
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

  site.configure({ zones: { ...zones, "b.test": { file: "zone" } } });
  assert.equal((await api("/api/v1/reload", "POST")).status, 200);
  assert.equal((await api(CATALOG)).status, 404);
});
