// SPDX-License-Identifier: Apache-2.0
/**
 * OpenTofu with the provider mmianl/powerdns, and an `operate` token. The configuration has each
 * resource and data source that the provider's manual shows for an authoritative server, except
 * views. CI replays only the requests (test/support/migration/powerdns-scenes.ts).
 */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { hash } from "node:crypto";
import { existsSync, globSync } from "node:fs";
import { join } from "node:path";
import { promisify } from "node:util";
import { createSite, type Site, startTestDaemon } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { longTest } from "../../support/long.ts";
import { clientOf, KEY } from "../../support/migration/powerdns-client.ts";

const HOME = process.env["AZIMUTH_TEST_TERRAFORM"] ?? "/opt/azimuth-terraform";
const [TOFU, PROVIDER] = [join(HOME, "bin/tofu"), join(HOME, "provider")];
const hasProvider = globSync(`${PROVIDER}/terraform-provider-powerdns*`).length > 0;
const skip =
  (!hasProvider && "needs a release of the provider mmianl/powerdns") ||
  (!existsSync(TOFU) && "no tofu here: scripts/install-peers.sh --terraform");

const ZONE = "shop.example.";
const SERVERS = ["a.ns.example.", "b.ns.example."];
const TEMPLATE = ["template.ns.example."];
const zone = reference("powerdns_zone.shop.name");

/** Name below the zone, type and contents. */
const RECORDS = [
  ["", "NS", ...SERVERS],
  ["", "MX", "10 mx1.shop.example.", "20 mx2.shop.example."],
  ["", "TXT", '"v=spf1 -all"', '"site=7"'],
  ["", "ALIAS", "web.shop.example."],
  ["web.", "AAAA", "2001:db8::80", "2001:db8::81"],
  ["web.", "SSHFP", `4 2 ${"5a".repeat(32)}`],
  ["web.", "HINFO", '"arm64" "Debian"'],
  ["web.", "LOC", "48 8 14.500 N 11 34 31.000 E 519.00m 1.00m 10000.00m 10.00m"],
  ["www.", "CNAME", "web.shop.example."],
  ["_imaps._tcp.", "SRV", "0 1 993 mx1.shop.example."],
  ["lab.", "NS", "ns.lab.example."],
] as const;

function reference(expression: string): string {
  return `\${${expression}}`;
}

const makeSecret = (version: number) => Buffer.alloc(32, version).toString("base64");
const after = (...resources: string[]) => ({ depends_on: resources });

