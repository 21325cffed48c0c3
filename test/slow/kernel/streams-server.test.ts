// SPDX-License-Identifier: Apache-2.0
/** Streams of a whole server: transfers and its stop, limits of several threads, and real peers. */

import assert from "node:assert/strict";
import { execFile, spawn, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readFileSync } from "node:fs";
import { type TestContext, test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { connect as connectTls } from "node:tls";
import { promisify } from "node:util";
import { composeQuery } from "../../../src/dns/protocol/compose.ts";
import { Class, Rcode, Type } from "../../../src/dns/protocol/iana.ts";
import { nameFromText } from "../../../src/dns/protocol/names.ts";
import { newCertificate, skipTls } from "../../support/certificates.ts";
import { createSite, httpRequest, startProcess, until, zoneText } from "../../support/daemon.ts";
import { ask, askUdp, collect, frame, openStream } from "../../support/daemon-client.ts";
import {
  type Client,
  http2Frame,
  openClient,
  timesIn,
} from "../../support/kernel/stream-clients.ts";
import { isLong, skipUnlessLong } from "../../support/long.ts";
import { nativeForTests } from "../../support/native.ts";
import { findDaemon, stopDaemon } from "../../support/peers/peers.ts";
import { startUpstream } from "../../support/peers/upstreams.ts";
import { freePort } from "../../support/ports.ts";

const WWW = { name: "www.example.org.", type: "A" };
const AXFR = composeQuery({ name: "example.org.", type: "AXFR" });
const text = (strings: number): string => `"${"x".repeat(250)}" `.repeat(strings);
/** 10 MB: more than the buffers of two sockets hold. */
const LARGE = Array.from({ length: 1000 }, (_, i) => `r${i} TXT "a record" ${text(40)}`);

interface Setup {
  readonly node?: object;
  readonly limits?: object;
  readonly records?: readonly string[];
  readonly zones?: object;
}

async function start(t: TestContext, native: string, setup: Setup = {}) {
  const free = async () => [{ host: "127.0.0.1", port: await freePort() }];
  const [tls, https] = [await free(), await free()];
  const proxied = { tcp: [], tls: await free(), https: await free() };
  const listed = ([at]: typeof tls) => [`${at!.host}:${at!.port}`];
  const site = createSite(t, {
    node: {
      log: { level: "info" },
      limits: { tableMiB: 64, ...setup.limits },
      rateLimit: { streamMode: "off" },
      tls: { certificate: "cert", key: "key", listen: listed(tls), listenHttps: listed(https) },
      proxy: {
        listenTls: listed(proxied.tls),
        listenHttps: listed(proxied.https),
        allow: ["127.0.0.1"],
      },
      ...setup.node,
    },
    zones: { "example.org": { file: "zone", allowTransfer: ["127.0.0.7"] }, ...setup.zones },
  });
  const pem = newCertificate();
  site.write("cert", pem.certificate);
  site.write("key", pem.key);
  site.write("zone", zoneText(1, "www A 192.0.2.1", ...(setup.records ?? [])));
  const server = await startProcess(site, 3, ["env", `AZIMUTH_NATIVE=${native}`]);
  await until("it serves", async () => (await ask(server.v4, WWW.name)).length > 0);
  return { ...server, site, tcp: [server.v4], tls, https, proxied };
}

type Server = Awaited<ReturnType<typeof start>>;

/** Reads the first octets, and then nothing. */
async function beginTransfer(server: Server, protocol: "tcp" | "dot"): Promise<Client> {
  const client = await openClient(server, protocol, { localAddress: "127.0.0.7" });
  client.ask(AXFR);
  await until("it has begun", () => client.socket.pause().read(1000) !== null);
  return client;
}

/** At 64 kB a second, until `isOver` settles. Then the rest at once. */
async function readSlowly({ socket, ended, received }: Client, isOver: Promise<unknown>) {
  const reading = setInterval(() => socket.read(6400), 100);
  await isOver.finally(() => clearInterval(reading));
  socket.resume();
  assert.deepEqual([await ended, timesIn(received(), "a record")], ["end", LARGE.length]);
}

const missing = (name: string) => findDaemon(name) === null && `${name} is not installed`;

for (const native of isLong ? ["", "off"] : [""]) {
  const skip = skipTls || (native === "" && nativeForTests().reason);
  test(native === "" ? "with the addon" : "without it", { skip, concurrency: 2 }, async (all) => {
    const tests: Promise<void>[] = [];
    const it = (name: string, run: (t: TestContext) => Promise<void>, skip?: string | false) =>
      tests.push(all.test(name, { skip: skip ?? false }, run));

    it("a slow transfer is completed; a stalled one is reset and logged", async (t) => {
      const server = await start(t, native, { records: LARGE, limits: { tcpIdleSecs: 3 } });
      const slow = [await beginTransfer(server, "tcp"), await beginTransfer(server, "dot")];
      await beginTransfer(server, "tcp");
      const aborted = () => server.stderr().match(/.*"transfer aborted".*/g);
      const logged = until("it is logged", aborted);
      slow[0]!.socket.end();
      await Promise.all(
        slow.map((one) =>
          readSlowly(
            one,
            logged.then(() => pause(2000)),
          ),
        ),
      );
      assert.equal(aborted()!.length, 1);
      assert.match(aborted()![0], /"example.org.".*"127.0.0.7".*read nothing for 18 seconds/);
    });

    it("a transfer outlasts a reload and an upgrade", async (t) => {
      const server = await start(t, native, { records: LARGE });
      const client = await beginTransfer(server, "tcp");
      const exited = once(server.child, "exit");
      server.site.atEnd(async () => {
        const [owner] = readFileSync(server.site.path("state/azimuth.pid"), "utf8").split(" ");
        if (Number(owner) !== server.child.pid) process.kill(Number(owner), "SIGKILL");
      });
      const change = async (): Promise<void> => {
        server.site.replace("zone", zoneText(2, "www A 192.0.2.2"));
        await until("it is new", async () => (await ask(server.v4, WWW.name))[0] === "192.0.2.2");
        server.child.kill("SIGUSR2");
        await until("it has handed over", () => server.stderr().includes("new program answers"));
        // Longer than the old program takes requests.
        await pause(13_000);
      };
      await readSlowly(client, change()).catch((cause) => {
        throw new Error(server.stderr(), { cause });
      });
      await exited;
    });

    it("a stop waits for a forwarded query, whose negative answer has the SOA MINIMUM as TTL", async (t) => {
      const rdata = Uint8Array.of(...Array(21).fill(0), 30);
      const soa = { owner: nameFromText("corp.")!, type: Type.SOA, class: Class.IN, ttl: 86_400 };
      const denial = { rcode: Rcode.NXDOMAIN, authorities: [{ ...soa, rdata }] };
      let askedForB = 0;
      // It answers the second name only when the query is repeated, which is after the signal.
      const upstream = await startUpstream(t, ({ questions }) => {
        const isB = (questions[0]!.name[1]! | 32) === "b".charCodeAt(0);
        return isB && ++askedForB === 1 ? null : denial;
      });
      const zones = { corp: { forward: [`127.0.0.1:${upstream.port}`] } };
      const server = await start(t, native, { zones });
      const web = await openClient(server, "http/1.1");
      web.ask(composeQuery({ name: "a.corp.", type: "A" }));
      await until("it is answered", () => web.received().includes("corp"));
      assert.match(web.received().toString(), /max-age=30\r/);
      const stream = await openStream(server.v4);
      stream.socket.write(frame({ name: "b.corp.", type: "A" }));
      await until("it is forwarded", () => askedForB > 0);
      server.child.kill("SIGTERM");
      const [answer] = await stream.got(1);
      assert.deepEqual([answer!.rcode, answer!.authorities[0]?.ttl], [Rcode.NXDOMAIN, 30]);
      assert.equal(await server.ended, 0);
    });

    it("four threads share the limit of a client, and session tickets", async (t) => {
      const limits = { tcpIdleSecs: 600 };
      const server = await start(t, native, { node: { streamWorkers: 4 }, limits });
      const open = async (session?: Buffer) => {
        const socket = connectTls({ ...server.tls[0], rejectUnauthorized: false, session });
        const stream = collect(socket.unref());
        socket.write(frame(WWW));
        await stream.got(1);
        return socket;
      };
      const session = (await open()).getSession();
      for (let i = 1; i < 50; i += 1) assert.ok((await open(session)).isSessionReused(), `${i}`);
      await assert.rejects(open(), /0 replies/);
    });

    it("four threads share the limit of the server", async (t) => {
      const limits = { tcpIdleSecs: 3600, tcpConnections: 40 };
      const server = await start(t, native, { node: { streamWorkers: 4 }, limits });
      let closed = 0;
      for (let i = 0; i < 45; i += 1) {
        const stream = await openStream(server.v4);
        void stream.closed.then(() => (closed += 1));
        stream.socket.unref().write(frame(WWW));
        await stream.got(1);
        if (i < 40) assert.equal(closed, 0);
      }
      await until("five are closed", () => closed >= 5);
    });

    it(
      "clients of HTTPS that do not read fit under a cap on memory",
      async (t) => {
        const limits = { tcpIdleSecs: 600, tcpConnectionsPerClient: 200 };
        const server = await start(t, native, { records: [`big TXT ${text(200)}`], limits });
        const { pid } = server.child;
        const kiB = (key: string): number =>
          Number(readFileSync(`/proc/${pid}/status`, "utf8").match(`${key}:\\s+(\\d+)`)![1]);
        // Node.js needs about 10 KiB for each open request of HTTP/2.
        const roomMiB = native === "off" ? 512 : 192;
        const [before, cap] = [kiB("VmRSS"), (kiB("VmData") + roomMiB * 1024) * 1024];
        assert.equal(spawnSync("prlimit", [`--pid=${pid}`, `--data=${cap}`]).status, 0);
        const big = composeQuery({ name: "big.example.org.", type: "TXT" });
        const clients: Client[] = [];
        const setWindow = ({ socket }: Client, mebibytes: number) =>
          socket.write(http2Frame(4, 0, 0, 0, 4, 0, mebibytes << 4, 0, 0));
        // Answers of 1 GB. Most clients close their window, which spares the buffers of the system.
        for (let i = 0; i < 200; i += 1) {
          const client = await openClient(server, i % 40 === 39 ? "http/1.1" : "h2");
          if (i % 40 < 38) setWindow(client, 0);
          client.socket.pause();
          client.ask(...Array(100).fill(big));
          clients.push(client);
        }
        setWindow(clients.at(-3)!, 1);
        for (const { socket, received } of clients.slice(-3)) {
          socket.resume();
          await until("it has all", () => timesIn(received(), "\x03big\x07example") === 100);
        }
        t.diagnostic(`resident memory grew by ${Math.round((kiB("VmRSS") - before) / 1024)} MiB`);
        assert.doesNotMatch(server.stderr(), /thread (ended|failed)/);
        for (const { raw } of clients) raw.destroy();
      },
      missing("prlimit"),
    );

    it(
      "dnsperf gets all its answers over HTTPS",
      async (t) => {
        const { site, https } = await start(t, native, { limits: { tcpIdleSecs: 600 } });
        site.write("queries", "www.example.org A\n".repeat(500));
        const { port } = https[0]!;
        for (const method of ["GET", "POST"]) {
          const { stdout } = await promisify(execFile)("dnsperf", [
            ...["-m", "doh", "-s", "127.0.0.1", "-p", `${port}`, "-d", site.path("queries")],
            ...["-t", "30", "-O", `doh-uri=https://127.0.0.1:${port}/dns-query`],
            ...["-O", `doh-method=${method}`],
          ]);
          assert.match(stdout, /Queries completed: +500 /);
        }
      },
      skipUnlessLong || missing("dnsperf"),
    );

    it("a PROXY header names the client, before TLS or inside it", async (t) => {
      const server = await start(t, native, { limits: { tcpConnectionsPerClient: 1 } });
      let host = 0;
      for (const protocol of ["dot", "http/1.1", "h2"] as const) {
        for (const isInside of [false, true]) {
          const header = `PROXY TCP4 192.0.2.${++host} 192.0.2.99 1024 853\r\n`;
          const isAnswered = async (to: Server["proxied"] | Server, options: object) => {
            const client = await openClient(to, protocol, { isInside, ...options }).catch(
              () => null,
            );
            if (client === null) return false;
            client.ask(composeQuery(WWW));
            client.socket.end();
            await client.ended;
            return client.received().includes("\x03www\x07example");
          };
          assert.ok(await isAnswered(server.proxied, { header }), `${protocol} ${isInside}`);
          assert.ok(!(await isAnswered(server.proxied, { header, localAddress: "127.0.0.2" })));
          assert.ok(!(await isAnswered(server.proxied, {})));
          assert.ok(!(await isAnswered(server, { header, localAddress: `127.0.1.${host}` })));
        }
      }
      for (const isInside of [false, true]) {
        const header = "PROXY TCP4 127.0.0.7 192.0.2.99 1024 853\r\n";
        const { ask, received } = await openClient(server.proxied, "dot", { header, isInside });
        ask(AXFR);
        await until("the zone is sent", () => received().includes("\x03www"));
      }
    });

    it(
      "dnsdist reaches backends with TLS and HTTPS and the PROXY protocol",
      async (t) => {
        const { site, proxied, url } = await start(t, native);
        for (const [[at], path] of [
          [proxied.tls, ""],
          [proxied.https, 'dohPath="/dns-query",'],
        ] as const) {
          const front = { host: "127.0.0.1", port: await freePort() };
          const secure = 'tls="openssl", subjectName="dns.test", validateCertificates=false';
          site.write(
            "dnsdist.conf",
            `setSecurityPollSuffix("") setLocal("127.0.0.1:${front.port}")
           newServer({address="127.0.0.1:${at!.port}", ${secure}, ${path} useProxyProtocol=true,
             checkName="example.org.", checkType="SOA", checkTimeout=30000})`,
          );
          const args = ["--supervised", "--disable-syslog", "-C", site.path("dnsdist.conf")];
          const child = spawn(findDaemon("dnsdist")!, args, { stdio: "ignore" });
          site.atEnd(() => stopDaemon(child));
          await until(
            "it answers",
            async () => (await askUdp(front, WWW, 1)).message.answers.length > 0,
          );
        }
        assert.doesNotMatch(
          (await httpRequest(`${url}/metrics`)).text,
          /proxy_total.*malformed.* [1-9]/,
        );
      },
      skipUnlessLong || missing("dnsdist"),
    );
    await Promise.all(tests);
  });
}
