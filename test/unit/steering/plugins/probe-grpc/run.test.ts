// SPDX-License-Identifier: Apache-2.0
/** Against the health service of grpc-js, and servers on node:http2 for what that never does. */
import assert from "node:assert/strict";
import { once } from "node:events";
import {
  createServer,
  type Http2Server,
  type IncomingHttpHeaders,
  type ServerHttp2Stream,
} from "node:http2";
import type { AddressInfo } from "node:net";
import { type TestContext, test } from "node:test";
import { Server, ServerCredentials } from "@grpc/grpc-js";
import { HealthImplementation } from "grpc-health-check";
import { probeGrpc } from "../../../../../src/steering/plugins/probe-grpc/index.ts";
import { newCertificate, type Pem, skipTls as skip } from "../../../../support/certificates.ts";
import { createFolder } from "../../../../support/control.ts";
import { deadPort, SELDOM, serveHttp, serveSilence, startProbe, target } from "../servers.ts";

/** A gRPC server with health checks, or without. */
async function serveGrpc(
  t: TestContext,
  health: HealthImplementation | null,
  pem: Pem | null = null,
): Promise<{ port: number; server: Server }> {
  const server = new Server();
  health?.addToServer(server);
  const credentials =
    pem === null
      ? ServerCredentials.createInsecure()
      : ServerCredentials.createSsl(null, [
          { cert_chain: Buffer.from(pem.certificate), private_key: Buffer.from(pem.key) },
        ]);
  const port = await new Promise<number>((resolve, reject) => {
    server.bindAsync("127.0.0.1:0", credentials, (error, bound) =>
      error === null ? resolve(bound) : reject(error),
    );
  });
  t.after(() => server.forceShutdown());
  return { port, server };
}

/** An HTTP/2 server that answers as it is told, and the sessions that it had. */
async function serveHttp2(
  t: TestContext,
  answer: (stream: ServerHttp2Stream, headers: IncomingHttpHeaders) => void,
) {
  const server: Http2Server = createServer();
  const sessions = new Set<object>();
  server.on("stream", (stream, headers) => {
    stream.on("error", () => {});
    sessions.add(stream.session!);
    answer(stream, headers);
  });
  server.on("session", (session) => {
    session.on("error", () => {});
    t.after(() => session.destroy());
  });
  server.listen(0, "127.0.0.1");
  await once(server, "listening");
  t.after(() => server.close());
  return { port: (server.address() as AddressInfo).port, sessions };
}

const settings = { kind: "grpc", requestsPerConnection: SELDOM } as const;

test("a server reports its own status, and that of each service", async (t) => {
  const health = new HealthImplementation({ "": "SERVING", ill: "NOT_SERVING" });
  const { port } = await serveGrpc(t, health);
  const { run } = startProbe(t, probeGrpc);
  const ask = async (service: string) => {
    const { passed, reason } = await run(target(port, { ...settings, service }));
    return [passed, reason];
  };
  assert.deepEqual(await ask(""), [true, "SERVING"]);
  assert.deepEqual(await ask("ill"), [false, "NOT_SERVING"]);
  assert.deepEqual(await ask("none"), [
    false,
    "gRPC status 5, the service is unknown to the server",
  ]);
  health.setStatus("ill", "SERVING");
  assert.deepEqual(await ask("ill"), [true, "SERVING"]);
});

test("a server without health checks fails", async (t) => {
  const { port } = await serveGrpc(t, null);
  const { passed, reason } = await startProbe(t, probeGrpc).run(target(port, settings));
  assert.deepEqual(
    [passed, reason],
    [false, "gRPC status 12, the server does not support health checks"],
  );
});

test("grpcs: the probe uses TLS and verifies the certificate", { skip }, async (t) => {
  const pem = newCertificate("grpc.example");
  const ca = createFolder(t).write("ca.pem", pem.certificate);
  const { port } = await serveGrpc(t, new HealthImplementation({ "": "SERVING" }), pem);
  const { run } = startProbe(t, probeGrpc);
  const secure = { ...settings, kind: "grpcs", host: "grpc.example" } as const;
  const good = await run(target(port, { ...secure, ca }));
  assert.deepEqual([good.passed, good.reason], [true, "SERVING"]);
  assert.equal(good.certificate!.toSecs - good.certificate!.fromSecs, 30 * 86_400);
  const bad = await run(target(port, secure));
  assert.equal(bad.reason, "the certificate is not signed by a trusted authority");
  const web = await serveHttp(t, (_, response) => void response.end(), "127.0.0.1", pem);
  const old = await run(target(web, { ...secure, ca }));
  assert.deepEqual([old.passed, old.reason], [false, "the port speaks TLS, but not this protocol"]);
});

