// SPDX-License-Identifier: Apache-2.0
/** A change that would fill the table is refused before it is stored, and what does not fit holds up nothing else. */
import assert from "node:assert/strict";
import { type TestContext, test } from "node:test";
import {
  countryMmdb,
  createSite,
  startTestDaemon,
  until,
  untilPasses,
  zoneText,
} from "../support/daemon.ts";
import { ask } from "../support/daemon-client.ts";
import { longTest } from "../support/long.ts";
import { clientOf, dynamicContent, poolOf, replace } from "../support/migration/powerdns-client.ts";
import { runVerb } from "../support/verbs.ts";

const SHORTAGE = /needs about [\d.]+ [KM]iB of the table, but only [\d.]+ [KM]iB are free/;
/** The data of a TXT record with 50 kB. */
const TEXT = Array.from({ length: 200 }, () => `"${"x".repeat(250)}"`).join(" ");

const listTexts = (length: number, stem = "h"): string[] =>
  Array.from({ length }, (_, i) => `${stem}${i} TXT ${TEXT}`);

const sections = (more: { maps?: object; policies?: object; steer?: object } = {}) => ({
  node: { watch: false, limits: { tableMiB: 16 } },
  pops: { fra: { latitude: 50, longitude: 8 } },
  maps: { world: { default: "EU" }, ...more.maps },
  pools: {
    web: { endpoints: { f1: { pop: "fra", v4: "192.0.2.1" } } },
    shop: { endpoints: { f1: { pop: "fra", v4: "198.51.100.1" } } },
  },
  policies: {
    web: { map: "world", pool: "web" },
    shop: { map: "world", pool: "shop" },
    ...more.policies,
  },
  zones: {
    "own.test": { file: "own", steer: { www: "web" } },
    "customer.test": { file: "customer", steer: { www: "shop", ...more.steer } },
  },
});

/** By default the customer has half of the table. */
async function start(t: TestContext, texts = 160) {
  const site = createSite(t, sections());
  site.write("own", zoneText(1));
  site.write("customer", zoneText(1, ...listTexts(texts)));
  const server = await startTestDaemon(site);
  const run = async (words: string, expected = 0): Promise<string> => {
    const { code, out, err } = await runVerb(site, ...words.split(" "));
    assert.equal(code, expected, `${words}: ${out}${err}`);
    return out + err;
  };

  let host = 10;
  const assertSteeringChanges = async (): Promise<void> => {
    host += 1;
    await run(`endpoint set web/f1 v4=192.0.2.${host}`);
    assert.deepEqual(await ask(server.v4, "www.own.test."), [`192.0.2.${host}`]);
  };
  return { site, server, run, assertSteeringChanges };
}

test("every interface refuses a change that does not fit the table, and stores nothing", async (t) => {
  const { site, server, run, assertSteeringChanges } = await start(t, 260);
  const powerDns = clientOf(server.daemon.api[0]!);
  const patch = (...rrsets: object[]) => powerDns("PATCH /zones/own.test.", { rrsets });
  const textSets = (length: number, stem: string) =>
    Array.from({ length }, (_, i) => replace(`${stem}${i}.own.test.`, "TXT", TEXT));
  const history = await run("changes");

  site.write("large", zoneText(2, ...listTexts(70)));
  assert.match(await run("zone add new.test --file large", 1), SHORTAGE);
  assert.match(await run("zone import own.test large", 1), SHORTAGE);
  assert.match((await patch(...textSets(70, "h"))).text, SHORTAGE);

  // These 3 GB could never fit. They are refused by their size, before they are made.
  const NEVER = /line \d+: its records need more than the 16 MiB .* node\.limits\.tableMiB/;
  const text = zoneText(2, `$GENERATE 1-65000 g$ TXT ${TEXT}`);
  for (const [path, body] of [
    ["zones", { zone: "new.test", text }],
    ["zones?dryRun=true", { zone: "new.test", text }],
    ["zones/own.test/import", { text }],
    ["zones/own.test/import?dryRun=true", { text }],
    ["servers/localhost/zones", { name: "new.test.", kind: "Native", zone: text }],
  ] as const) {
    const reply = await server.api(`/api/v1/${path}`, "POST", body);
    assert.equal(reply.status, 422, reply.text);
    assert.match(reply.text, NEVER);
  }
  site.write("huge", text);
  assert.match(await run("zone add new.test --file huge", 1), NEVER);
  assert.match(await run("zone import own.test huge", 1), NEVER);
  assert.match(await run("zone check new.test huge", 1), /ZONE_TOO_LARGE/);

  const map = await server.api("/api/v1/resources/maps/all", "PUT", {
    value: { database: "builtin" },
  });
  assert.equal(map.status, 422, map.text);
  assert.match(map.text, SHORTAGE);

  const pools = { a: poolOf("192.0.2.7"), b: poolOf("192.0.2.8") };
  const rules = [{ pool: "a", geos: ["EU"] }, { pool: "b" }];
  const dynamic = await patch(replace("geo.own.test.", "LUA", dynamicContent("A", pools, rules)));
  assert.equal(dynamic.status, 422);
  assert.match(dynamic.text, SHORTAGE);
  assert.equal(await run("changes"), history);

  // Small zones fill the table as far as it lets them. Each that is accepted is served.
  for (const count of [20, 1]) {
    site.write("part", zoneText(1, ...listTexts(count)));
    for (let i = 0; ; i += 1) {
      assert.ok(i < 30, "the table has an end");
      const { code, out, err } = await runVerb(
        site,
        "zone",
        "add",
        `z${count}-${i}.test`,
        "--file",
        "part",
      );
      if (code === 0) continue;
      assert.match(out + err, SHORTAGE);
      break;
    }
  }
  assert.match(await run("zone set z20-0.test --dnssec on", 1), SHORTAGE);
  await assertSteeringChanges();
  await run("endpoint add web/f2 pop=fra v4=192.0.2.99");
  await run("zone remove z20-0.test");
  assert.equal((await patch(...textSets(5, "h"))).status, 204);
});

