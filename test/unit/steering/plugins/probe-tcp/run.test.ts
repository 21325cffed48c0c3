// SPDX-License-Identifier: Apache-2.0

import assert from "node:assert/strict";
import { test } from "node:test";
import type { TLSSocket } from "node:tls";
import type { ProbeSettings } from "../../../../../src/base/common/probe.ts";
import { runTcpProbe } from "../../../../../src/steering/plugins/probe-tcp/run.ts";
import { newCertificate, skipTls } from "../../../../support/certificates.ts";
import { createFolder } from "../../../../support/control.ts";
import { deadPort, probeTools, serveSilence, serveStream, target } from "../servers.ts";

for (const host of ["127.0.0.1", "::1"]) {
  test(`an open port passes, and the connection is reset: ${host}`, async (t) => {
    const server = await serveSilence(t, host);
    const result = await runTcpProbe(target(server.port, { kind: "tcp" }, host), probeTools());
    assert.deepEqual([result.passed, result.reason], [true, "connected"]);
    assert.ok(result.rttMs >= 0 && result.rttMs < 3000);
    await server.gone(1);
    assert.equal(server.seen.resets, 1);
  });
}

test("a dead port fails", async () => {
  const result = await runTcpProbe(target(await deadPort(), { kind: "tcp" }), probeTools());
  assert.deepEqual([result.passed, result.reason], [false, "connection refused"]);
});

const ask = async (port: number, fields: Partial<ProbeSettings>) => {
  const result = await runTcpProbe(target(port, { kind: "tcp", ...fields }), probeTools());
  return `${result.passed} ${result.reason}`;
};

test("a banner is found, also in parts, and a request gets its answer", async (t) => {
  const port = await serveStream(t, (socket) => {
    socket.write("22");
    setTimeout(() => socket.write("0 ready\r\n"), 5);
    socket.on("data", (data) => socket.end(Buffer.concat([Buffer.of(0xff), data])));
  });
  assert.equal(await ask(port, { expect: "220 " }), "true answered");
  assert.equal(await ask(port, { sendHex: "0001", expectHex: "ff0001" }), "true answered");
  assert.equal(await ask(port, { sendHex: "00" }), "true answered");
  assert.match(
    await ask(port, { sendHex: "0002", expectHex: "ff0001" }),
    /^false the connection was closed after \d+ bytes, without the expected answer$/,
  );
});

test("a silent peer and an endless answer fail", async (t) => {
  const { port } = await serveSilence(t);
  assert.equal(await ask(port, { sendHex: "00", timeoutMs: 30 }), "false no answer within 30 ms");
  const endless = await serveStream(t, (socket) => {
    const more = () => socket.write(Buffer.alloc(100_000));
    socket.on("drain", more);
    more();
  });
  const reason = "false the first 64 KiB do not contain the expected answer";
  assert.equal(await ask(endless, { expect: "ok" }), reason);
});

test("over TLS, sni is sent and verified before the request", { skip: skipTls }, async (t) => {
  const pem = newCertificate("x.cdn.example");
  const ca = createFolder(t).write("ca.pem", pem.certificate);
  let requests = 0;
  const port = await serveStream(
    t,
    (socket) =>
      socket.on("data", () => {
        requests += 1;
        socket.write(`for ${(socket as TLSSocket).servername}`);
      }),
    pem,
  );
  const probe = {
    kind: "tls",
    ca,
    host: "www.example.org",
    sendHex: "0a",
    expect: "for x.cdn",
  } as const;
  assert.equal(await ask(port, probe), "false the certificate is not for www.example.org");
  assert.equal(await ask(port, { ...probe, sni: "x.cdn.example" }), "true answered");
  assert.equal(requests, 1);
  assert.equal(await ask(port, { kind: "tls", ca, host: "x.cdn.example" }), "true connected");
});
