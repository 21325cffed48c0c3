// SPDX-License-Identifier: Apache-2.0
/**
 * Real ACME clients get a certificate from Pebble. They send the challenge to one server of a cluster
 * by the PowerDNS API, with a token that may write nothing else, and Pebble asks another server.
 */
import assert from "node:assert/strict";
import { execFile, spawn, spawnSync } from "node:child_process";
import { hash, X509Certificate } from "node:crypto";
import { mkdtempSync, readFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join } from "node:path";
import { type TestContext, test } from "node:test";
import { promisify } from "node:util";
import { newCertificate, skipTls } from "../../support/certificates.ts";
import { changeFiles, createCluster, isWhole } from "../../support/cluster.ts";
import { createSite, type Site, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { KEY } from "../../support/migration/powerdns-client.ts";
import { stopDaemon } from "../../support/peers/peers.ts";
import { freePort } from "../../support/ports.ts";

const needs = (program: string): string | false =>
  spawnSync("sh", ["-c", `command -v ${program}`]).status !== 0 && `needs ${program}`;

const NAMES = ["example.org", "*.example.org", "www.shop.example.org"];
const domains = (flag: string) => NAMES.flatMap((name) => [flag, name]);

interface World {
  readonly site: Site;
  /** Of the server that gets the challenges. */
  readonly api: string;
  /** Of the server that Pebble asks. */
  readonly dns: string;
  readonly directory: string;
  run(program: string, args: readonly string[], env: NodeJS.ProcessEnv): Promise<unknown>;
}

/** Each returns the file of its certificate. */
const clients: Readonly<Record<string, (world: World) => Promise<string>>> = {
  async lego({ site, api, dns, directory, run }) {
    const args = [
      "--server",
      directory,
      "--path",
      "lego",
      "--accept-tos",
      "--email",
      "ops@example.org",
    ];
    const provider = ["--dns", "pdns", "--dns.resolvers", dns, "--dns.disable-cp"];
    await run("lego", [...args, ...provider, ...domains("--domains"), "run"], {
      LEGO_CA_CERTIFICATES: site.path("ca.crt"),
      PDNS_API_URL: api,
      PDNS_API_KEY: KEY,
    });
    return "lego/certificates/example.org.crt";
  },
  async certbot({ site, api, directory, run }) {
    const settings = {
      endpoint: api,
      api_key: KEY,
      server_id: "localhost",
      disable_notify: "false",
    };
    site.write(
      "pdns.ini",
      Object.entries(settings)
        .map(([key, value]) => `dns_pdns_${key} = ${value}\n`)
        .join(""),
    );
    const folders = ["config", "work", "logs"].flatMap((one) => [`--${one}-dir`, `certbot/${one}`]);
    const account = [
      "--server",
      directory,
      "-n",
      "--agree-tos",
      "--register-unsafely-without-email",
    ];
    const plugin = [
      "-a",
      "dns-pdns",
      "--dns-pdns-credentials",
      "pdns.ini",
      "--dns-pdns-propagation-seconds",
      "0",
    ];
    await run("certbot", ["certonly", ...folders, ...account, ...plugin, ...domains("-d")], {
      REQUESTS_CA_BUNDLE: site.path("ca.crt"),
      // Without addresses, its library takes the list of public suffixes that it comes with.
      TLDEXTRACT_PUBLIC_SUFFIX_LIST_URLS: "",
      TLDEXTRACT_CACHE_PATH: site.path("suffixes"),
    });
    return "certbot/config/live/example.org/cert.pem";
  },
  async "acme.sh"({ site, api, directory, run }) {
    const args = [
      "--issue",
      "--server",
      directory,
      "--config-home",
      site.path("sh"),
      "--ca-bundle",
      site.path("ca.crt"),
    ];
    // Without --dnssleep it would ask public resolvers.
    await run("acme.sh", [...args, "--dns", "dns_pdns", "--dnssleep", "1", ...domains("-d")], {
      PDNS_Url: api,
      PDNS_ServerId: "localhost",
      PDNS_Token: KEY,
    });
    return "sh/example.org_ecc/example.org.cer";
  },
};

test("ACME clients get certificates through the PowerDNS API", {
  skip: needs("pebble") || skipTls,
}, async (t) => {
  const site = createSite(t, {});
  const { api, server } = await startCluster(t);
  const dns = `${server.host}:${server.port}`;
  const directory = await startPebble(site, dns);
  const run: World["run"] = (program, args, env) =>
    promisify(execFile)(program, args, {
      cwd: site.folder,
      env: { PATH: process.env["PATH"], HOME: site.folder, ...env },
    });
  for (const [name, client] of Object.entries(clients)) {
    await t.test(name, { skip: needs(name) }, async () => {
      const file = await client({ site, api, dns, directory, run });
      const { subjectAltName = "" } = new X509Certificate(readFileSync(site.path(file)));
      assert.deepEqual(subjectAltName.split(", ").sort(), NAMES.map((one) => `DNS:${one}`).sort());
      for (const owner of ["example.org", "www.shop.example.org"]) {
        assert.deepEqual(await ask(server, `_acme-challenge.${owner}`, "TXT"), []);
      }
    });
  }
});

async function startCluster(t: TestContext) {
  const names = ["ns1", "ns2"];
  const apiPort = await freePort();
  const rights = [{ zones: ["example.org"], names: ["_acme-challenge.**"], types: ["TXT"] }];
  const tokens = { acme: { role: "operate", sha256: hash("sha256", KEY), rights } };
  const cluster = await createCluster({
    folder: mkdtempSync(join(tmpdir(), "azimuth-acme-")),
    names,
    profile: "wan",
    api: (name) => (name === "ns1" ? `127.0.0.1:${apiPort}` : "off"),
    more: () => [`apiAccess: ${JSON.stringify({ tokens, loopbackRole: "none" })}`],
  });
  t.after(cluster.endAll);
  for (const name of names) cluster.start(name);
  await cluster.until("ns1", isWhole);
  const files = { "azimuth.yaml": "zones: { example.org: { file: zone } }\n", zone: zoneText(1) };
  await changeFiles(cluster, "ns1", 0, files);
  const addressOf = (name: string) => ({ host: "127.0.0.1", port: cluster.port(name) });
  for (const name of names) {
    await until(
      `${name} serves`,
      async () => (await ask(addressOf(name), "example.org", "SOA")).length > 0,
    );
  }
  return { api: `http://127.0.0.1:${apiPort}`, server: addressOf("ns2") };
}

/** Resolves to the URL of its directory. */
async function startPebble(site: Site, dns: string): Promise<string> {
  const [port, managementPort] = [await freePort(), await freePort()];
  const { certificate, key } = newCertificate();
  site.write("ca.crt", certificate);
  site.write("ca.key", key);
  const pebble = {
    listenAddress: `127.0.0.1:${port}`,
    managementListenAddress: `127.0.0.1:${managementPort}`,
    certificate: site.path("ca.crt"),
    privateKey: site.path("ca.key"),
    httpPort: 1,
    tlsPort: 1,
  };
  site.write("pebble.json", JSON.stringify({ pebble }));
  const child = spawn("pebble", ["-config", site.path("pebble.json"), "-dnsserver", dns], {
    env: { ...process.env, PEBBLE_VA_NOSLEEP: "1", PEBBLE_WFE_NONCEREJECT: "0" },
    stdio: ["ignore", "pipe", "inherit"],
  });
  site.atEnd(() => stopDaemon(child));
  let log = "";
  child.stdout.on("data", (part) => {
    log += part;
  });
  await until("Pebble listens", () => /listening/i.test(log));
  return `https://127.0.0.1:${port}/dir`;
}
