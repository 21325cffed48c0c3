// SPDX-License-Identifier: Apache-2.0
/** With default settings, standbys, fences and canaries do what their policy means. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { promisify } from "node:util";
import { parse } from "yaml";
import { createSite, startTestDaemon, untilPasses, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { findDaemon } from "../../support/peers/peers.ts";
import { runVerb } from "../../support/verbs.ts";

const [GERMAN, AMERICAN] = ["85.214.0.0/24", "8.8.8.0/24"];
const at = (pop, v4, v6?) => ({ endpoints: { a: { pop, v4, v6 } } });
const steer = { www: "standby", shop: "canary" };
const allowTransfer = ["127.0.0.1"];

const SECTIONS = {
  pops: { fra: { latitude: 50, longitude: 8 }, iad: { latitude: 39, longitude: -77 } },
  maps: { world: { database: "builtin", default: "EU" } },
  pools: {
    own: at("iad", "192.0.2.1"),
    sorry: at("fra", "192.0.2.2", "2001:db8::2"),
    eu: at("fra", "192.0.2.3"),
    us: at("iad", "192.0.2.4"),
    cdn: at("iad", "192.0.2.5"),
    mirror: at("iad", "192.0.2.3"),
  },
  policies: {
    standby: { pools: ["own", "sorry"] },
    fenced: { match: { EU: "eu", default: ["us", "eu"] }, fence: true },
    canary: { match: { NA: { "policy:fenced": 95, cdn: 5 }, default: "policy:fenced" } },
    mirror: { pool: "mirror" },
  },
  zones: {
    "plain.test": {
      file: "zone",
      steer: { ...steer, img: "mirror" },
      allowTransfer,
      transferSteered: "flatten",
    },
    "signed.test": { file: "zone", steer, allowTransfer, transferSteered: "flatten", dnssec: "on" },
    "alias.test": { file: "alias.zone", allowTransfer },
  },
};

test("clients get what the policy means", async (t) => {
  const site = createSite(t, SECTIONS);
  site.write("zone", zoneText(1, "www HTTPS 1 . ipv4hint=auto ipv6hint=auto"));
  site.write("alias.zone", zoneText(1, "@ ALIAS shop.plain.test.", "www ALIAS www.plain.test."));
  const { v4, api } = await startTestDaemon(site);
  const gets = (name, type, subnet, expected) =>
    untilPasses(`${name} ${type}`, async () =>
      assert.deepEqual(await ask(v4, name, type, subnet), expected),
    );

  await t.test("a standby gets no IPv6 clients while the first pool is healthy", async () => {
    for (const zone of ["plain.test", "signed.test", "alias.test"]) {
      await gets(`www.${zone}`, "A", GERMAN, ["192.0.2.1"]);
      assert.deepEqual(await ask(v4, `www.${zone}`, "AAAA", GERMAN), []);
    }
    assert.deepEqual(await ask(v4, "www.plain.test", "HTTPS"), ["1 . ipv4hint=192.0.2.1"]);
    const { out } = await runVerb(site, "explain", "www.plain.test", "AAAA");
    assert.match(out, /The pool that serves this client has no endpoint/);
  });

  await t.test(
    "secondaries get neither standby nor canary",
    { skip: !findDaemon("dig") },
    async () => {
      for (const zone of ["plain.test", "signed.test", "alias.test"]) {
        const args = ["@127.0.0.1", "-p", `${v4.port}`, zone, "AXFR"];
        const text = await untilPasses(`the transfer of ${zone}`, async () => {
          const { stdout } = await promisify(execFile)(findDaemon("dig")!, args);
          assert.match(stdout, /192\.0\.2\.4$/m);
          return stdout;
        });
        assert.match(text, /192\.0\.2\.3$/m);
        assert.doesNotMatch(text, /192\.0\.2\.[25]\b|2001:db8::2\b/);
        assert.doesNotMatch(text, /^www.*AAAA/m, "nor does the chain list the type");
      }
    },
  );

  await t.test("shares with unequal families are refused until the policy decides", async () => {
    const shares = { own: 90, sorry: 10 };
    const text = readFileSync(site.configFile, "utf8");
    const config = parse(text);
    config.policies.standby = { shares };
    site.write("unequal.yaml", JSON.stringify(config));
    const checked = await runVerb(site, "check", "--config", site.path("unequal.yaml"));
    assert.equal(checked.code, 1);
    assert.match(checked.out + checked.err, /error.*STEER_FAMILY/);

    site.write("azimuth.yaml", JSON.stringify(config));
    const reloaded = await runVerb(site, "reload");
    assert.equal(reloaded.code, 1);
    assert.match(reloaded.out + reloaded.err, /sorry has IPv6 addresses, and own has none/);
    site.write("azimuth.yaml", text);
    assert.equal((await runVerb(site, "reload")).code, 0);

    const put = (policy) =>
      api("/api/v1/resources/policies/standby?force=true", "PUT", { value: policy });
    const refused = await put({ shares });
    assert.equal(refused.status, 422, refused.text);
    assert.match(refused.text, /sorry has IPv6 addresses, and own has none/);
    assert.equal((await put({ shares, families: "apart" })).status, 200);
    await gets("www.plain.test", "AAAA", GERMAN, ["2001:db8::2"]);
  });

  await t.test("a drain names the addresses that other POPs keep", async () => {
    const { out, err } = await runVerb(site, "drain", "fra", "--dry-run", "--force");
    assert.match(out + err, /192\.0\.2\.3 is still in service as mirror\/a/);
  });

  await t.test("a canary does not remove the fence", async () => {
    await gets("shop.plain.test", "A", GERMAN, ["192.0.2.3"]);
    assert.equal((await runVerb(site, "force", "down", "eu", "--force")).code, 0);
    await gets("shop.plain.test", "A", GERMAN, []);
    assert.equal((await ask(v4, "shop.plain.test", "A", AMERICAN)).length, 1);
  });
});
