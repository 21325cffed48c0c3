// SPDX-License-Identifier: Apache-2.0
/** RFC 9103: zones come in over TLS. The primary is BIND, and gives the zone in no other way. NOTIFY goes out over TLS. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import type { AddressInfo } from "node:net";
import { test } from "node:test";
import { createServer, type TlsOptions } from "node:tls";
import { newCertificate, skipTls } from "../support/certificates.ts";
import { createSite, type Site, startTestDaemon, until, zoneText } from "../support/daemon.ts";
import { ask, askUdp } from "../support/daemon-client.ts";
import { longTest } from "../support/long.ts";
import { missing, startPrimary } from "../support/peers/primaries.ts";
import { startSecondary } from "../support/peers/secondaries.ts";
import { freePort } from "../support/ports.ts";

const SECRET = Buffer.from(
  "a secret of more than sixty-four octets, as long as its hash is, or so",
).toString("base64");
const KEY = { name: "xfr.example", algorithm: "hmac-sha512", secret: SECRET };
const skip = missing("bind") || skipTls;

/** A certificate for `name` that signs itself; paths of it and of its key. */
function certificate(site: Site, file: string, name: string): { pem: string; key: string } {
  const made = newCertificate(name);
  site.write(`${file}.pem`, made.certificate);
  site.write(`${file}.key`, made.key);
  return { pem: site.path(`${file}.pem`), key: site.path(`${file}.key`) };
}

/** What a remote is believed by: its name and the file of its authority; null for no TLS. */
interface Remote {
  readonly zone: string;
  readonly port: number;
  readonly tls: { readonly hostname: string; readonly ca: string } | null;
}

/** A site that fetches each zone from a remote of its own. */
function sectionsOf(listen: number, remotes: readonly Remote[]) {
  return {
    node: { listen: [`127.0.0.1:${listen}`] },
    keys: { "xfr.example": { algorithm: KEY.algorithm, secret: SECRET } },
    remotes: Object.fromEntries(
      remotes.map(({ zone, port, tls }) => [
        zone,
        {
          ...{ addresses: [`127.0.0.1:${port}`], key: "xfr.example" },
          ...(tls === null ? {} : { tls }),
        },
      ]),
    ),
    zones: Object.fromEntries(
      remotes.map(({ zone }) => [`${zone}.example`, { primaries: [zone] }]),
    ),
  };
}

/** A server that knows nothing of DNS, and sees what a client of ours says of itself. */
async function startGreeter(site: Site, own: { pem: string; key: string }, options: TlsOptions) {
  const files = { cert: readFileSync(own.pem), key: readFileSync(own.key) };
  const server = createServer({ ...files, ...options });
  server.on("tlsClientError", () => {});
  site.atEnd(async () => void server.close());
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  return { server, port: (server.address() as AddressInfo).port };
}

