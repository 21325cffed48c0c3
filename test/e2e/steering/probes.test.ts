// SPDX-License-Identifier: Apache-2.0
/** Probes in a running server: over TLS, and edited while their endpoints are up or down. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer } from "node:https";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { newCertificate, skipTls as skip } from "../../support/certificates.ts";
import { createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { startWeb } from "../../support/steering/daemon-web.ts";
import { runVerb } from "../../support/verbs.ts";

const FRA = "192.0.2.1";
const IAD = "198.51.100.1";

const sections = (ports: { fra: number; iad: number }, probe: object) => ({
  pops: { fra: { latitude: 50.11, longitude: 8.68 }, iad: { latitude: 38.95, longitude: -77.45 } },
  // The endpoints run in this process, which a busy machine may hold up for seconds.
  probes: { web: { intervalMs: 300, timeoutMs: 30_000, retries: 0, ...probe } },
  pools: {
    web: {
      probes: ["web"],
      endpoints: {
        fra1: { pop: "fra", v4: FRA, probeAddress: "127.0.0.1", probePort: ports.fra },
        iad1: { pop: "iad", v4: IAD, probeAddress: "127.0.0.1", probePort: ports.iad },
      },
    },
  },
  maps: { world: { default: "EU" } },
  policies: { nearest: { map: "world", pool: "web", slowStartSecs: 0 } },
  zones: { "example.org": { file: "example.org.zone", steer: { www: "nearest" } } },
});

interface Row {
  readonly endpoint: string;
  readonly status: string;
  readonly addresses: readonly { readonly reason: string }[];
}

test("editing a probe neither revives a dead endpoint nor takes a healthy one out", async (t) => {
  const [fra, iad] = [await startWeb(t), await startWeb(t)];
  await fra.become("gone");
  const edit = (path: string) => sections({ fra: fra.port, iad: iad.port }, { kind: "http", path });
  const site = createSite(t, edit("/0"));
  site.write("example.org.zone", zoneText(1));
  const server = await startTestDaemon(site);
  const rows = async (): Promise<readonly Row[]> => (await server.api("/api/v1/endpoints")).body;
  const statuses = async () => (await rows()).map(({ status }) => status).join();
  await until("one is down", async () => (await statuses()) === "down,up");
  await until(
    "the other serves",
    async () => (await ask(server.v4, "www.example.org."))[0] === IAD,
  );

  const { body: before } = await server.api("/api/v1/transitions");
  const seen = new Set<string>();
  for (const path of ["/1", "/2", "/3"]) {
    site.configure(edit(path));
    assert.equal((await server.api("/api/v1/reload", "POST")).status, 200);
    await until("both were asked anew", async () => {
      seen.add(`${await statuses()} ${await ask(server.v4, "www.example.org.")}`);
      return (await rows()).every(({ addresses }) => !addresses[0]!.reason.startsWith("before"));
    });
  }
  assert.deepEqual([...seen], [`down,up ${IAD}`]);
  const { body: after } = await server.api("/api/v1/transitions");
  const turned = (list: readonly { kind: string }[]) =>
    list.filter(({ kind }) => kind === "endpoint").length;
  assert.equal(turned(after), turned(before));
});

test("an endpoint probed over TLS is up, and the expiry of its certificate is reported", {
  skip,
}, async (t) => {
  const pem = newCertificate("www.example.org");
  const web = createServer({ cert: pem.certificate, key: pem.key }, (_, response) => {
    response.end("all is well");
  });
  web.listen(0, "127.0.0.1");
  await once(web, "listening");
  t.after(() => {
    web.closeAllConnections();
    web.close();
  });
  const { port } = web.address() as AddressInfo;
  const probe = { kind: "https", host: "www.example.org", ca: "ca.pem", expect: "well" };
  const site = createSite(t, sections({ fra: port, iad: port }, probe));
  site.write("example.org.zone", zoneText(1));
  site.write("ca.pem", pem.certificate);
  const server = await startTestDaemon(site);
  const key =
    'azimuth_endpoint_certificate_expiry_timestamp_seconds{endpoint="web/fra1",pool="web",pop="fra",' +
    'address="127.0.0.1"}';
  const end = await until("the end is a metric", async () => {
    return (await server.metrics()).get(key) ?? null;
  });
  const leftDays = (end - Date.now() / 1000) / 86_400;
  assert.ok(leftDays > 29 && leftDays <= 30, `${leftDays}`);
  const address = await until("it is up", async () => {
    const { body } = await server.api("/api/v1/endpoints");
    return body[0].status === "up" ? body[0].addresses[0] : null;
  });
  assert.equal(address.reason, "status 200");
  assert.equal(Date.parse(address.certificateExpiresAt) / 1000, end);
  assert.equal((await server.metrics()).get('azimuth_prober_abstains{family="ipv4"}'), 0);

  const shown = await runVerb(site, "endpoints", "--all", "--config", site.configFile);
  assert.equal(shown.code, 0);
  assert.match(shown.out, new RegExp(`${address.certificateExpiresAt.slice(0, 10)} +status 200`));
});
