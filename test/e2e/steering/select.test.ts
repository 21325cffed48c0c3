// SPDX-License-Identifier: Apache-2.0
/** Where a client goes, over the API: what DNS says, also right after that has changed. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { countryMmdb, createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";

test("select and redirect follow the DNS answer through a drain", async (t) => {
  const endpoints = {
    fra1: { pop: "fra", v4: "192.0.2.1" },
    iad1: { pop: "iad", v4: "192.0.2.2" },
  };
  const site = createSite(t, {
    pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } },
    pools: { web: { endpoints } },
    maps: { world: { country: "country.mmdb", default: "EU" } },
    policies: { nearest: { pool: "web" } },
    zones: { "example.org": { file: "org", steer: { www: "nearest" } } },
  });
  site.write("org", zoneText(7));
  site.write("country.mmdb", countryMmdb({ "44.0.0.0/9": "US", "85.0.0.0/8": "DE" }));
  const server = await startTestDaemon(site);
  const query = "name=www.example.org&client=85.0.0.1";
  const all = async () => {
    const { body } = await server.api(`/api/v1/select?${query}`);
    const { status, headers } = await server.api(`/api/v1/redirect?${query}&path=/a`);
    const dns = await ask(server.v4, "www.example.org", "A", "85.0.0.0/24");
    return [dns[0], body.endpoints?.[0]?.v4, status, headers.location];
  };
  const at = (address: string) => [address, address, 302, `https://${address}/a`];
  await until("the plans are in force", async () => (await all())[1] === "192.0.2.1");
  assert.deepEqual(await all(), at("192.0.2.1"));
  await server.api("/api/v1/forced/drain?subject=fra", "POST");
  await until("DNS follows", async () => (await all())[0] === "192.0.2.2");
  assert.deepEqual(await all(), at("192.0.2.2"));
});
