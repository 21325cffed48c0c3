// SPDX-License-Identifier: Apache-2.0
/** `dnssec: on` from a zone file to valid answers. test/slow/dnssec/operation.test.ts has all else. */
import assert from "node:assert/strict";
import { writeFileSync } from "node:fs";
import { test } from "node:test";
import { createSite, startTestDaemon, until, zoneText } from "../support/daemon.ts";
import { askSigned, keysOf, validate } from "../support/dnssec/validate.ts";
import { runVerb } from "../support/verbs.ts";

test("dnssec: on is all that a zone needs", async (t) => {
  const site = createSite(t, { zones: { "shop.test": { file: "zone", dnssec: "on" } } });
  site.write("zone", zoneText(1, "www A 192.0.2.1"));
  const { v4 } = await startTestDaemon(site);
  const keys = await until("it has a key", async () => {
    const found = await keysOf(v4, "shop.test.");
    return found.length === 1 && found;
  });
  for (const name of ["www.shop.test.", "nope.shop.test."]) {
    assert.equal(validate(await askSigned(v4, name, "A"), keys), null, name);
  }
  const { code, out } = await runVerb(site, "dnssec", "status", "shop.test");
  assert.equal(code, 0, out);
  assert.match(out, /^state +signing$[\s\S]*^ {2}nothing yet/m);
});

test("a zone created by API is already signed when the request to sign it returns", async (t) => {
  const site = createSite(t, { zones: {} });
  const server = await startTestDaemon(site);
  const added = await runVerb(
    site,
    "zone",
    "add",
    "shop.test",
    "--nameservers",
    "ns.invalid",
    "--socket",
    site.socket,
  );
  assert.equal(added.code, 0, added.err);
  const settings = { dnssec: "on" };
  const reply = await server.api("/api/v1/zones/shop.test/settings", "POST", { settings });
  assert.deepEqual([reply.status, (await keysOf(server.v4, "shop.test.")).length], [200, 1]);
  assert.deepEqual(reply.body.warnings, []);

  // A file in the place of the folder for its keys. The server still writes to that of the first zone.
  writeFileSync(site.path("state/dnssec/late.test"), "");
  await runVerb(
    site,
    "zone",
    "add",
    "late.test",
    "--nameservers",
    "ns.invalid",
    "--socket",
    site.socket,
  );
  const { body } = await server.api("/api/v1/zones/late.test/settings", "POST", { settings });
  assert.match(body.warnings.join(), /late\.test\. is not signed yet/);
  const again = await server.api("/api/v1/zones/late.test/settings", "POST", { settings });
  assert.deepEqual(again.body.warnings, body.warnings);
});
