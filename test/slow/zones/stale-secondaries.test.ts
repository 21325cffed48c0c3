// SPDX-License-Identifier: Apache-2.0
/** Secondaries that stay behind: a real Knot, and a second Azimuth for the other causes. */
import assert from "node:assert/strict";
import { test } from "node:test";
import { newCertificate, skipTls } from "../../support/certificates.ts";
import { createSite, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask } from "../../support/daemon-client.ts";
import { skipUnlessLong } from "../../support/long.ts";
import { missing } from "../../support/peers/primaries.ts";
import { startSecondary } from "../../support/peers/secondaries.ts";
import { freePort } from "../../support/ports.ts";
import { runVerb } from "../../support/verbs.ts";

const host = "127.0.0.1";
const keyWith = (octet: number) => {
  const secret = Buffer.alloc(32, octet).toString("base64");
  return { name: "xfr.", algorithm: "hmac-sha256", secret };
};

test("secondaries are asked for their serials", { skip: missing("knot") || skipTls }, async (t) => {
  const [own, knot, port, tlsPort] = await Promise.all([1, 2, 3, 4].map(() => freePort()));
  const closed = await freePort();
  const { certificate, key } = newCertificate("ns.test");
  const at = (...ports: number[]) => ({ addresses: ports.map((one) => `${host}:${one}`) });

  // It has its own files for three zones, and is a secondary of two.
  const otherSite = createSite(t, {
    node: {
      listen: [`${host}:${port}`],
      tls: { certificate: "cert.pem", key: "key.pem", listen: [`${host}:${tlsPort}`] },
    },
    remotes: { first: at(own) },
    zones: {
      "same.test": { file: "5" },
      "ahead.test": { file: "9" },
      "ns.test": { file: "5" },
      "private.test": { primaries: ["first"], allowQuery: [] },
      "empty.test": { primaries: ["first"] },
    },
  });
  const site = createSite(t, {});
  for (const each of [site, otherSite]) {
    for (const serial of [5, 9]) each.write(`${serial}`, zoneText(serial));
    each.write("cert.pem", certificate);
  }
  otherSite.write("key.pem", key);
  site.write("knot.zone", zoneText(1, "a A 192.0.2.1"));
  // Nothing listens at the second address. For known.test the first is in `notify` too.
  const nameServers = "@ NS far\nfar A 127.0.0.1\nfar A 127.0.0.77\n";
  site.write("ns.zone", `$TTL 60\n@ SOA first h 6 7200 1800 1209600 60\n${nameServers}`);

  const notifies = (...notify: string[]) => ({ file: "5", notify });
  const configure = (secretOctet: number) =>
    site.configure({
      node: { listen: [`${host}:${own}`], watch: false },
      keys: { xfr: keyWith(secretOctet) },
      remotes: {
        knot: { ...at(knot), key: "xfr" },
        other: at(port),
        dead: at(closed),
        twice: at(closed, port),
        secure: { ...at(tlsPort), tls: { hostname: "ns.test", ca: "cert.pem" } },
        // No interface has this address.
        moved: { ...at(port), source: "192.0.2.77" },
      },
      zones: {
        "knot.test": { file: "knot.zone", notify: ["knot"], allowTransfer: [{ key: "xfr" }] },
        "same.test": notifies("other", "dead", "twice", "secure", "moved"),
        "ahead.test": notifies("other"),
        "private.test": { ...notifies("other"), allowTransfer: [host] },
        "empty.test": notifies("other"),
        "absent.test": notifies("other"),
        "ns.test": { file: "ns.zone", notifyNs: { port } },
        "known.test": { file: "ns.zone", notifyNs: { port }, notify: ["twice"] },
      },
    });
  configure(1);
  await startTestDaemon(otherSite);
  const server = await startTestDaemon(site);
  const options = { folder: site.path("knot"), apex: "knot.test.", port: knot, primaryPort: own };
  site.atEnd(startSecondary("knot", { ...options, key: keyWith(1) }));

  const statusOf = async (zone: string) => (await runVerb(site, "zone", "status", zone)).out;
  const readSecondaries = async (zone: string) =>
    (await server.api(`/api/v1/zones/${zone}`)).body.secondaries ?? [];
  /** Waits until the secondaries of a zone are as in `ns2 late 5, ns3 current 6`. A slow run may see `behind` for `late`. */
  const untilStates = (zone: string, wanted: string) =>
    until(`${zone} has "${wanted}"`, async () => {
      const rows = (await readSecondaries(zone)).map(({ name, state, serial }) => {
        return `${name} ${state.replace("behind", "late")} ${serial}`;
      });
      return rows.join(", ") === wanted;
    });
  const countOf = async (secondary: string, state: string) =>
    (await server.metrics()).get(
      `azimuth_secondary_serials{secondary="${secondary}",state="${state}"}`,
    );
  const findTrouble = async (kind: string) =>
    (await server.api("/api/v1/troubles")).body.troubles.find((one) => one.kind === kind);

  await t.test("over TLS, at a second address, and without a source that is gone", async () => {
    const current = ["twice", "secure", "moved"].map((name) => `${name} current 5`).join(", ");
    await untilStates("same.test", `other current 5, dead late null, ${current}`);
    assert.match(
      await statusOf("same.test"),
      /moved: current, serial 5; a query from 192\S+ fails/,
    );
  });

  await t.test("a serial that is ahead, a zone without data, and one that is absent", async () => {
    await untilStates("ahead.test", "other late 9");
    assert.match(await statusOf("ahead.test"), /^secondary +other: \w+, serial 9, .*ahead of 5/m);
    for (const zone of ["empty.test", "absent.test"]) await untilStates(zone, "other late null");
    assert.match(await statusOf("empty.test"), /SERVFAIL/);
    assert.match(await statusOf("absent.test"), /REFUSED/);
  });

  await t.test("a server of the NS records is one secondary with all its addresses", async () => {
    await untilStates("ns.test", `${host}:${port}, 127.0.0.77:${port} late 5`);
    await untilStates("known.test", "twice late null");
  });

  await t.test("one that takes NOTIFY but refuses queries is only a notice", async () => {
    const trouble = await until("it is listed", () => findTrouble("secondary-unknown"));
    assert.deepEqual(
      [trouble.severity, trouble.title, trouble.details],
      [
        "notice",
        "Secondary other gives no serial for 1 of 5 zones",
        ["private.test.: the server returned REFUSED"],
      ],
    );
  });

  await t.test("Knot stays behind after the secret has changed on one side", async () => {
    await untilStates("knot.test", "knot current 1");
    configure(2);
    site.write("knot.zone", zoneText(2, "a A 192.0.2.2"));
    assert.equal((await runVerb(site, "reload")).code, 0);

    await untilStates("knot.test", "knot late 1");
    assert.deepEqual(await ask({ host, port: knot }, "a.knot.test."), ["192.0.2.1"]);
    assert.match(
      await statusOf("knot.test"),
      /serial 1 instead of 2; a query with the key xfr fails/,
    );
    await until("it is counted", async () => (await countOf("knot", "late")) === 1);
  });

  await t.test("after a minute that is a trouble", { skip: skipUnlessLong }, async () => {
    await until("it is counted", async () => (await countOf("knot", "behind")) === 1);
    assert.equal(await countOf("other", "behind"), 3);
    const { out } = await runVerb(site, "troubles");
    assert.match(out, /5 secondaries are behind/);
    assert.match(out, /knot\.test\.: serial 1 instead of 2; a query with the key xfr fails/);

    configure(1);
    await runVerb(site, "reload");
    await runVerb(site, "zone", "notify", "knot.test");
    await until("it has ended", async () => (await countOf("knot", "current")) === 1);
    assert.doesNotMatch((await runVerb(site, "troubles")).out, /knot\.test/);
  });
});
