// SPDX-License-Identifier: Apache-2.0
/** With default settings an import is exact, or fails until its differences are accepted. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { createServer } from "node:net";
import { test } from "node:test";
import { parse } from "yaml";
import { collectSharedFiles } from "../../../src/cluster/client.ts";
import { createSite, startTestDaemon, untilPasses, zoneText } from "../../support/daemon.ts";
import { EXPORTS, route53List, route53Set } from "../../support/migration/exports.ts";
import { runVerb } from "../../support/verbs.ts";

const SECRET = "MTIzNDU2Nzg5MDEyMzQ1Njc4OTA=";

test("imports keep their answers, or name their differences", async (t) => {
  const [old, site] = [createSite(t, {}), createSite(t, {})];
  const listener = createServer((socket) => socket.destroy()).listen(0, "127.0.0.11");
  t.after(() => listener.close());
  await once(listener, "listening");

  old.write("common.inc", "spf TXT shared\n$INCLUDE zones/inner.inc\n");
  old.write("zones/inner.inc", Buffer.from('inner TXT "\xe4"\n', "latin1"));
  for (const name of ["a", "b"]) old.write(`zones/${name}`, zoneText(1, "$INCLUDE common.inc"));
  old.write(
    "named.conf",
    `key xfr { algorithm hmac-sha256; secret "${SECRET}"; }; acl provider { 192.0.2.0/24; };
    options { directory "${old.folder}"; notify no; blackhole { 198.51.100.0/24; };
      allow-transfer { !{ !provider; any; }; key xfr; }; };
    zone a.example { type primary; file "zones/a"; }; zone b.example { type primary; file "zones/b"; };`,
  );
  old.write(
    "bare",
    "@ SOA ns.example. m.example. 1 7200 1800 1209600 5\n@ NS ns.example.\nwww A 192.0.2.1\n",
  );
  old.write("whole", zoneText(1, `$INCLUDE ${old.path("zones/inner.inc")}`));
  old.write(
    "nsd.conf",
    `server: zonesdir: ${old.folder}
    zone: name: c.example zonefile: bare zone: name: d.example zonefile: whole`,
  );
  const inverted = (Id: string, IPAddress: string) => {
    const pace = { RequestInterval: 10, FailureThreshold: 1 };
    const check = { Type: "TCP", IPAddress, Port: listener.address().port, Inverted: true };
    return { Id, HealthCheckConfig: { ...check, ...pace } };
  };
  const HealthChecks = [inverted("open", "127.0.0.11"), inverted("shut", "127.0.0.12")];
  old.write("aws/checks.json", JSON.stringify({ HealthChecks }));
  const failover = (address: string, Failover: string, HealthCheckId: string) =>
    route53Set("www.", "A", address, { SetIdentifier: HealthCheckId, Failover, HealthCheckId });
  const sets = [
    failover("192.0.2.1", "PRIMARY", "open"),
    failover("192.0.2.2", "SECONDARY", "shut"),
  ];
  old.write("aws/zone.json", route53List(...sets).replaceAll("a.test", "e.example"));

  const importExactly = async (from: string, file: string) => {
    const { code, out, err } = await runVerb(site, "import", from, old.path(file));
    assert.equal(code, 0, err);
    site.write("imported.yaml", out);
    assert.ok("files" in collectSharedFiles(site.path("imported.yaml")), "apply takes it as it is");
    const { node: _, ...sections } = parse(out);
    return sections;
  };
  const bind = await importExactly("bind", "named.conf");
  const nsd = await importExactly("nsd", "nsd.conf");
  const aws = await importExactly("route53", "aws");
  for (const probe of Object.values(aws.probes))
    Object.assign(probe, { intervalMs: 200, timeoutMs: 100 });
  site.configure({ ...bind, ...aws, zones: { ...bind.zones, ...nsd.zones, ...aws.zones } });
  await startTestDaemon(site);
  const explain = async (...words: string[]) => (await runVerb(site, "explain", ...words)).out;

  await t.test("includes are found as BIND and NSD find them, and stay shared", async () => {
    for (const zone of ["a", "b"])
      assert.match(await explain(`spf.${zone}.example`, "TXT"), /"shared"/);
    for (const zone of ["a", "d"])
      assert.match(await explain(`inner.${zone}.example`, "TXT"), /"\\228"/);
    const copy = readFileSync(site.path(bind.zones["b.example"].file), "utf8");
    assert.match(copy, /^\$INCLUDE \.\.\/common\.inc$/m);
  });

  await t.test("access lists admit the same clients", async () => {
    assert.deepEqual(bind.zones["a.example"].allowTransfer, [
      { prefix: "192.0.2.0/24", key: "xfr" },
    ]);
    assert.match(await explain("spf.a.example", "TXT", "--client", "198.51.100.1"), /REFUSED/);
    assert.match(await explain("spf.a.example", "TXT", "--client", "198.51.101.1"), /"shared"/);
  });

  await t.test("a zone without $TTL keeps the default of NSD", async () => {
    assert.match(await explain("www.c.example"), /3600.*192\.0\.2\.1/);
  });

  await t.test("an inverted check takes out the endpoint that answers it", () =>
    untilPasses("both have their verdicts", async () => {
      const { out } = await runVerb(site, "endpoints", "--all");
      assert.match(out, /www-open.* down .*the probe has `invert`/);
      assert.match(out, /www-shut.* up /);
    }),
  );

  await t.test("the origin behind Cloudflare's proxy is published only on request", async () => {
    site.write("export", EXPORTS.cloudflare.text);
    for (const words of [
      ["add", "a.test", "--file", "export"],
      ["import", "a.test", "export"],
    ]) {
      const refused = await runVerb(site, "zone", ...words);
      assert.equal(refused.code, 1);
      assert.match(refused.err, /--accept-differences.*origin server: a\.test\. CNAME/s);
      const accepted = await runVerb(site, "zone", ...words, "--accept-differences");
      assert.equal(accepted.code, 0, accepted.err);
    }
  });
});
