// SPDX-License-Identifier: Apache-2.0
/**
 * The native pump for streams beside its twin in TypeScript: PROXY headers, TLS, HTTP/2, the time limit, and
 * clients that read slowly, half-close or reset. test/parity/tcp.test.ts has plain TCP of whole servers.
 */
import assert from "node:assert/strict";
import { execFile, spawnSync } from "node:child_process";
import { once } from "node:events";
import { readdirSync, readFileSync, readlinkSync } from "node:fs";
import { type ClientHttp2Session, connect as connectHttp2 } from "node:http2";
import { createServer, type Socket } from "node:net";
import { join } from "node:path";
import { test } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import type { TLSSocket } from "node:tls";
import { promisify } from "node:util";
import fc from "fast-check";
import {
  COUNTER_LIMITED_STREAM,
  COUNTER_PROXY_ACCEPTED,
  COUNTER_PROXY_MALFORMED,
  COUNTER_PROXY_REFUSED,
  COUNTER_QUERIES_TCP,
  COUNTER_QUERIES_TLS,
  COUNTER_TCP_ACCEPTED,
  COUNTER_TCP_STALLED,
  COUNTER_TLS_ACCEPTED,
} from "../../../src/base/layout/gen/counters.ts";
import { composeQuery } from "../../../src/dns/protocol/compose.ts";
import { newCertificate, skipTls } from "../../support/certificates.ts";
import { createFolder } from "../../support/control.ts";
import { until } from "../../support/daemon.ts";
import { collect, frame, framed } from "../../support/daemon-client.ts";
import { notify } from "../../support/kernel/slow-end.ts";
import { NATIVE, SCRIPT, type StreamThread } from "../../support/kernel/stream-thread.ts";
import {
  converse,
  countEqually,
  dial,
  startTwins,
  startWithAllRoles,
} from "../../support/kernel/stream-twins.ts";
import { nativeForTests } from "../../support/native.ts";

const skip = nativeForTests().reason || skipTls;
const seed = Number(process.env["SEED"] ?? 20_261_226);
const WWW = frame({ name: "www.t.", type: "A" });
const big = (id: number) => frame({ name: "big.t.", type: "TXT", id });
const MESSAGE_TYPE = "application/dns-message";

const message = fc.oneof(
  {
    weight: 3,
    arbitrary: fc
      .record({
        name: fc.constantFrom("www.t.", "big.t.", "a.b.t.", "x.www.t.", "example.net."),
        type: fc.constantFrom("A", "TXT", "SOA", "ANY"),
        id: fc.nat(65_535),
      })
      .map(composeQuery),
  },
  // Only queries: other opcodes are slow requests, whose answers have no fixed place.
  fc.uint8Array({ minLength: 12, maxLength: 700, size: "max" }).map((octets) => {
    octets[2]! &= 0x87;
    return octets;
  }),
);
const cuts = fc.array(fc.nat(), { maxLength: 5 });

/** Has each slow request answered with the address of its client. */
function echoClient(thread: StreamThread): void {
  thread.takeSlow(({ octets, client, family, port }, reply) => {
    const own = client[0] === 127 ? [] : [port >> 8, port & 255];
    reply(Uint8Array.of(...octets, family, ...client, ...own), true);
  });
}

test("TLS: random streams cut at random places give equal octets", { skip }, async (t) => {
  const twins = await startTwins(t);
  const ending = fc.constantFrom(Buffer.alloc(0), Buffer.of(0, 3, 1, 2, 3), WWW.subarray(0, 9));
  const version = fc.constantFrom("TLSv1.2", "TLSv1.3");
  const messages = fc.array(message, { maxLength: 10 });
  const property = fc.asyncProperty(
    messages,
    ending,
    cuts,
    version,
    async (all, end, at, maxVersion) => {
      const stream = Buffer.concat([WWW, ...all.map(framed), end]);
      const [own, twin] = await Promise.all(
        twins.map((one) => converse(dial(one, "tls", { maxVersion }).socket, stream, at)),
      );
      assert.ok(own!.length > WWW.length);
      assert.deepEqual(own, twin);
    },
  );
  await fc.assert(property, { seed, numRuns: 80 });
  await countEqually(twins);
});

