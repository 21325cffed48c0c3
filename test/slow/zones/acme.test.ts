// SPDX-License-Identifier: Apache-2.0
/**
 * A certificate from a real ACME server: lego proves names over the API with its provider `httpreq`,
 * and pebble looks at the records by DNS. All of it on loopback.
 */
import assert from "node:assert/strict";
import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { promisify } from "node:util";
import { newCertificate, skipTls } from "../../support/certificates.ts";
import { createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";

const isMissing = (program: string): boolean => spawnSync(program, ["--help"]).error !== undefined;
const missing = ["lego", "pebble"].filter(isMissing);
const skip =
  missing.length > 0 ? `needs ${missing.join(" and ")} (Debian packages of that name)` : skipTls;

test("lego gets a certificate for a name, its wildcard and a name under it", {
  skip,
}, async (t) => {
  const site = createSite(t, {
    node: {
      api: "*:0",
      apiAccess: { tokens: { acme: { role: "operate", file: "acme.token" } } },
    },
    zones: { "example.org": { file: "example.org.zone" } },
  });
  site.write("acme.token", "acme-secret\n");
  site.write("example.org.zone", zoneText(1, "* A 192.0.2.1"));
  const server = await startTestDaemon(site);
  const api = new URL(server.daemon.api.find((one) => one.startsWith("https://"))!);
  const dns = `${server.v4.host}:${server.v4.port}`;

  const ports = [await freePort(), await freePort()];
  const { certificate, key } = newCertificate();
  site.write("ca.crt", certificate);
  site.write("ca.key", key);
  const pebble = {
    ...{ listenAddress: `127.0.0.1:${ports[0]}`, managementListenAddress: `127.0.0.1:${ports[1]}` },
    ...{ certificate: site.path("ca.crt"), privateKey: site.path("ca.key") },
    ...{ httpPort: 1, tlsPort: 1 },
  };
  site.write("pebble.json", JSON.stringify({ pebble }));
  const authority = spawn("pebble", ["-config", site.path("pebble.json"), "-dnsserver", dns], {
    env: { ...process.env, PEBBLE_VA_NOSLEEP: "1" },
  });
  let said = "";
  for (const stream of [authority.stdout, authority.stderr]) {
    stream.on("data", (chunk) => {
      said += chunk;
    });
  }
  site.atEnd(async () => {
    authority.kill("SIGKILL");
    if (authority.exitCode === null && authority.signalCode === null) await once(authority, "exit");
  });
  await until("pebble listens", () => /listening/i.test(said));

  const names = ["example.org", "*.example.org", "a.shop.example.org"];
  const lego = promisify(execFile)(
    "lego",
    [
      ...["--server", `https://127.0.0.1:${ports[0]}/dir`, "--path", site.path("lego")],
      ...["--accept-tos", "--email", "ops@example.org", "--dns", "httpreq"],
      ...["--dns.resolvers", dns, "--dns.disable-cp"],
      ...names.flatMap((name) => ["--domains", name]),
      "run",
    ],
    {
      env: {
        ...process.env,
        LEGO_CA_CERTIFICATES: site.path("ca.crt"),
        SSL_CERT_FILE: site.path("state/api.crt"),
        HTTPREQ_ENDPOINT: `https://127.0.0.1:${api.port}/api/v1/acme`,
        HTTPREQ_USERNAME: "lego",
        HTTPREQ_PASSWORD: "acme-secret",
      },
    },
  );
  await lego.catch((error: { stderr: string }) => assert.fail(`${error.stderr}\n${said}`));
  const got = readFileSync(site.path("lego/certificates/example.org.crt"), "utf8");
  assert.match(got, /BEGIN CERTIFICATE/);
  const text = spawnSync("openssl", ["x509", "-noout", "-ext", "subjectAltName"], { input: got });
  for (const name of names) assert.ok(String(text.stdout).includes(`DNS:${name}`), name);
  const left = await runVerb(site, "acme", "list", "--socket", site.socket);
  assert.equal(left.out, "There are no challenges.\n");
});
