// SPDX-License-Identifier: Apache-2.0
/** Two stream threads with listeners of all roles, one with the native pump and one without. */
import assert from "node:assert/strict";
import { once } from "node:events";
import { mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { connect, type Socket } from "node:net";
import { tmpdir } from "node:os";
import { join } from "node:path";
import type { TestContext } from "node:test";
import { setTimeout as pause } from "node:timers/promises";
import { type ConnectionOptions, connect as connectTls } from "node:tls";
import * as counters from "../../../src/base/layout/gen/counters.ts";
import type { DataPlane, ReaderData, TcpLimits } from "../../../src/runtime/dataplane/threads.ts";
import { newCertificate, type Pem } from "../certificates.ts";
import { until } from "../daemon.ts";
import {
  LOOPBACK,
  NATIVE,
  prefixes,
  SCRIPT,
  type StreamThread,
  startStreamThread,
} from "./stream-thread.ts";

export async function startWithAllRoles(
  t: TestContext,
  dataPlane: DataPlane,
  limits: Partial<TcpLimits> = {},
  pem: Pem = newCertificate(),
  rest: Partial<ReaderData> = {},
): Promise<StreamThread> {
  const folder = mkdtempSync(join(tmpdir(), "azimuth-streams-"));
  t.after(() => rmSync(folder, { recursive: true }));
  const tls = { certificate: join(folder, "cert.pem"), key: join(folder, "key.pem") };
  writeFileSync(tls.certificate, pem.certificate);
  writeFileSync(tls.key, pem.key);
  const streams = {
    ...{ tls, listenTls: [LOOPBACK], listenHttps: [LOOPBACK], listenProxy: [LOOPBACK] },
    proxyAllow: prefixes("2001:db8::/32", "127.0.0.0/30"),
  };
  return startStreamThread(t, limits, streams, { dataPlane, ...rest });
}

export async function startTwins(t: TestContext, limits: Partial<TcpLimits> = {}) {
  const pem = newCertificate();
  const start = (dataPlane: DataPlane) => startWithAllRoles(t, dataPlane, limits, pem);
  return [await start(NATIVE), await start(SCRIPT)] as const;
}

/** `raw` is the connection below TLS. Both may be half-closed. */
export function dial(
  thread: StreamThread,
  role: "tcp" | "tls" | "https" | "proxy",
  { localAddress = "127.0.0.1", ...options }: ConnectionOptions & { localAddress?: string } = {},
): { socket: Socket; raw: Socket } {
  const raw = connect({ ...thread[role][0]!, localAddress, noDelay: true, allowHalfOpen: true });
  const isPlain = role === "tcp" || role === "proxy";
  const socket = isPlain ? raw : connectTls({ socket: raw, rejectUnauthorized: false, ...options });
  for (const one of [raw, socket]) one.on("error", () => {});
  return { socket, raw };
}

/** Sends the stream in pieces and closes its own side. Gives all that comes until the server closes. */
export async function converse(
  socket: Socket,
  stream: Buffer,
  cuts: readonly number[] = [],
): Promise<Buffer> {
  const chunks: Buffer[] = [];
  socket.on("data", (chunk) => chunks.push(chunk));
  const ended = new Promise((resolve) => socket.once("end", resolve).once("close", resolve));
  await Promise.race([
    once(socket, "encrypted" in socket ? "secureConnect" : "connect"),
    ended,
  ]).catch(() => {});
  const places = [0, ...cuts.map((cut) => cut % (stream.length + 1)), stream.length];
  for (const [i, at] of places.sort((a, b) => a - b).entries()) {
    socket.write(stream.subarray(at, places[i + 1] ?? at));
    await pause(1);
  }
  socket.end();
  await ended;
  socket.destroy();
  return Buffer.concat(chunks);
}

const COMPARED = /^COUNTER_(TCP|TLS|HTTPS|PROXY|QUERIES|OCTETS)_/;

/** Waits until both have counted the same of connections and queries. */
export async function countEqually(twins: readonly StreamThread[]): Promise<void> {
  const names = Object.entries(counters).filter(([name]) => COMPARED.test(name));
  const countsOf = (thread: StreamThread) =>
    Object.fromEntries(names.map(([name, index]) => [name, thread.counted(index as number)]));
  await until("the counters are equal", () => {
    assert.deepEqual(countsOf(twins[0]!), countsOf(twins[1]!));
    return true;
  });
}
