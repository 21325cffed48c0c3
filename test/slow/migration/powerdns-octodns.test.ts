// SPDX-License-Identifier: Apache-2.0
/** The real octoDNS with its provider for PowerDNS creates and changes a zone. */
import assert from "node:assert/strict";
import { execFile, spawnSync } from "node:child_process";
import { test } from "node:test";
import { promisify } from "node:util";
import { stringify } from "yaml";
import { countryMmdb, createSite, startTestDaemon, until } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { startWeb } from "../../support/steering/daemon-web.ts";

const skip =
  spawnSync("sh", ["-c", "command -v octodns-sync"]).status !== 0 &&
  "needs octodns and octodns-powerdns (PyPI)";

const DKIM = `v=DKIM1\\; k=rsa\\; p=${"Ab1".repeat(130)}`;
const LOC = { lat_degrees: 52, lat_minutes: 22, lat_seconds: 23.5, lat_direction: "N" };
const LONGITUDE = { long_degrees: 4, long_minutes: 53, long_seconds: 32, long_direction: "E" };
const SIZES = { altitude: 2, size: 1, precision_horz: 10, precision_vert: 10 };

const STATIC = {
  "": [
    { type: "NS", values: ["ns1.example.net.", "ns2.example.net."] },
    { type: "MX", values: [{ preference: 10, exchange: "mail.example.org." }] },
    { type: "ALIAS", value: "mail.example.org." },
    { type: "CAA", values: [{ flags: 0, tag: "issue", value: "ca.example.net" }] },
    { type: "TXT", values: ["v=spf1 mx -all", "verify=abc"] },
  ],
  "*.apps": { type: "CNAME", value: "mail.example.org." },
  "key._domainkey": { type: "TXT", value: DKIM },
  _dmarc: { type: "TXT", value: "v=DMARC1\\; p=reject" },
  "_sip._tcp": {
    type: "SRV",
    value: { priority: 1, weight: 2, port: 5060, target: "mail.example.org." },
  },
  "_25._tcp.mail": {
    type: "TLSA",
    value: {
      certificate_usage: 3,
      selector: 1,
      matching_type: 1,
      certificate_association_data: "ab".repeat(32),
    },
  },
  mail: [
    { type: "A", values: ["192.0.2.25", "192.0.2.26"] },
    { type: "AAAA", value: "2001:db8::25" },
    { type: "SSHFP", value: { algorithm: 4, fingerprint_type: 2, fingerprint: "cd".repeat(32) } },
    { type: "LOC", value: { ...LOC, ...LONGITUDE, ...SIZES } },
    {
      type: "HTTPS",
      value: { svcpriority: 1, targetname: ".", svcparams: { alpn: ["h2", "h3"], port: 8443 } },
    },
  ],
  _dns: {
    type: "SVCB",
    value: { svcpriority: 1, targetname: "mail.example.org.", svcparams: { alpn: ["dot"] } },
  },
  "_ftp._tcp": {
    type: "URI",
    value: { priority: 10, weight: 1, target: "ftp://mail.example.org/pub" },
  },
  enum: {
    type: "NAPTR",
    value: {
      order: 10,
      preference: 100,
      flags: "U",
      service: "E2U+sip",
      regexp: "!^.*$!sip:a@example.org!",
      replacement: ".",
    },
  },
  back: { type: "PTR", value: "mail.example.org." },
  sub: [
    { type: "NS", values: ["ns1.example.net.", "ns2.example.net."] },
    { type: "DS", value: { key_tag: 1, algorithm: 13, digest_type: 2, digest: "ef".repeat(32) } },
  ],
};

const pool = (value: string, fallback?: string) => ({ values: [{ value }], fallback });
const weighted = {
  values: [
    { value: "127.0.0.1", weight: 9 },
    { value: "127.0.0.4", weight: 1 },
  ],
};

/** Only 127.0.0.1 answers the probe. */
const GEO = {
  type: "A",
  ttl: 30,
  values: ["127.0.0.1", "127.0.0.4"],
  dynamic: {
    pools: {
      lab: pool("127.0.0.2"),
      de: pool("127.0.0.3", "eu"),
      eu: pool("127.0.0.5"),
      rest: weighted,
    },
    rules: [
      { pool: "lab", subnets: ["81.1.0.0/16"] },
      { pool: "de", geos: ["EU-DE"] },
      { pool: "eu", geos: ["EU"] },
      { pool: "rest" },
    ],
  },
};