const binaryHeader = fc
  .tuple(
    fc.constantFrom(0x21, 0x21, 0x21, 0x20, 0x22, 0x11),
    fc.constantFrom(0x11, 0x21, 0x12, 0x00, 0x31, 0x41, 0x13),
    fc
      .constantFrom(0, 11, 12, 35, 36, 300)
      .chain((n) => fc.uint8Array({ minLength: n, maxLength: n })),
  )
  .map(([command, family, rest]) =>
    Buffer.concat([Buffer.from("\r\n\r\n\0\r\nQUIT\n"), Buffer.of(command, family), framed(rest)]),
  );
const oddAddresses = [
  "01.2.3.4",
  "1.2.3",
  "::",
  "1::2::3",
  "1:2:3:4:5:6:7::",
  "1::2:3:4:5:6:7:8",
  "::1%1",
  "::1.2.3.4",
  "1.2.3.4\0",
  "",
];
const portText = fc.oneof(
  { weight: 6, arbitrary: fc.nat(65_535).map(String) },
  fc.constantFrom("65536", "053", "", "+1", "1 "),
);
const lineHeader = fc
  .constantFrom("TCP4", "TCP6", "TCP4", "TCP6", "UNKNOWN", "UDP4")
  .chain((kind) => {
    const usual = kind === "TCP6" ? fc.ipV6() : fc.ipV4();
    const address = fc.oneof({ weight: 5, arbitrary: usual }, fc.constantFrom(...oddAddresses));
    return fc
      .tuple(address, address, portText, portText, fc.constantFrom("\r\n", "\r\n", "\r\n", "\n"))
      .map(([from, to, a, b, end]) => Buffer.from(`PROXY ${kind} ${from} ${to} ${a} ${b}${end}`));
  });

test("PROXY: random headers name equal clients, or are refused by both", { skip }, async (t) => {
  const twins = await startTwins(t);
  twins.forEach(echoClient);
  const ask = async (thread: StreamThread, header: Buffer, cut: number): Promise<unknown> => {
    const { socket } = dial(thread, "proxy");
    const stream = Buffer.concat([header, framed(notify(1))]);
    await once(socket, "connect");
    const ended = new Promise((resolve) => {
      for (const event of ["data", "end", "error"]) socket.once(event, resolve);
    });
    socket.write(stream.subarray(0, cut));
    if (cut < stream.length) await pause(1);
    socket.write(stream.subarray(cut));
    const got = await ended;
    socket.destroy();
    return got instanceof Buffer ? got : null;
  };
  const mapped = "00000000000000000000ffffc0000201";
  const ofMapped = fc.constantFrom(
    Buffer.from(`0d0a0d0a000d0a515549540a21210024${mapped}${mapped}00630035`, "hex"),
    Buffer.from("PROXY TCP6 ::ffff:192.0.2.1 ::ffff:192.0.2.2 99 53\r\n"),
  );
  const header = fc.oneof({ weight: 12, arbitrary: fc.oneof(binaryHeader, lineHeader) }, ofMapped);
  const cut = fc.oneof({ weight: 3, arbitrary: fc.constant(1000) }, fc.nat(60));
  const property = fc.asyncProperty(header, cut, async (octets, at) => {
    const [own, twin] = await Promise.all(twins.map((one) => ask(one, octets, at)));
    assert.deepEqual(own, twin);
  });
  await fc.assert(property, { seed, numRuns: 400 });
  for (const one of twins)
    await converse(dial(one, "proxy", { localAddress: "127.0.0.4" }).socket, WWW);
  await countEqually(twins);
  assert.equal(twins[0].counted(COUNTER_PROXY_REFUSED), 1);
  for (const counter of [COUNTER_PROXY_ACCEPTED, COUNTER_PROXY_MALFORMED]) {
    assert.ok(twins[0].counted(counter) > 80);
  }
});

interface Request {
  readonly method: string;
  readonly path: string;
  readonly type: string;
  readonly octets: Uint8Array;
}

function openHttp2(thread: StreamThread): ClientHttp2Session {
  const { host, port } = thread.https[0]!;
  return connectHttp2(`https://${host}:${port}`, { rejectUnauthorized: false }).on(
    "error",
    () => {},
  );
}