test("a connection is reused, and its closing is not a failure", async (t) => {
  const health = new HealthImplementation({ "": "SERVING" });
  const { port, server } = await serveGrpc(t, health);
  const { run } = startProbe(t, probeGrpc);
  const asked = target(port, settings);
  assert.equal((await run(asked)).reused, false);
  assert.equal((await run(asked)).reused, true);
  // GOAWAY is on its way when the next request is made.
  server.drain(`127.0.0.1:${port}`, 0);
  const after = await run(asked);
  assert.deepEqual([after.passed, after.reason], [true, "SERVING"]);
});

test("a request on a closing connection is retried on a new one", async (t) => {
  let requests = 0;
  const serving = Buffer.from([0, 0, 0, 0, 2, 8, 1]);
  const { port, sessions } = await serveHttp2(t, (stream) => {
    requests += 1;
    if (requests === 2) {
      stream.session!.destroy();
      return;
    }
    stream.respond(
      { ":status": 200, "content-type": "application/grpc" },
      { waitForTrailers: true },
    );
    stream.on("wantTrailers", () => stream.sendTrailers({ "grpc-status": "0" }));
    stream.end(serving);
  });
  const { run } = startProbe(t, probeGrpc);
  const asked = target(port, settings);
  assert.equal((await run(asked)).passed, true);
  const second = await run(asked);
  assert.deepEqual([second.passed, second.reused, requests, sessions.size], [true, false, 3, 2]);
});

test("the authority is what an HTTP probe sends as Host", async (t) => {
  const seen: unknown[] = [];
  const { port } = await serveHttp2(t, (stream, headers) => {
    seen.push([headers[":scheme"], headers[":authority"], headers.host]);
    stream.respond({ ":status": 503 }, { endStream: true });
  });
  const { run } = startProbe(t, probeGrpc);
  for (const host of ["grpc.example.org", "grpc.example.org:8443", ""]) {
    await run(target(port, { ...settings, host }));
  }
  assert.deepEqual(seen, [
    ["http", "grpc.example.org", undefined],
    ["http", "grpc.example.org:8443", undefined],
    ["http", `127.0.0.1:${port}`, undefined],
  ]);
});

test("a server that is not gRPC fails with a reason", async (t) => {
  const { run } = startProbe(t, probeGrpc);
  const ask = async (port: number, timeoutMs = 3000) => {
    const { passed, reason } = await run(target(port, { ...settings, timeoutMs }));
    assert.equal(passed, false);
    return reason;
  };
  const plain = await serveHttp2(t, (stream) => {
    stream.respond({ ":status": 200, "content-type": "text/html" });
    stream.end("hello");
  });
  assert.equal(await ask(plain.port), "the answer is not gRPC");
  const broken = await serveHttp2(t, (stream) => {
    stream.respond({ ":status": 503 }, { endStream: true });
  });
  assert.equal(await ask(broken.port), "status 503");
  const endless = await serveHttp2(t, (stream) => {
    stream.respond({ ":status": 200 });
    stream.write(Buffer.alloc(2000));
  });
  assert.equal(await ask(endless.port), "the answer has more than 1024 bytes");
  assert.equal(await ask(await deadPort()), "connection refused");
  const silent = await serveSilence(t);
  assert.equal(await ask(silent.port, 30), "no answer within 30 ms");
  const old = await serveHttp(t, (_, response) => void response.end());
  assert.equal(await ask(old), "the port does not speak HTTP/2");
});

test("headers are sent as metadata", async (t) => {
  let seen: IncomingHttpHeaders = {};
  const { port } = await serveHttp2(t, (stream, headers) => {
    seen = headers;
    stream.respond({ ":status": 200, "grpc-status": "16" }, { endStream: true });
  });
  await startProbe(t, probeGrpc).run(target(port, { kind: "grpc", headers: { tenant: "a" } }));
  assert.equal(seen["tenant"], "a");
});
