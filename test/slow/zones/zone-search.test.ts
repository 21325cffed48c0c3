// SPDX-License-Identifier: Apache-2.0
/** The search for zones, the pages of steered names, and large new zones, over the API. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { NEW_ZONE_BODY_MAX } from "../../../src/base/common/new-zone.ts";
import { createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { requesterOf, tokensOf } from "../../support/limited.ts";

const NAMES = Array.from({ length: 1200 }, (_, i) => `z${1000 + i}.test.`);
const STEERED = Array.from({ length: 300 }, (_, i) => `n${100 + i}`);
const BY_TYPE = ["AAAA", "A"].map((type) => ({ policy: "web", types: [type] }));

test("the API searches, pages and creates zones", async (t) => {
  const tokens = tokensOf({ tenant: [{ zones: ["z1500.test"] }] });
  const site = createSite(t, {
    node: { resolvers: ["127.0.0.1:9"], apiAccess: { tokens } },
    pops: { fra: { latitude: 50, longitude: 8 } },
    pools: { web: { endpoints: { one: { pop: "fra", v4: "192.0.2.80", v6: "2001:db8::80" } } } },
    maps: { world: { default: "EU" } },
    policies: { web: { pools: ["web"] } },
    zones: {
      ...Object.fromEntries(NAMES.map((name) => [name, { file: "zone" }])),
      "zz.test": { file: "breaks" },
      test: { file: "zone", steer: Object.fromEntries(STEERED.map((name) => [name, BY_TYPE])) },
    },
  });
  for (const file of ["zone", "breaks"]) site.write(file, zoneText(1));
  const server = await startTestDaemon(site);
  const search = async (query: string) => (await server.api(`/api/v1/zone-search?${query}`)).body;
  await until("all are loaded", async () => (await search("state=loaded")).matched === 1202);
  site.replace("breaks", zoneText(2, "a A x"));
  await until("one is stale", async () => (await search("state=stale")).matched === 1);

  await t.test(
    "pages list each zone once: the exact match first, then zones in trouble, then the rest",
    async () => {
      const found: string[] = [];
      for (
        let cursor = "", limit = 1;
        found.length === 0 || cursor !== "";
        limit = Math.min(10 * limit, 1000)
      ) {
        const page = await search(`find=TEST&limit=${limit}&cursor=${cursor}`);
        assert.deepEqual([page.total, page.matched, page.troubled], [1202, 1202, 1]);
        found.push(...page.zones.map(({ zone }) => zone));
        cursor = page.next;
      }
      assert.deepEqual(found, ["test.", "zz.test.", ...NAMES]);
      assert.equal((await server.api("/api/v1/zone-search?cursor=x")).status, 400);
    },
  );

  await t.test("a token learns nothing of other zones", async () => {
    const get = async (path: string) =>
      await requesterOf(server, "tenant")("GET", `/api/v1/${path}`);
    const none = { total: 1, matched: 0, troubled: 0, zones: [], next: "", mayCreate: false };
    assert.deepEqual((await get("zone-search?find=www.zz.test")).body, none);
    assert.equal((await get("zones/z1500.test")).body.access, "write");
    for (const part of ["steered", "transfers"])
      assert.equal((await get(`zones/test/${part}`)).status, 403);
  });

  await t.test("a page of steered names may end between the types of a name", async () => {
    const all = (await server.api("/api/v1/zones/test")).body.steered;
    const found: { owner: string; types: string[] }[] = [];
    for (let page = 0; page < 6; page += 1) {
      const cursor = page === 0 ? "" : `${found.at(-1)!.owner}+${found.at(-1)!.types[0]}`;
      found.push(
        ...(await server.api(`/api/v1/zones/test/steered?limit=101&cursor=${cursor}`)).body,
      );
    }
    assert.equal(found.length, 600);
    assert.deepEqual(found, all);
    assert.equal((await server.api("/api/v1/zones/test/steered?find=N25")).body.length, 20);
  });

  await t.test("a new zone may be larger than other bodies, up to its own limit", async () => {
    const create = (size: number) =>
      server.api("/api/v1/zones?dryRun=true", "POST", {
        zone: "new.example",
        text: zoneText(1, `;${"x".repeat(size)}`),
      });
    assert.equal((await create(NEW_ZONE_BODY_MAX - 1000)).body.contents.records, 3);
    // The server may close the connection while the body is still being sent.
    const refused = await create(NEW_ZONE_BODY_MAX).then(
      ({ status }) => status,
      ({ code }) => code,
    );
    assert.match(String(refused), /^(413|EPIPE|ECONNRESET)$/);
  });
});