function askHttp2(session: ClientHttp2Session, { method, path, type, octets }: Request) {
  const target = path.replace("%", Buffer.from(octets).toString("base64url"));
  const headers = { ":method": method, ":path": target, "content-type": type };
  const sent = session.request(headers, { endStream: method === "GET" });
  if (method !== "GET") sent.write(octets.subarray(0, 5), () => sent.end(octets.subarray(5)));
  return Promise.all([once(sent, "response"), sent.toArray()]).then(([[fields], chunks]) => {
    assert.ok(Math.abs(Date.parse(fields.date) - Date.now()) < 3_600_000);
    const rest = Object.entries(fields).filter(([name]) => name !== "date");
    return { fields: Object.fromEntries(rest), body: Buffer.concat(chunks) };
  });
}

const GET = { method: "GET", path: "/dns-query?dns=%", type: "text/plain" };
const POST = { method: "POST", path: "/dns-query", type: MESSAGE_TYPE };

test("HTTP/2: random requests get equal responses, in the pump and after it", {
  skip,
}, async (t) => {
  const twins = await startTwins(t);
  const odd = fc.record({
    method: fc.constantFrom("GET", "POST", "PUT"),
    path: fc.constantFrom(
      "/dns-query",
      "/dns-query?a=b&dns=%",
      "/dns-query?dns=%=",
      "/dns-query2?dns=%",
    ),
    type: fc.constantFrom(MESSAGE_TYPE, "Application/DNS-Message; a=b", "text/plain"),
  });
  const form = fc.oneof({ weight: 6, arbitrary: fc.constantFrom(GET, POST) }, odd);
  const other = fc.constantFrom(notify(1), new Uint8Array(7));
  const octets = fc.oneof({ weight: 12, arbitrary: message }, other);
  const request = fc.tuple(form, octets).map(([one, body]) => ({ ...one, octets: body }));
  const property = fc.asyncProperty(
    fc.array(request, { minLength: 1, maxLength: 8 }),
    async (all) => {
      const [own, twin] = await Promise.all(
        twins.map(async (thread) => {
          const session = openHttp2(thread);
          return Promise.all(all.map((one) => askHttp2(session, one))).finally(() =>
            session.destroy(),
          );
        }),
      );
      assert.deepEqual(own, twin);
    },
  );
  await fc.assert(property, { seed, numRuns: 80 });
  await countEqually(twins);
});

test("HTTP/2: large answers wait for the window of the client", { skip }, async (t) => {
  const session = openHttp2(await startWithAllRoles(t, NATIVE));
  t.after(() => session.destroy());
  await once(session, "remoteSettings");
  const ids = Array.from({ length: 600 }, (_, id) => id);
  const replies = await Promise.all(
    ids.map((id) => askHttp2(session, { ...GET, octets: big(id).subarray(2) })),
  );
  assert.deepEqual(
    replies.map(({ body }) => body.readUInt16BE()),
    ids,
  );
});

test("both pumps close and count alike at the time limit, in each role", { skip }, async (t) => {
  const twins = await startTwins(t);
  const proxied = Buffer.concat([Buffer.from("PROXY TCP4 127.0.0.1 192.0.2.9 1 53\r\n"), WWW]);
  const limits = { streamMode: 2, streamMicrosPerSecond: 50_000, streamMicrosAtOnce: 2_500_000 };
  for (const thread of twins) {
    thread.limit({ ...limits, keys: [3, 5] });
    const open = (["tcp", "tls", "proxy"] as const).map((role) => {
      const stream = collect(dial(thread, role).socket);
      stream.socket.write(role === "proxy" ? proxied : WWW);
      return stream;
    });
    for (const { got } of open) await got(1);
    await thread.exhaust("127.0.0.1");
    for (const { socket, replies, closed } of open) {
      socket.on("end", () => socket.destroy()).write(WWW);
      await closed;
      assert.equal(replies.length, 1);
    }
    for (const role of ["tcp", "tls", "https", "proxy"] as const) {
      assert.equal((await converse(dial(thread, role).socket, proxied)).length, 0);
    }
    const neighbour = dial(thread, "tls", { localAddress: "127.0.0.2" });
    assert.ok((await converse(neighbour.socket, WWW)).length > 0);
    assert.equal(thread.counted(COUNTER_LIMITED_STREAM), 7);
  }
  await countEqually(twins);
});

/** More than the buffers of two sockets hold. */
const MANY = Array.from({ length: 1500 }, (_, id) => id);
const FLOOD = Buffer.concat(MANY.map(big));

