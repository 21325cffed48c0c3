// SPDX-License-Identifier: Apache-2.0
/** Plain HTTP and TLS on one port, over real sockets. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { createServer, type Server } from "node:http";
import { connect as connectHttp2, createServer as createHttp2 } from "node:http2";
import { request } from "node:https";
import { type AddressInfo, connect } from "node:net";
import { type TestContext, test } from "node:test";
import { connect as connectTls, type TlsOptions } from "node:tls";
import { acceptTls } from "../../../../src/app/api/secure.ts";
import { makeSelfSigned } from "../../../../src/runtime/net/self-signed.ts";

const optionsFor = (name: string): TlsOptions => {
  const { certificate, key } = makeSelfSigned([name]);
  return { cert: certificate, key };
};

interface Listening {
  readonly port: number;
  readonly server: Server;
  use(options: TlsOptions): void;
}

async function listen(
  t: TestContext,
  plain = true,
  waitingMax = 8,
  waitMs = 60_000,
): Promise<Listening> {
  let tls = optionsFor("first");
  const server = createServer((incoming, reply) => {
    let size = 0;
    incoming.on("data", (part: Buffer) => {
      size += part.length;
    });
    const kind = "encrypted" in incoming.socket ? "tls" : "plain";
    incoming.on("end", () => reply.end(`${kind} ${incoming.url} ${size}\n`));
  });
  const second = createHttp2((_, reply) => void reply.end("second"));
  const http2 = (socket: unknown): void => void second.emit("connection", socket);
  const options = { tls: () => tls, plain, http2, waitingMax, waitMs };
  const close = acceptTls(server, options);
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => {
    close();
    server.closeAllConnections();
    server.close();
  });
  const use = (options: TlsOptions): void => {
    tls = options;
  };
  return { port: (server.address() as AddressInfo).port, server, use };
}

/** Sends octets as they are, and gives all that comes until the end. */
function exchange(port: number, ...parts: readonly string[]): Promise<string> {
  return new Promise((resolve, reject) => {
    let got = "";
    const socket = connect(port, "127.0.0.1", () => {
      for (const part of parts) socket.write(part);
    });
    socket.on("data", (part) => {
      got += String(part);
    });
    socket.on("error", reject);
    socket.on("close", () => resolve(got));
  });
}

function askTls(port: number): Promise<{ readonly text: string; readonly name: string }> {
  return new Promise((resolve, reject) => {
    const options = { port, host: "127.0.0.1", rejectUnauthorized: false, agent: false };
    const outgoing = request({ ...options, path: "/x" }, async (incoming) => {
      const name = connectedTo(incoming.socket as ReturnType<typeof connectTls>);
      let text = "";
      for await (const part of incoming) text += String(part);
      resolve({ text, name });
    });
    outgoing.on("error", reject);
    outgoing.end();
  });
}

const connectedTo = (socket: ReturnType<typeof connectTls>): string =>
  String(socket.getPeerCertificate().subject.CN);

test("HTTP and TLS are both served, and a new certificate applies to the next connection", async (t) => {
  const { port, use } = await listen(t);
  assert.deepEqual(await askTls(port), { text: "tls /x 0\n", name: "first" });
  use(optionsFor("second"));
  assert.deepEqual(await askTls(port), { text: "tls /x 0\n", name: "second" });
  const got = await exchange(port, "GET /y HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n");
  assert.match(got, /^HTTP\/1\.1 200 OK[\s\S]*plain \/y 0\n/);
});

test("no octet is lost when many come at once", async (t) => {
  const { port } = await listen(t);
  const body = "b".repeat(3_000_000);
  const head = `POST /big HTTP/1.1\r\nHost: a\r\nContent-Length: ${body.length}\r\n\r\n`;
  const next = "GET /last HTTP/1.1\r\nHost: a\r\nConnection: close\r\n\r\n";
  const got = await exchange(port, `${head}${body}${next}`);
  assert.match(got, /plain \/big 3000000\n[\s\S]*plain \/last 0\n/);
  assert.match(await exchange(port, "G", "ET /1 HTTP/1.0\r\n\r\n"), /plain \/1 0/);
});

test("a TLS-only port answers plain HTTP with an explanation", async (t) => {
  const { port } = await listen(t, false);
  const got = await exchange(port, "GET / HTTP/1.1\r\nHost: a\r\n\r\n");
  assert.match(got, /^HTTP\/1\.1 400 Bad Request[\s\S]*problem\+json[\s\S]*speaks HTTPS only/);
  assert.equal((await askTls(port)).text, "tls /x 0\n");
});

test("idle connections are evicted for new ones, and do not delay shutdown", async (t) => {
  const { port, server } = await listen(t, true, 2);
  const first = connect(port, "127.0.0.1");
  const ended = once(first, "close");
  await once(first, "connect");
  const others = [1, 2].map(() => connect(port, "127.0.0.1"));
  await ended;
  assert.equal((await askTls(port)).text, "tls /x 0\n");
  for (const other of others) other.on("error", () => {});
  assert.ok(server.listening);
});

/** Sends these octets, and returns when the server has closed the connection. */
async function untilClosed(port: number, octets: readonly number[]): Promise<void> {
  const socket = connect(port, "127.0.0.1", () => socket.write(Buffer.from(octets)));
  socket.on("error", () => {});
  socket.resume();
  await once(socket, "close");
}

test("an invalid handshake closes only its own connection", async (t) => {
  const { port } = await listen(t);
  // A whole message of type 9, which no handshake begins with.
  await untilClosed(port, [22, 3, 1, 0, 4, 9, 0, 0, 0]);
  assert.equal((await askTls(port)).text, "tls /x 0\n");
});

test("a stalled handshake is closed after the timeout", async (t) => {
  const { port } = await listen(t, true, 8, 200);
  await untilClosed(port, [22, 3, 1, 0, 2, 1, 0]);
});

test("HTTP/2 is used for clients that support nothing else, with or without TLS", async (t) => {
  const { port } = await listen(t);
  const ask = async (url: string): Promise<string> => {
    const session = connectHttp2(url, { rejectUnauthorized: false });
    let got = "";
    for await (const part of session.request({ ":path": "/" })) got += String(part);
    session.destroy();
    return got;
  };
  assert.equal(await ask(`http://127.0.0.1:${port}`), "second");
  assert.equal(await ask(`https://127.0.0.1:${port}`), "second");
  const ALPNProtocols = ["h2", "http/1.1"];
  const both = connectTls({ host: "127.0.0.1", port, ALPNProtocols, rejectUnauthorized: false });
  await once(both, "secureConnect");
  assert.equal(both.alpnProtocol, "http/1.1");
  both.destroy();
});