test("zones are transferred over TLS or not at all", { skip }, async (t) => {
  const listen = await freePort();
  const site = createSite(t, {});
  const own = certificate(site, "own", "ns.example.net");
  const other = certificate(site, "other", "ns.example.net");
  /** BIND with that zone, which it gives over TLS alone. */
  const startBind = async (zone: string) => {
    const [port, tlsPort] = [await freePort(), await freePort()];
    const primary = await startPrimary("bind", {
      ...{ folder: site.path(zone), apex: `${zone}.example.`, notifyPort: listen, key: KEY, port },
      text: zoneText(1, "a A 192.0.2.1"),
      tls: { port: tlsPort, certificate: own.pem, key: own.key },
    });
    site.atEnd(() => primary.stop());
    return { primary, port, tlsPort };
  };
  const [sound, misnamed, forged, clear] = [
    await startBind("sound"),
    await startBind("misnamed"),
    await startBind("forged"),
    await startBind("clear"),
  ];
  const modern = await startGreeter(site, own, { ALPNProtocols: ["dot"] });
  const seen = once(modern.server, "secureConnection");
  const old = await startGreeter(site, own, { maxVersion: "TLSv1.2" });
  let connections = 0;
  old.server.on("secureConnection", () => {
    connections += 1;
  });
  const tls = { hostname: "ns.example.net", ca: own.pem };
  site.configure(
    sectionsOf(listen, [
      { zone: "sound", port: sound.tlsPort, tls },
      { zone: "misnamed", port: misnamed.tlsPort, tls: { ...tls, hostname: "ns.example.com" } },
      { zone: "forged", port: forged.tlsPort, tls: { ...tls, ca: other.pem } },
      { zone: "clear", port: clear.port, tls: null },
      { zone: "modern", port: modern.port, tls },
      { zone: "old", port: old.port, tls },
    ]),
  );
  const server = await startTestDaemon(site);
  const statusOf = async (zone: string) => (await server.api(`/api/v1/zones/${zone}.example`)).body;
  /** Why a zone does not come. */
  const errorOf = async (zone: string): Promise<string> => {
    const error = await until("the status says why", async () => {
      return (await statusOf(zone)).secondary?.error ?? null;
    });
    const { message } = await askUdp(server.v4, { name: `a.${zone}.example.`, type: "A" });
    assert.equal(message.rcode, 2);
    return error;
  };

  await t.test("§7.9, §7.10: AXFR and IXFR work over TLS, also with TSIG", async () => {
    const is = (text: string) =>
      until(text, async () => (await ask(server.v4, "a.sound.example.")).join() === text);
    await is("192.0.2.1");
    sound.primary.update(zoneText(2, "a A 192.0.2.77"));
    await is("192.0.2.77");
    const body = await statusOf("sound");
    assert.deepEqual([body.serial, body.secondary.error], [2, null]);
  });

  await t.test("§9.3.2: a certificate for another name is rejected", async () => {
    assert.match(await errorOf("misnamed"), /altnames|does not match/i);
  });

  await t.test(
    "§9.3.2: a certificate from another authority is rejected, with no fallback to cleartext",
    async () => {
      assert.match(await errorOf("forged"), /self.signed|certificate/i);
    },
  );

  await t.test("§11: the primary refuses transfers without TLS, and gives the reason", async () => {
    assert.match(await errorOf("clear"), /REFUSED/);
  });

  await t.test("§7.1, §7.2: the client offers `dot`, and TLS 1.3", async () => {
    const [socket] = await seen;
    assert.deepEqual([socket.alpnProtocol, socket.getProtocol()], ["dot", "TLSv1.3"]);
    socket.destroy();
  });

  await t.test("§7.2: the client refuses a server that has only TLS 1.2", async () => {
    assert.match(await errorOf("old"), /version|protocol/i);
    assert.equal(connections, 0);
  });
});

longTest(
  "a remote with tls gets its NOTIFY over TLS",
  {
    skip,
  },
  async (t) => {
    const [listen, port, tlsPort] = [await freePort(), await freePort(), await freePort()];
    const site = createSite(t, {});
    const own = certificate(site, "own", "ns.example.net");
    const remote = {
      addresses: [`127.0.0.1:${tlsPort}`],
      key: KEY.name,
      tls: { hostname: "ns.example.net", ca: own.pem },
    };
    const zone = { file: "zone", notify: ["bind"], allowTransfer: [{ key: KEY.name }] };
    site.configure({
      node: { listen: [`127.0.0.1:${listen}`] },
      keys: { [KEY.name]: { algorithm: KEY.algorithm, secret: SECRET } },
      remotes: { bind: remote },
      zones: { "example.org": zone },
    });
    site.write("zone", zoneText(1, "a A 192.0.2.1"));
    const server = await startTestDaemon(site);

    const tls = { port: tlsPort, certificate: own.pem, key: own.key };
    const folder = site.path("bind");
    site.atEnd(
      startSecondary("bind", {
        folder,
        apex: "example.org.",
        port,
        primaryPort: listen,
        key: KEY,
        tls,
      }),
    );
    const bindServes = (name: string) =>
      until(`BIND serves ${name}`, async () => {
        return (await ask({ host: "127.0.0.1", port }, name, "A")).length > 0;
      });
    await bindServes("a.example.org.");

    site.write("zone", zoneText(2, "b A 192.0.2.2"));
    await server.api("/api/v1/reload", "POST");
    await bindServes("b.example.org.");

    await until("the answer of BIND is counted", async () => {
      return (await server.metrics()).get('azimuth_notify_out_total{event="acknowledged"}')! > 0;
    });
  },
);
