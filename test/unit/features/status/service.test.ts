// SPDX-License-Identifier: Apache-2.0
import assert from "node:assert/strict";
import { test } from "node:test";
import { faultLine } from "../../../../src/reconciler/desired/unserved-text.ts";
import {
  newCertificate,
  newExpiredCertificate,
  type Pem,
  skipTls,
} from "../../../support/certificates.ts";
import { createSite, startTestDaemon, until, zoneText } from "../../../support/daemon.ts";
import { ask } from "../../../support/daemon-client.ts";
import { longTest } from "../../../support/long.ts";

test("a fault is one line with its place", () => {
  const place = { file: "x.zone", line: 3, column: 7 };
  const line = faultLine({ key: "FILE_UNREADABLE", place, detail: "gone" });
  assert.match(line, /^x\.zone:3:7 error \w+ gone$/);
  assert.match(
    faultLine({ key: "FILE_UNREADABLE", place: { ...place, line: 0 }, detail: "gone" }),
    /^x\.zone error /,
  );
});

test("a running server provides its status documents", async (t) => {
  const site = createSite(t, { zones: { "example.org": { file: "example.org.zone" } } });
  site.write("example.org.zone", zoneText(4, "a A 192.0.2.1"));
  const server = await startTestDaemon(site);
  await until("it is ready", async () => (await server.api("/readyz")).status === 200);
  const { body: status } = await server.api("/api/v1/status");
  assert.equal(status.name, "test");
  assert.equal(status.source, "live");
  assert.equal(status.zones, 1);
  assert.deepEqual(status.threads.map((one: { name: string }) => one.name).sort(), [
    "control",
    "stream-0",
    "udp-0",
  ]);
  const { body: zones } = await server.api("/api/v1/zones");
  const { zone, serial, state } = zones[0];
  assert.deepEqual({ zone, serial, state }, { zone: "example.org.", serial: 4, state: "loaded" });
  assert.ok(!Number.isNaN(Date.parse(zones[0].loadedAt)));
  assert.match(status.digest, /^[0-9a-f]{32}$/);
  // A thread that sleeps between two queries still shows what it has read.
  await until("the thread that answered is in the epoch in force", async () => {
    await ask(server.v4, "a.example.org.");
    const { threads, epoch } = (await server.api("/api/v1/status")).body;
    return threads.some((one: { observedEpoch: number }) => one.observedEpoch === epoch);
  });
  const metrics = await server.metrics();
  assert.equal(metrics.get("azimuth_zones"), 1);
  assert.equal(metrics.get('azimuth_zone_serial{zone="example.org."}'), 4);
  const answers = metrics.get('azimuth_zone_answers_total{zone="example.org."}')!;
  assert.ok(answers > 0);
  assert.ok((await server.api("/api/v1/zones")).body[0].answers >= answers);
  assert.equal(metrics.get("azimuth_table_stale_since_seconds"), 0);
});

test("a zone without data is a warning, and its error is listed before its warnings", async (t) => {
  const zones = { "example.org": { file: "a.zone" }, "example.net": { file: "b.zone" } };
  const site = createSite(t, { zones });
  site.write("a.zone", zoneText(1, "a A 192.0.2.1"));
  site.write("b.zone", zoneText(1, "elsewhere. A 192.0.2.1", "b A 192.0.2"));
  const server = await startTestDaemon(site);
  const { warnings } = (await server.api("/readyz")).body;
  assert.deepEqual(warnings, ["zones without data, which get SERVFAIL: 1"]);
  const { faults } = (await server.api("/api/v1/zones/example.net")).body;
  assert.match(faults[0], /error ZONE_RDATA/);
});

longTest("an expired certificate of DNS over TLS is a warning", { skip: skipTls }, async (t) => {
  const site = createSite(t, {
    node: { tls: { certificate: "cert.pem", key: "key.pem", listen: ["127.0.0.1:0"] } },
    zones: { "example.org": { file: "zone" } },
  });
  const install = ({ certificate, key }: Pem): void => {
    site.write("cert.pem", certificate);
    site.write("key.pem", key);
  };
  site.write("zone", zoneText(1));
  install(newExpiredCertificate());
  const server = await startTestDaemon(site);
  const ready = () => server.api("/readyz");
  const expiryMs = async () => {
    const name = `azimuth_tls_certificate_expiry_timestamp_seconds{file="${site.path("cert.pem")}"}`;
    return 1000 * (await server.metrics()).get(name)!;
  };
  await until("it is ready", async () => (await ready()).status === 200);
  assert.match((await ready()).body.warnings.join(), /cert\.pem has expired/);
  assert.ok((await expiryMs()) < Date.now());
  install(newCertificate());
  server.daemon.reload();
  await until("the warning is gone", async () => (await ready()).body.warnings.length === 0);
  assert.ok((await expiryMs()) > Date.now());
});
