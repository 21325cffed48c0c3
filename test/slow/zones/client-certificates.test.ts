// SPDX-License-Identifier: Apache-2.0
/** Mutual TLS for transfers (RFC 9103 §9.3.3), in both directions, with BIND. */
import assert from "node:assert/strict";
import { execFile } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { test } from "node:test";
import { type ConnectionOptions, connect } from "node:tls";
import { promisify } from "node:util";
import { Rcode } from "../../../src/dns/protocol/iana.ts";
import { newIntermediate } from "../../support/authority.ts";
import { newAuthority, newCertificate, type Pem, skipTls } from "../../support/certificates.ts";
import { createSite, type Site, startTestDaemon, until, zoneText } from "../../support/daemon.ts";
import { ask, collect, frame } from "../../support/daemon-client.ts";
import { missing, startPrimary } from "../../support/peers/primaries.ts";
import { startSecondary } from "../../support/peers/secondaries.ts";
import { freePort } from "../../support/ports.ts";

const skip = missing("bind") || skipTls;
const host = "127.0.0.1";
const [PRIMARY, SECONDARY, OTHER] = ["ns1.example.net", "ns2.example.net", "ns3.example.net"];
const ZONE = zoneText(1, "a A 192.0.2.1");

function writeCertificates(site: Site) {
  const { ca, servers } = newAuthority([PRIMARY, SECONDARY, OTHER]);
  site.write("ca.pem", ca);
  const write = (name: string) => {
    site.write(`${name}.pem`, servers.get(name)!.certificate);
    site.write(`${name}.key`, servers.get(name)!.key);
    return { certificate: site.path(`${name}.pem`), key: site.path(`${name}.key`) };
  };
  return { ca: site.path("ca.pem"), primary: write(PRIMARY), secondary: write(SECONDARY), servers };
}

const untilServed = (port: number) =>
  until(`the server on ${port} has the zone`, async () => {
    const addresses = await ask({ host, port }, "a.example.org.", "A").catch(() => []);
    return addresses.length > 0;
  });

test("a primary that demands a certificate transfers its zone once the remote is given one", {
  skip,
}, async (t) => {
  const site = createSite(t, {});
  const { ca, primary, secondary } = writeCertificates(site);
  const key = { name: "xfr", algorithm: "hmac-sha256", secret: btoa("x".repeat(32)) };
  const port = await freePort();
  const bind = await startPrimary("bind", {
    folder: site.path("bind"),
    apex: "example.org.",
    text: ZONE,
    notifyPort: null,
    key,
    tls: { port, ...primary },
    clientCa: ca,
  });
  site.atEnd(bind.stop);

  const configure = (own: object) => {
    const tls = { hostname: PRIMARY, ca, ...own };
    site.configure({
      keys: { xfr: key },
      remotes: { bind: { addresses: [`${host}:${port}`], key: "xfr", tls } },
      zones: { "example.org": { primaries: ["bind"] } },
    });
  };
  configure({});
  const server = await startTestDaemon(site);
  await until("the transfer fails", async () => {
    return (await server.api("/api/v1/zones/example.org")).body.secondary?.error;
  });

  configure(secondary);
  await server.api("/api/v1/reload", "POST");
  await until("the zone is fetched", async () => {
    await server.api("/api/v1/zones/example.org/refresh", "POST");
    return (await ask(server.v4, "a.example.org.", "A")).length > 0;
  });
});

for (const pump of ["auto", "dgram"]) {
  test(`allowTransfer demands a certificate (pump ${pump})`, { skip }, async (t) => {
    const site = createSite(t, {});
    const { ca, primary, secondary, servers } = writeCertificates(site);
    const [port, httpsPort] = [await freePort(), await freePort()];
    const listeners = { listen: [`${host}:${port}`], listenHttps: [`${host}:${httpsPort}`] };
    const intermediate = newIntermediate(site.folder);
    site.write("clients.pem", readFileSync(ca, "utf8") + intermediate.certificate);
    site.write("zone", ZONE);
    site.configure({
      node: { pump, tls: { ...primary, clientCa: "clients.pem", ...listeners } },
      zones: {
        "example.org": { file: "zone", allowTransfer: [{ certificate: SECONDARY }] },
        "example.com": { file: "zone", allowTransfer: [{ certificate: "any" }] },
      },
    });
    await startTestDaemon(site);

    const show = (pem: Pem) => ({ cert: pem.certificate, key: pem.key });
    const askOverTls = async (type: string, options: ConnectionOptions, name = "example.org.") => {
      const socket = connect({ host, port, rejectUnauthorized: false, ...options });
      const stream = collect(socket);
      const ticket = once(socket, "session");
      socket.write(frame({ name, type }));
      const [reply] = await stream.got(1);
      const isResumed = socket.isSessionReused();
      const [session] = options.session ? [] : await ticket;
      socket.destroy();
      return { rcode: reply!.rcode, session, isResumed };
    };

    // Not NSD: version 4.6 shows its certificate only from the second attempt on, which comes much later.
    await t.test("BIND gets the zone with its certificate", async () => {
      const own = await freePort();
      const stop = startSecondary("bind", {
        folder: site.path("bind"),
        apex: "example.org.",
        port: own,
        primaryPort: port,
        key: null,
        client: { ...secondary, ca, hostname: PRIMARY },
      });
      site.atEnd(stop);
      await untilServed(own);
    });

    const clients = [
      ["the named certificate", show(servers.get(SECONDARY)!), Rcode.NOERROR],
      ["no certificate", {}, Rcode.REFUSED],
      ["a certificate for another name", show(servers.get(OTHER)!), Rcode.REFUSED],
      ["a certificate of another authority", show(newCertificate(SECONDARY)), Rcode.REFUSED],
      ["a certificate of an intermediate", show(intermediate.issue(SECONDARY)), Rcode.NOERROR],
      ["a server's certificate", show(intermediate.issue(SECONDARY, "serverAuth")), Rcode.REFUSED],
    ] as const;
    for (const [what, options, rcode] of clients) {
      await t.test(
        `a client with ${what} gets the same AXFR result in a new and a resumed session`,
        async () => {
          const query = await askOverTls("SOA", options);
          assert.equal(query.rcode, Rcode.NOERROR);
          assert.equal((await askOverTls("AXFR", options)).rcode, rcode);

          const resumed = await askOverTls("AXFR", { session: query.session });
          assert.deepEqual([resumed.isResumed, resumed.rcode], [true, rcode]);
        },
      );
    }

    await t.test(
      "`any` accepts every name, but only in a certificate from the trusted CA",
      async () => {
        const rcodes = [];
        for (const [, options] of clients)
          rcodes.push((await askOverTls("AXFR", options, "example.com.")).rcode);
        const { NOERROR, REFUSED } = Rcode;
        assert.deepEqual(rcodes, [NOERROR, REFUSED, NOERROR, REFUSED, NOERROR, REFUSED]);
      },
    );

    await t.test("HTTPS asks for no certificate", async () => {
      const isAsked = async (at: number): Promise<boolean> => {
        const run = promisify(execFile)("openssl", ["s_client", "-msg", `${host}:${at}`]);
        run.child.stdin!.end();
        return (await run).stdout.includes("CertificateRequest");
      };
      assert.deepEqual([await isAsked(port), await isAsked(httpsPort)], [true, false]);
    });
  });
}