/** `version` changes an address, name servers, an account and two secrets. */
function describeResources(version: number) {
  const records = RECORDS.map(([label, type, ...records]) => [
    `${type}_${label.replaceAll(".", "")}`,
    { zone, name: label + ZONE, type, ttl: 600, records },
  ]);
  const address = { zone, type: "A", ttl: 60, records: [`192.0.2.${version}`] };
  const reverse = { kind: "Master", nameservers: SERVERS.slice(0, version) };
  const pointer = (id: string, ip_address: string) => {
    const reverse_zone = reference(`powerdns_reverse_zone.${id}.name`);
    return { ip_address, reverse_zone, hostname: `web.${ZONE}`, ttl: 60 };
  };
  const times = { ttl: 900, refresh: 7200, retry: 900, expire: 604_800, minimum: 120 };
  const triggers = { web: reference('join(" ", powerdns_record.web.records)') };
  const algorithm = "hmac-sha256";
  return {
    powerdns_tsigkey: {
      made: { name: "made", algorithm },
      given: { name: "given", algorithm, key: makeSecret(version) },
      hidden: { name: "hidden", algorithm, key_wo: makeSecret(version), key_wo_version: version },
    },
    powerdns_zone: {
      shop: {
        name: ZONE,
        kind: "Master",
        account: `team${version}`,
        soa_edit_api: "DEFAULT",
        master_tsig_key_ids: [reference("powerdns_tsigkey.made.id")],
      },
      copy: { name: "copy.example.", kind: "Slave", masters: ["127.0.0.1:1"] },
      member: { name: "member.example.", kind: "Master", catalog: "catalog.example." },
      ecdsa: { name: "ecdsa.example.", kind: "Native" },
      rsa: { name: "rsa.example.", kind: "Native" },
    },
    powerdns_record: {
      ...Object.fromEntries(records),
      web: { ...address, name: `web.${ZONE}`, comments: ["front", "by tofu"] },
      spare: { ...address, name: `spare.${ZONE}`, disabled: true },
    },
    powerdns_record_soa: {
      shop: { zone, name: zone, mname: SERVERS[0], rname: `dns.${ZONE}`, ...times },
    },
    powerdns_reverse_zone: {
      v4: { ...reverse, cidr: "192.0.2.0/24" },
      v6: { ...reverse, cidr: "2001:db8::/32" },
    },
    powerdns_ptr_record: { v4: pointer("v4", "192.0.2.1"), v6: pointer("v6", "2001:db8::80") },
    powerdns_zone_metadata: {
      notify: { zone, kind: "ALSO-NOTIFY", metadata: ["127.0.0.1:1"] },
      transfer: { zone, kind: "ALLOW-AXFR-FROM", metadata: ["2001:db8::/48"] },
    },
    powerdns_zone_cryptokey: {
      ecdsa: { zone: reference("powerdns_zone.ecdsa.name"), keytype: "csk", algorithm: "ecdsa256" },
      rsa: {
        zone: reference("powerdns_zone.rsa.name"),
        keytype: "ksk",
        algorithm: "rsasha256",
        bits: 2048,
      },
    },
    powerdns_zone_notify: { shop: { zone, triggers } },
    powerdns_zone_rectify: { shop: { zone, triggers } },
  };
}

const DATA = {
  powerdns_tsigkey: { made: { id: reference("powerdns_tsigkey.made.id") } },
  powerdns_zone: { shop: { name: zone, ...after("powerdns_record.web") } },
  powerdns_record: {
    web: { zone, name: `web.${ZONE}`, type: "A", ...after("powerdns_record.web") },
  },
  powerdns_record_soa: { shop: { zone, name: zone, ...after("powerdns_record_soa.shop") } },
  powerdns_reverse_zone: { v4: { cidr: "192.0.2.0/24", ...after("powerdns_reverse_zone.v4") } },
  powerdns_zone_metadata: {
    notify: { zone, kind: "ALSO-NOTIFY", ...after("powerdns_zone_metadata.notify") },
  },
  powerdns_zone_metadata_list: { shop: { zone, ...after("powerdns_zone_metadata.notify") } },
  powerdns_zone_cryptokeys: { ecdsa: { zone: reference("powerdns_zone_cryptokey.ecdsa.zone") } },
};

const OUTPUT = {
  secrets: {
    value: ["powerdns_tsigkey.made.key", "data.powerdns_tsigkey.made.key"].map(reference),
    sensitive: true,
  },
  addresses: { value: reference("data.powerdns_record.web.records") },
};

/** A working folder with its own state. `run` rejects unless the exit code is 0. */
function createProject(site: Site, name: string, url: string) {
  const overrides = `dev_overrides { "mmianl/powerdns" = "${PROVIDER}" }`;
  site.write("tofurc", `provider_installation {\n${overrides}\n}\n`);
  const terraform = { required_providers: { powerdns: { source: "mmianl/powerdns" } } };
  const env = { HOME: site.folder, TF_CLI_CONFIG_FILE: site.path("tofurc"), PDNS_SERVER_URL: url };
  const run = async (words: string, token = KEY): Promise<string> => {
    const options = { cwd: site.path(name), env: { ...env, PDNS_API_KEY: token } };
    return (await promisify(execFile)(TOFU, [...words.split(" "), "-no-color"], options)).stdout;
  };
  const apply = (blocks: object, more = ""): Promise<string> => {
    site.write(`${name}/main.tf.json`, JSON.stringify({ terraform, ...blocks }));
    return run(`apply -auto-approve ${more}`.trim());
  };
  return { run, apply };
}

