// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import type { Terminal } from "../../../../src/runtime/terminal/terminal.ts";
import { createSite, zoneText } from "../../../support/daemon.ts";
import { runVerb, runVerbAt } from "../../../support/verbs.ts";

test("an import fails if check refuses its result, which is still printed", async (t) => {
  const site = createSite(t, {});
  const run = (more: string) => {
    const zone = `zone: name: a.example zonefile: ${site.path("a.zone")}`;
    site.write("nsd.conf", `server: ip-address: 127.0.0.1\n${zone}\n${more}`);
    return runVerb(site, "import", "nsd", "nsd.conf");
  };
  site.write("a.zone", zoneText(1, "www A 192.0.2.300"));
  const badZone = await run("");
  assert.equal(badZone.code, 1);
  assert.match(badZone.out, /a\.example:/);
  assert.match(badZone.err, /a\.zone:5:.* error .*`azimuth check` refuses it/s);
  site.write("a.zone", zoneText(1));
  assert.deepEqual(await run("").then(({ code, err }) => [code, err]), [
    0,
    "Zones: 1 exact, 0 not exact, 0 lost.\n",
  ]);
  const badKey = await run('key: name: k secret: "not+base64!"');
  assert.equal(badKey.code, 1);
  assert.match(badKey.err, /^\(output\):\d+:\d+ error /m);
  assert.doesNotMatch(badKey.err, /not\+base64/);
});

test("the import of an empty file fails", async (t) => {
  const site = createSite(t, {});
  site.write("named.conf", "");
  const { code, err } = await runVerb(site, "import", "bind", "named.conf");
  assert.equal(code, 1);
  assert.match(err, /^\(output\): the configuration has no zones$/m);
});

function createImporter(t: TestContext, zone: string) {
  const site = createSite(t, {});
  site.write("a.zone", zone);
  site.write("b.zone", zoneText(1));
  const zones = ["a", "b"].map((name) => [`${name}.example`, site.path(`${name}.zone`)]);
  const nsd = zones.map(([name, file]) => `zone: name: ${name} zonefile: ${file}\n`);
  const bind = zones.map(([name, file]) => `zone ${name} { type primary; file "${file}"; };`);
  site.write("nsd.conf", `server: ip-address: 127.0.0.1\n${nsd.join("")}`);
  site.write("bind.conf", `options { allow-transfer { none; }; }; ${bind.join("")}`);
  const run = (from: string, own: Partial<Terminal> = {}) =>
    runVerbAt(site, own, ["import", from, `${from}.conf`]);
  return { site, run };
}

test("a zone is not exact if a warning changes its answers, also in an included file", async (t) => {
  const { site, run } = createImporter(t, zoneText(1, "$INCLUDE part"));
  site.write("part", "www 60 A 192.0.2.1\nwww 30 A 192.0.2.2\n");
  const mixed = await run("nsd");
  assert.equal(mixed.code, 1);
  assert.match(
    mixed.err,
    /zone a.example: some answers change.*warning ZONE_TTL_MIXED .*1 exact, 1 not/s,
  );

  site.write("part", "www A 192.0.2.1\nwww A 192.0.2.1\n");
  const harmless = await run("nsd");
  assert.equal(harmless.code, 0);
  assert.match(harmless.err, /warning ZONE_DUPLICATE .*Zones: 2 exact/s);

  site.write(
    "a.zone",
    "@ SOA ns.example. mail.example. 1 7200 1800 1209600 60\n@ NS ns.example.\n",
  );
  assert.match((await run("bind")).err, /ZONE_TTL_UNSET.*Zones: 2 exact/s);
});

test("originals-stay: stray records are left out of a copy, by name", async (t) => {
  const records = `www CNAME cdn.example.net.\nwww MX 10 mx.example.net.\n@ CNAME cdn.example.net.
two CNAME a.example.net.\ntwo CNAME b.example.net.\nkept A 192.0.2.1`;
  const { site, run } = createImporter(t, zoneText(1, records));
  const { code, out, err } = await run("nsd");
  assert.equal(code, 1);
  assert.deepEqual(err.match(/\S+ \S+(?: 10)? \S+(?= is left out)/g)!.sort(), [
    "a.example. CNAME cdn.example.net.",
    "two.a.example. CNAME b.example.net.",
    "www.a.example. MX 10 mx.example.net.",
  ]);
  assert.match(err, /Zones: 1 exact, 1 not exact, 0 lost. Names in them: 0 approximated, 3 lost/);
  assert.equal(readFileSync(site.path("a.zone"), "utf8"), zoneText(1, records));

  site.write("imported.yaml", out);
  assert.equal((await runVerb(site, "check", "imported.yaml")).code, 0);
  assert.match(readFileSync(site.path("azimuth-zones/a.example.zone"), "utf8"), /^kept\..*192/m);
});

test("a terminal shows each step in one line, which is gone before the report", async (t) => {
  const { err } = await createImporter(t, zoneText(1)).run("nsd", { errIsTerminal: true });
  const steps = err.replaceAll("\x1b[K", "").split("\r");
  assert.match(steps[1]!, /^reading .*nsd\.conf$/);
  assert.deepEqual(steps.slice(2), [
    "checking the result",
    "Zones: 2 exact, 0 not exact, 0 lost.\n",
  ]);
});