for (const dataPlane of [NATIVE, SCRIPT]) {
  for (const role of ["tcp", "tls"] as const) {
    test(`${role}, pump ${dataPlane.pump}: slow clients are handled`, { skip }, async (t) => {
      const thread = await startWithAllRoles(t, dataPlane, { connectionsPerClientMax: 1 });
      const queries = () =>
        thread.counted(role === "tcp" ? COUNTER_QUERIES_TCP : COUNTER_QUERIES_TLS);
      const flood = async (of: StreamThread, localAddress: string) => {
        const { socket, raw } = dial(of, role, { localAddress });
        await once(socket, role === "tcp" ? "connect" : "secureConnect");
        socket.pause().write(FLOOD);
        return { socket, raw };
      };
      await t.test(
        "a client that half-closes and reads late gets every answer, in order",
        async () => {
          const { socket } = await flood(thread, "127.0.0.2");
          socket.end();
          await until("the server has begun", () => queries() > 0);
          await pause(200);
          assert.ok(queries() < MANY.length, "it waits for the client");
          const all = Buffer.concat(await socket.toArray());
          const size = 2 + all.readUInt16BE();
          assert.equal(all.length, size * MANY.length);
          assert.deepEqual(
            MANY.map((i) => all.readUInt16BE(i * size + 2)),
            MANY,
          );
        },
      );
      await t.test(
        "a client that resets frees its slot, with or without pending answers",
        async () => {
          for (const stream of [WWW, FLOOD, WWW.subarray(0, 5), WWW]) {
            const raw = await until("there is a place", async () => {
              const one = dial(thread, role, { localAddress: "127.0.0.3" });
              one.socket.write(WWW);
              await collect(one.socket).got(1);
              one.socket.pause().write(stream);
              return one.raw;
            });
            await pause(20);
            raw.resetAndDestroy();
          }
        },
      );
      await t.test("a client that never reads is disconnected", async (own) => {
        const strict = await startWithAllRoles(own, dataPlane, { idleMs: 2000 });
        const { raw } = await flood(strict, "127.0.0.4");
        await until("it is counted", () => strict.counted(COUNTER_TCP_STALLED) === 1);
        raw.destroy();
      });
    });
  }
}

test("a client of TLS 1.2 may renegotiate three times", { skip }, async (t) => {
  const thread = await startWithAllRoles(t, NATIVE);
  const socket = dial(thread, "tls", { maxVersion: "TLSv1.2" }).socket as TLSSocket;
  const { got, closed } = collect(socket.on("end", () => socket.destroy()));
  await once(socket, "secureConnect");
  for (let count = 1; count <= 3; count += 1) {
    await new Promise((resolve) => socket.renegotiate({ rejectUnauthorized: false }, resolve));
    socket.write(WWW);
    await got(count);
  }
  socket.renegotiate({}, () => {});
  await closed;
  assert.equal(thread.counted(COUNTER_TLS_ACCEPTED), 1);
});

/** With small segments and a small window, which Node.js cannot ask for. It prints the answer. */
const NARROW_CLIENT = `
import socket, ssl, sys
raw = socket.socket()
raw.setsockopt(socket.IPPROTO_TCP, socket.TCP_MAXSEG, 200)
raw.setsockopt(socket.SOL_SOCKET, socket.SO_RCVBUF, 2048)
raw.settimeout(60)
raw.connect(("127.0.0.1", int(sys.argv[1])))
secure = ssl.create_default_context(cadata=sys.argv[3]).wrap_socket(raw, server_hostname="dns.test")
secure.sendall(bytes.fromhex(sys.argv[2]))
print(secure.recv(4096).hex())
`;

test("a handshake goes on outside of the pump if the socket has no room for the chain", {
  skip:
    skip || (spawnSync("python3", ["-c", "import ssl"]).status !== 0 && "python3 is not installed"),
}, async (t) => {
  const pem = newCertificate();
  const certificate = pem.certificate + newCertificate("other.test").certificate.repeat(200);
  const thread = await startWithAllRoles(t, NATIVE, {}, { ...pem, certificate });
  const { socket, raw } = dial(thread, "tls");
  const answer = await converse(socket, WWW);
  assert.ok(raw.bytesRead > 200 * 350, "the whole chain is sent");
  const args = [NARROW_CLIENT, String(thread.tls[0]!.port), WWW.toString("hex"), pem.certificate];
  const { stdout } = await promisify(execFile)("python3", ["-c", ...args]);
  assert.equal(stdout.trim(), answer.toString("hex"));
  assert.equal(thread.counted(COUNTER_TLS_ACCEPTED), 2);
});