longTest("OpenTofu manages zones, records and keys", { skip }, async (t) => {
  const tokens = {
    tofu: { role: "operate", sha256: hash("sha256", KEY) },
    viewer: { role: "read", sha256: hash("sha256", "viewer") },
  };
  const node = { apiAccess: { tokens, loopbackRole: undefined }, requireForce: undefined };
  const sections = {
    zoneTemplate: { nameservers: TEMPLATE },
    signing: { rsa: { algorithm: "rsasha256" } },
    keys: { own: { secret: makeSecret(9) } },
    zones: {},
  };
  const site = createSite(t, { node, ...sections });
  const server = await startTestDaemon(site);
  const url = server.daemon.api.find((address) => address.startsWith("http://"))!;
  const pdns = clientOf(url);
  // The search for the parents of signed zones stays on this server.
  site.configure({ node: { ...node, resolvers: [`127.0.0.1:${server.v4.port}`] }, ...sections });
  assert.equal((await pdns("POST /api/v1/reload")).status, 200);

  const project = createProject(site, "main", url);
  const describe = (version: number) => ({
    resource: describeResources(version),
    data: DATA,
    output: OUTPUT,
  });
  const readSecret = async (id: string) => (await pdns(`GET /tsigkeys/${id}.`)).body.key;

  for (const version of [1, 2]) {
    await t.test(`version ${version} is served, and the next plan is empty`, async () => {
      await project.apply(describe(version));
      await project.run("plan -detailed-exitcode");

      assert.deepEqual((await ask(server.v4, ZONE, "NS")).toSorted(), SERVERS);
      assert.deepEqual(await ask(server.v4, `web.${ZONE}`), [`192.0.2.${version}`]);
      assert.deepEqual(await ask(server.v4, `spare.${ZONE}`), []);
      assert.deepEqual(await ask(server.v4, "1.2.0.192.in-addr.arpa", "PTR"), [`web.${ZONE}`]);
      assert.equal(await readSecret("hidden"), makeSecret(version));

      const { secrets, addresses } = JSON.parse(await project.run("output -json"));
      const made = await readSecret("made");
      assert.equal(Buffer.from(made, "base64").length, 32);
      assert.deepEqual([secrets.value, addresses.value], [[made, made], [`192.0.2.${version}`]]);
    });
  }

  await t.test("the name servers can be replaced", async () => {
    await project.apply(describe(2), "-replace=powerdns_record.NS_");
    assert.deepEqual((await ask(server.v4, ZONE, "NS")).toSorted(), SERVERS);
  });

  await t.test("a token that cannot read secrets can plan the keys", async () => {
    await project.run("plan -detailed-exitcode -exclude=data.powerdns_tsigkey.made", "viewer");
  });

  await t.test("what the server cannot do fails with its cause", async () => {
    const standby = { keytype: "zsk", active: false, published: false };
    const refused = createProject(site, "refused", url).apply({
      data: { powerdns_tsigkey: { own: { id: "own." } } },
    });
    await assert.rejects(refused, /secret\s+of\s+own\.\s+comes\s+from/);

    const resource = {
      powerdns_zone: { catalog: { name: "catalog.example.", kind: "Producer" } },
      powerdns_zone_cryptokey: { standby: { zone: "ecdsa.example.", ...standby } },
      powerdns_zone_metadata: {
        auto: { zone: "member.example.", kind: "ALLOW-AXFR-FROM", metadata: ["AUTO-NS"] },
      },
    };
    await assert.rejects(createProject(site, "refused", url).apply({ resource }), (error) => {
      const text = String(error).replaceAll(/\s+/g, " ");
      for (const cause of [/a Producer needs/, /must be active/, /AUTO-NS/])
        assert.match(text, cause);
      return true;
    });
  });

  await t.test("destroy leaves nothing", async () => {
    await project.run("destroy -auto-approve");
    assert.deepEqual((await pdns("GET /zones")).body, []);
    assert.equal((await pdns("GET /tsigkeys")).body.length, 1);
  });
});