const twoPools = (type: string, us: string, value: string) => {
  const rules = [{ pool: "us", geos: ["NA-US"] }, { pool: "rest" }];
  return { type, value, dynamic: { pools: { us: pool(us), rest: pool(value) }, rules } };
};

test("octoDNS syncs twice, and then plans nothing", { skip }, async (t) => {
  const maps = { world: { country: "country.mmdb", default: "EU" } };
  const site = createSite(t, { maps, zones: {} });
  site.write(
    "country.mmdb",
    countryMmdb({ "81.0.0.0/8": "DE", "82.0.0.0/8": "FR", "83.0.0.0/8": "US" }),
  );
  const server = await startTestDaemon(site);
  const { port } = new URL(server.daemon.api[0]!);
  const providers = {
    files: {
      class: "octodns.provider.yaml.YamlProvider",
      directory: "./zones",
      enforce_order: false,
      escaped_semicolons: true,
    },
    azimuth: {
      class: "octodns_powerdns.PowerDnsProvider",
      host: "127.0.0.1",
      port,
      api_key: "any",
      notify: true,
      timeout: 100,
    },
  };
  const zones = { "example.org.": { sources: ["files"], targets: ["azimuth"] } };
  site.write("octodns.yaml", stringify({ providers, zones }));
  const octodns = async (...flags: readonly string[]): Promise<string> => {
    const args = ["--config-file", "octodns.yaml", "--force", ...flags];
    return (await promisify(execFile)("octodns-sync", args, { cwd: site.folder })).stderr;
  };
  const sync = async (records: object): Promise<void> => {
    site.write(
      "zones/example.org.yaml",
      stringify(records, { version: "1.1", aliasDuplicateObjects: false }),
    );
    assert.match(await octodns("--doit"), /[1-9]\d* total changes/);
    assert.match(await octodns(), /No changes were planned/);
  };
  const answer = async (label: string, type: string, client = "84.0.0.0") =>
    (await ask(server.v4, `${label}example.org`, type, `${client}/24`)).join();

  const v6 = twoPools("AAAA", "2001:db8::1", "2001:db8::2");
  const alias = twoPools("CNAME", "us.example.net.", "rest.example.net.");
  await sync({ ...STATIC, geo: GEO, v6, alias, swap: { type: "A", value: "192.0.2.1" } });
  assert.equal(await answer("", "A"), "192.0.2.25,192.0.2.26");
  assert.equal(await answer("_dmarc.", "TXT"), '"v=DMARC1; p=reject"');
  assert.equal(
    (await answer("key._domainkey.", "TXT")).replace('" "', ""),
    `"${DKIM.replaceAll("\\", "")}"`,
  );
  const clients = ["81.1.0.0", "81.0.0.0", "82.0.0.0"];
  const answers = () => Promise.all(clients.map((client) => answer("geo.", "A", client)));
  assert.deepEqual(await answers(), ["127.0.0.2", "127.0.0.3", "127.0.0.5"]);
  assert.equal(await answer("v6.", "AAAA", "83.0.0.0"), "2001:db8::1");
  assert.equal(await answer("alias.", "CNAME", "83.0.0.0"), "us.example.net.");
  assert.equal(await answer("alias.", "CNAME"), "rest.example.net.");
  let light = 0;
  for (let i = 0; i < 250; i += 1)
    light += Number((await answer("geo.", "A", `83.0.${i}.0`)) === "127.0.0.4");
  assert.ok(
    light > 8 && light < 50,
    `${light} of 250 networks get the value with a tenth of the weight`,
  );

  const web = await startWeb(t);
  const probe = {
    kind: "tcp",
    port: web.port,
    intervalMs: 200,
    timeoutMs: 150,
    retries: 0,
    rise: 1,
  };
  site.configure({ maps, zones: {}, probes: { octodns: probe } });
  assert.equal((await server.api("/api/v1/reload", "POST")).status, 200);
  const { back: _, ...fewer } = STATIC;
  const swap = twoPools("A", "127.0.0.1", "127.0.0.6");
  await sync({
    ...fewer,
    geo: { ...GEO, ttl: 20 },
    v6: { type: "AAAA", value: "2001:db8::3" },
    swap,
  });
  const gone = [await answer("back.", "PTR"), await answer("alias.", "CNAME")];
  assert.deepEqual([...gone, await answer("v6.", "AAAA")], ["", "", "2001:db8::3"]);
  assert.equal(await answer("swap.", "A", "83.0.0.0"), "127.0.0.1");
  await until("all rules fall back to the value that is up", async () =>
    (await answers()).every((one) => one === "127.0.0.1"),
  );
});