test("the pump takes samples in each role", { skip }, async (t) => {
  const path = join(createFolder(t).folder, "tap");
  let tapped = Buffer.alloc(0);
  const type = Buffer.from("protobuf:dnstap.Dnstap");
  // ACCEPT of Frame Streams, with the type of the content.
  const head = [0, 12 + type.length, 1, 1, type.length].flatMap((word) => [0, 0, 0, word]);
  const receiver = createServer((socket) => {
    socket
      .unref()
      .on("error", () => {})
      .write(Buffer.concat([Buffer.from(head), type]));
    socket.on("data", (chunk) => {
      tapped = Buffer.concat([tapped, chunk]);
    });
  }).listen(path);
  t.after(() => receiver.close());
  const dnstap = { path, host: "", port: 0, every: 1, identity: "test", version: "1" };
  const thread = await startWithAllRoles(t, NATIVE, {}, newCertificate(), { dnstap });
  const session = openHttp2(thread);
  t.after(() => session.destroy());
  for (const role of ["tcp", "tls", "proxy", "https"] as const) {
    const query = frame({ name: `over-${role}.t.`, type: "A" });
    const header = Buffer.from(role === "proxy" ? "PROXY UNKNOWN\r\n" : "");
    await until(`a query over ${role} is sampled`, async () => {
      if (role === "https") await askHttp2(session, { ...GET, octets: query.subarray(2) });
      else await converse(dial(thread, role).socket, Buffer.concat([header, query]));
      return tapped.includes(query.subarray(2));
    });
  }
});

test("a connection keeps its idle time when it leaves the pump", { skip }, async (t) => {
  const thread = await startWithAllRoles(t, NATIVE, { connectionsMax: 2 });
  const idlest = collect(dial(thread, "tcp").socket);
  await until("it is accepted", () => thread.counted(COUNTER_TCP_ACCEPTED) === 1);
  // The time that the handover itself takes is not counted as idle.
  await pause(1500);
  const used = collect(dial(thread, "tcp").socket);
  used.socket.write(WWW);
  await used.got(1);
  // The beginning of a long frame.
  idlest.socket.write(Buffer.alloc(500, 9));
  await pause(100);
  const ended = [idlest, used].map((one) => once(one.socket, "end").then(() => one));
  const newest = dial(thread, "tcp").socket;
  assert.ok((await Promise.race(ended)) === idlest);
  for (const socket of [idlest.socket, used.socket, newest]) socket.destroy();
});

function countSockets(): number {
  return readdirSync("/proc/self/fd").filter((fd) => {
    try {
      return readlinkSync(`/proc/self/fd/${fd}`).startsWith("socket:");
    } catch {
      // It has been closed meanwhile.
      return false;
    }
  }).length;
}

test("a thread that is ended during handovers leaves no descriptor", { skip }, async (t) => {
  const pem = newCertificate();
  await pause(200);
  const before = countSockets();
  for (let round = 0; round < 6; round += 1) {
    const thread = await startWithAllRoles(t, NATIVE, {}, pem);
    const role = round % 2 === 0 ? "tcp" : "tls";
    const sockets: Socket[] = Array.from({ length: 60 }, () => dial(thread, role).socket);
    for (const socket of sockets) socket.write(WWW);
    await Promise.all(sockets.map((socket) => once(socket, "data")));
    for (const socket of sockets) socket.write(Buffer.alloc(500, 9));
    await thread.worker.terminate();
    for (const socket of sockets) socket.destroy();
  }
  await until("all are closed", () => countSockets() <= before);
});

test("this Node.js exports its libraries, so the pump owns the listeners of all roles", {
  skip,
}, async (t) => {
  await startWithAllRoles(t, NATIVE);
  const infos = readdirSync("/proc/self/fdinfo").map((fd) => {
    try {
      return readFileSync(`/proc/self/fdinfo/${fd}`, "utf8");
    } catch {
      return "";
    }
  });
  // The events of listeners in native/src/stream/stream_pump.cc, with the role in front.
  const events = infos.join("").matchAll(/data: +(?:(\d)0)?1[0-9a-f]{8} /g);
  assert.deepEqual([...new Set([...events].map(([, role = "0"]) => role))].sort(), [
    "0",
    "1",
    "2",
    "3",
  ]);
});
