// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { createSite, zoneText } from "../../../support/daemon.ts";
import { runVerb } from "../../../support/verbs.ts";

test("an import fails if check refuses its result, which is printed all the same", async (t) => {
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

test("an empty file is no import that --strict accepts", async (t) => {
  const site = createSite(t, {});
  site.write("named.conf", "");
  const { code, err } = await runVerb(site, "import", "bind", "named.conf", "--strict");
  assert.equal(code, 1);
  assert.match(err, /^\(output\): the configuration has no zones$/m);
});
