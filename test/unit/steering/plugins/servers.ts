// SPDX-License-Identifier: Apache-2.0
/** Real servers on loopback for the tests of probes, and targets that point at them. */
import { createSocket } from "node:dgram";
import { once } from "node:events";
import { createServer as createHttpServer, type RequestListener } from "node:http";
import { createServer as createHttpsServer } from "node:https";
import { type AddressInfo, createServer, type Server, type Socket } from "node:net";
import type { TestContext } from "node:test";
import { createServer as createTlsServer } from "node:tls";
import { createTlsContextCache } from "../../../../src/runtime/net/authorities.ts";
import {
  createSecretHeaderCache,
  createTokenCache,
} from "../../../../src/runtime/net/token-file.ts";
import { targetKey } from "../../../../src/steering/health/targets.ts";
import type { ProbeSettings, ProbeTarget } from "../../../../src/steering/health/types.ts";
import type {
  ProbePlugin,
  ProbeRunner,
  ProbeTools,
} from "../../../../src/steering/plugins/probe.ts";
import type { Pem } from "../../../support/certificates.ts";

/**
 * Requests on a connection that a test wants kept. More than a configuration may say, since the first
 * new one is due after a number that depends on the port: of 1000 one test in a thousand would meet it.
 */
export const SELDOM = 1_000_000_000;

const settings: ProbeSettings = {
  kind: "http",
  port: 80,
  method: "HEAD",
  path: "/",
  host: "",
  statuses: [[200, 299]],
  expect: "",
  service: "",
  verify: true,
  ca: "",
  requestsPerConnection: 10,
  intervalMs: 3000,
  timeoutMs: 3000,
  retries: 0,
  rise: 1,
  fall: 1,
};

export function target(
  port: number,
  fields: Partial<ProbeSettings> = {},
  address = "127.0.0.1",
): ProbeTarget {
  const probe = { ...settings, ...fields };
  const family = address.includes(":") ? 6 : 4;
  return { key: targetKey(probe, address, port), probe, address, port, family };
}

export function probeTools(): ProbeTools {
  return {
    secureContext: createTlsContextCache(),
    tokenOf: createTokenCache(),
    secretOf: createSecretHeaderCache(),
    loadIcmp: async () =>
      (await import("../../../../src/runtime/dataplane/icmp.ts")).createIcmpOpener(),
  };
}

/** The plug-in as a prober has it; what it keeps is closed with the test. */
export function startProbe(t: TestContext, plugin: ProbePlugin): ProbeRunner {
  const runner = plugin.start(probeTools());
  t.after(() => runner.retain(new Set()));
  return runner;
}

/** An HTTP server that ends with the test, over TLS with a certificate; its port. */
export async function serveHttp(
  t: TestContext,
  answer: RequestListener,
  host = "127.0.0.1",
  pem: Pem | null = null,
): Promise<number> {
  const server =
    pem === null
      ? createHttpServer(answer)
      : createHttpsServer({ cert: pem.certificate, key: pem.key }, answer);
  const port = await listen(server, host);
  t.after(() => {
    server.closeAllConnections();
    server.close();
  });
  return port;
}

/** A TCP server that accepts and says nothing, and what has happened to its connections. */
export async function serveSilence(t: TestContext, host = "127.0.0.1") {
  const seen = { connections: 0, resets: 0, closed: 0 };
  const server = createServer((socket) => {
    seen.connections += 1;
    socket.on("error", (error: NodeJS.ErrnoException) => {
      if (error.code === "ECONNRESET") seen.resets += 1;
    });
    socket.on("close", () => {
      seen.closed += 1;
      server.emit("gone");
    });
    socket.resume();
    t.after(() => socket.destroy());
  });
  const port = await listen(server, host);
  t.after(() => server.close());
  /** Settles when `count` connections are gone. */
  const gone = async (count: number) => {
    while (seen.closed < count) await once(server, "gone");
  };
  return { port, seen, gone };
}

/** A TCP server that ends with the test, over TLS with a certificate; its port. */
export function serveStream(
  t: TestContext,
  talk: (socket: Socket) => void,
  pem: Pem | null = null,
): Promise<number> {
  const accept = (socket: Socket) => {
    socket.on("error", () => {});
    t.after(() => socket.destroy());
    talk(socket);
  };
  const server =
    pem === null
      ? createServer(accept)
      : createTlsServer({ cert: pem.certificate, key: pem.key }, accept);
  t.after(() => server.close());
  return listen(server, "127.0.0.1");
}

/** A UDP server that ends with the test, and sends the datagrams that `answer` gives; its port. */
export async function serveUdp(
  t: TestContext,
  answer: (request: Buffer) => readonly Uint8Array[],
  host = "127.0.0.1",
  port = 0,
): Promise<number> {
  const socket = createSocket(host.includes(":") ? "udp6" : "udp4");
  socket.on("message", (request, from) => {
    for (const reply of answer(request)) socket.send(reply, from.port, from.address);
  });
  t.after(() => socket.close());
  await once(socket.bind(port, host), "listening");
  return socket.address().port;
}

/** A port that nobody listens on. */
export async function deadPort(): Promise<number> {
  const server = createServer();
  const port = await listen(server, "127.0.0.1");
  server.close();
  await once(server, "close");
  return port;
}

async function listen(server: Server, host: string): Promise<number> {
  server.listen(0, host);
  await once(server, "listening");
  return (server.address() as AddressInfo).port;
}