test("a steered zone that does not fit the table does not block other steering", async (t) => {
  const { site, server, run, assertSteeringChanges } = await start(t);
  site.write("customer", zoneText(2, ...listTexts(200, "other")));
  assert.match(await run("reload", 1), /TABLE_FULL/);
  await assertSteeringChanges();

  // Now it comes with a policy of its own, and neither is served without the other.
  const policies = { blog: { map: "world", pool: "shop" } };
  site.configure(sections({ policies, steer: { blog: "blog" } }));
  assert.match(await run("reload", 1), /TABLE_FULL/);
  await assertSteeringChanges();
  assert.deepEqual(await ask(server.v4, "www.customer.test."), ["198.51.100.1"]);
  assert.match((await runVerb(site, "status")).out, /TABLE_FULL/);

  site.write("customer", zoneText(3));
  await run("reload");
  assert.deepEqual(await ask(server.v4, "blog.customer.test."), ["198.51.100.1"]);
});

longTest(
  "a map that does not fit the table does not block other steering, also after a restart",
  async (t) => {
    const { site, server, run, assertSteeringChanges } = await start(t, 60);
    const more = {
      maps: { all: { database: "builtin" } },
      policies: { geo: { map: "all", match: { EU: "web", default: "shop" } } },
      steer: { geo: "geo" },
    };
    const askFromEurope = (at = server) => ask(at.v4, "geo.customer.test.", "A", "85.214.0.0/24");
    site.configure(sections(more));
    assert.match(await run("reload", 1), /TABLE_FULL.*map all/);
    assert.deepEqual(await askFromEurope(), []);

    await assertSteeringChanges();
    await until("its names are served", async () => `${await askFromEurope()}` === "198.51.100.1");
    assert.match((await runVerb(site, "troubles")).out, /map all: .*needs about/);
    await assertSteeringChanges();

    await server.stop();
    const again = await startTestDaemon(site);
    await until(
      "it takes changes",
      async () => (await runVerb(site, "endpoint", "set", "web/f1", "v4=192.0.2.50")).code === 0,
    );
    assert.deepEqual(await ask(again.v4, "www.own.test."), ["192.0.2.50"]);

    await again.stop();
    site.configure({ ...sections(more), node: { watch: false } });
    const larger = await startTestDaemon(site);
    await until("the map is used", async () => `${await askFromEurope(larger)}` === "192.0.2.50");
  },
);

longTest("a map that has outgrown the table keeps its served version", async (t) => {
  const { site, server, run, assertSteeringChanges } = await start(t, 60);
  const policies = { geo: { map: "all", match: { EU: "web", default: "shop" } } };
  const configure = (all: object) =>
    site.configure(sections({ maps: { all }, policies, steer: { geo: "geo" } }));
  const askFromEurope = (at = server) => ask(at.v4, "geo.customer.test.", "A", "44.0.0.0/24");
  site.write("small.mmdb", countryMmdb({ "44.0.0.0/8": "DE", "2a00::/16": "DE" }));
  configure({ database: "small.mmdb" });
  await run("reload");

  configure({ database: "builtin" });
  assert.match(await run("reload", 1), /TABLE_FULL.*map all/);
  await assertSteeringChanges();
  assert.deepEqual(await askFromEurope(), ["192.0.2.11"]);

  await server.stop();
  const again = await startTestDaemon(site);
  await untilPasses("it takes changes", () => run("endpoint set web/f1 v4=192.0.2.50"));
  assert.deepEqual(await askFromEurope(again), ["192.0.2.50"]);
});
