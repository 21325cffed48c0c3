// SPDX-License-Identifier: Apache-2.0
/**
 * Thread stream-M: DNS over TCP (RFC 7766), TLS (RFC 7858) and HTTPS (RFC 8484), also behind load
 * balancers that send the address of the client.
 *
 * Every message goes through the same kernel as a datagram; only the size limit differs.
 *
 *   accept ─► connections: may it come? ─► (PROXY header) ─► (TLS) ─► frames or HTTP ─► kernel
 *                                                                          └─► slow path
 */

import { createServer, type Server, type Socket } from "node:net";
import { parentPort } from "node:worker_threads";
import { resetSocket } from "../../src/base/reset.ts";
import { addDurations } from "../../src/dataplane/durations.ts";
import { reservePorts } from "../../src/dataplane/reserve.ts";
import { createSettingsMirror, type SettingsMirror } from "../../src/dataplane/settings-mirror.ts";
import { createSlowLink, SLOW_WAITING_MAX } from "../../src/dataplane/slow-link.ts";
import { createStreamTime } from "../../src/dataplane/stream/time.ts";
import type {
  ListenAddress,
  ReaderOrder,
  StreamSettings,
  TlsReport,
} from "../../src/dataplane/threads.ts";
import { COUNTER_TCP_LIMITED, HISTOGRAM_ANSWER_TIME } from "../../src/layout/gen/counters.ts";
import {
  READER_STATE_SERVING,
  READER_STATE_STOPPED,
  TRANSPORT_HTTPS,
  TRANSPORT_TCP,
  TRANSPORT_TLS,
} from "../../src/layout/gen/enums.ts";
import type { BoundAddress } from "../../src/system/address.ts";
import { writeAddress } from "../../src/system/address.ts";
import { datagramDescriptor, serverDescriptor } from "../../src/system/descriptors.ts";
import { collectAfterStart } from "../../src/system/garbage.ts";
import { guardThread } from "../../src/telemetry/guard.ts";
import { addCounts, askForTransfer, bootReader, openSockets, setReaderState } from "../boot.ts";
import { createSocketSet, type HeldSocket } from "../sockets.ts";
import { createStreamAnswerer } from "./answer.ts";
import { type Connection, createConnections } from "./connections.ts";
import { type DnsContext, serveFrames } from "./dns.ts";
import { createHttps, HTTPS_PROTOCOLS } from "./https.ts";
import { acceptProxy, listenProxyUdp as listenProxyDatagrams } from "./proxy.ts";
import { createTls, type Tls } from "./tls.ts";

guardThread("stream");

/** Connections that wait to be accepted, by listener. */
const BACKLOG = 1024;
/** ALPN of DNS over TLS (RFC 7858 §3.2, RFC 9103 §8.1). */
const DOT_PROTOCOLS = ["dot"];

let mirror: SettingsMirror | null = null;
const reader = await bootReader(({ settings }) => {
  mirror = createSettingsMirror(settings);
  return mirror.words;
});
const { counters, data } = reader;
const { tcp: limits, streams } = data;
const count = (counter: number): void => {
  counters[counter] = counters[counter]! + 1;
};
const answered = (answers: number, since: number): void =>
  addDurations(counters, HISTOGRAM_ANSWER_TIME, performance.now() - since, answers);
const slow = createSlowLink(SLOW_WAITING_MAX, askForTransfer);
const secondaries = () => slow.secondaries;
const connections = createConnections(limits, count, () => performance.now(), secondaries);
// Units of 100 ms (RFC 7828 §3.1). When time is short, less is granted, and said.
const follow = (): void => mirror?.follow(Math.min(0xffff, Math.floor(connections.idleMs() / 100)));
const answerer = createStreamAnswerer(reader, follow);
const { settings, limits: buckets } = reader.memory;
const time = createStreamTime(settings, buckets, counters);
const context: DnsContext = {
  answerer,
  connections,
  slow,
  time,
  limits,
  count,
  answered,
};
let tls: Tls | null = null;
let https: ReturnType<typeof createHttps> | null = null;
prepareTls(streams);
const sockets = createSocketSet();
const ACCEPTORS = {
  tcp: acceptTcp,
  tls: acceptTls,
  https: acceptHttps,
  proxy: (socket: Socket) => acceptProxy(context, streams.proxyAllow, socket),
};

function prepareTls({ tls: files, listenHttps, httpsPath }: StreamSettings): void {
  if (files !== null) tls ??= createTls(files, context);
  if (listenHttps.length > 0) https ??= createHttps(context, httpsPath);
}

/** Takes a new connection, if its client has time left and may have one more. */
function accept(socket: Socket, transport: number, serve: (connection: Connection) => void): void {
  const since = time.begin();
  const client = new Uint8Array(16);
  const family = writeAddress(socket.remoteAddress ?? "", client, 0);
  if (!time.may({ client, family })) {
    count(COUNTER_TCP_LIMITED);
    socket.on("error", () => {});
    resetSocket(socket);
    return;
  }
  const connection = connections.open(socket, transport);
  const port = socket.remotePort ?? 0;
  if (connections.identify(connection, client, family, port)) serve(connection);
  time.end(connection, since);
}

function acceptTcp(socket: Socket): void {
  accept(socket, TRANSPORT_TCP, (one) => serveFrames(context, one, socket));
}

function acceptTls(socket: Socket): void {
  accept(socket, TRANSPORT_TLS, (one) =>
    tls?.secure(one, DOT_PROTOCOLS, (stream) => serveFrames(context, one, stream)),
  );
}

function acceptHttps(socket: Socket): void {
  accept(socket, TRANSPORT_HTTPS, (one) =>
    tls?.secure(one, HTTPS_PROTOCOLS, (stream) => https?.serve(one, stream)),
  );
}

function listen(address: ListenAddress, accept: (socket: Socket) => void): Promise<Server> {
  const server = createServer({ allowHalfOpen: false, noDelay: true }, accept);
  const { host, port, family, descriptor } = address;
  const where =
    descriptor === undefined
      ? { host, port, ipv6Only: family === 6, reusePort: true, backlog: BACKLOG }
      : { fd: descriptor, backlog: BACKLOG };
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen(where, () => {
      server.removeListener("error", reject);
      server.on("error", () => {});
      resolve(server);
    });
  });
}

async function openServer(
  role: keyof typeof ACCEPTORS,
  address: ListenAddress,
): Promise<HeldSocket> {
  const server = await listen(address, ACCEPTORS[role]);
  const { port } = server.address() as { port: number };
  const close = (): void => void server.close();
  return { role, host: address.host, port, descriptor: serverDescriptor(server), close };
}

async function openProxyUdp(address: ListenAddress): Promise<HeldSocket> {
  const socket = await listenProxyDatagrams(context, streams.proxyAllow, address);
  const { port } = socket.address();
  const close = (): void => void socket.close();
  return {
    role: "proxy-udp",
    host: address.host,
    port,
    descriptor: datagramDescriptor(socket),
    close,
  };
}

/** Binds one address after the other; gives what was bound. */
async function listenAll(
  role: keyof typeof ACCEPTORS,
  addresses: readonly ListenAddress[],
): Promise<readonly BoundAddress[]> {
  const bound: BoundAddress[] = [];
  for (const address of addresses) {
    const socket = await openServer(role, address);
    bound.push({ host: socket.host, port: socket.port });
    sockets.add(socket);
  }
  return bound;
}

/** The same addresses for connections and for datagrams. */
async function listenProxy(): Promise<readonly BoundAddress[]> {
  const { addresses, releaseUdp, releaseTcp } = await reservePorts(streams.listenProxy);
  const bound = await listenAll("proxy", addresses);
  const same = addresses.map((address, i) => ({ ...address, port: bound[i]!.port }));
  for (const address of streams.listenProxyUdp ?? same) sockets.add(await openProxyUdp(address));
  releaseUdp();
  releaseTcp();
  return bound;
}

/** Binds the addresses that have come, and those of TLS once its certificate can be read. */
function followAddresses(listen: readonly ListenAddress[], next: StreamSettings): void {
  prepareTls(next);
  const wanted = {
    tcp: listen,
    tls: next.listenTls,
    https: next.listenHttps,
    proxy: next.listenProxy,
  };
  for (const role of ["tcp", "tls", "https", "proxy"] as const) {
    sockets.follow(role, wanted[role], (address) => openServer(role, address));
  }
  sockets.follow("proxy-udp", next.listenProxy, openProxyUdp);
}

async function openAll() {
  const addresses = await listenAll("tcp", data.listen);
  const bound = {
    tls: await listenAll("tls", streams.listenTls),
    https: await listenAll("https", streams.listenHttps),
    proxy: await listenProxy(),
  };
  setReaderState(reader, READER_STATE_SERVING);
  const ready = { kind: "ready", addresses, streams: bound } as const;
  return { opened: null, ready, sockets: sockets.list() };
}

/** What will be bound, where that is known. */
function known() {
  const at = (list: readonly ListenAddress[]) => list.map(({ host, port }) => ({ host, port }));
  const { listenTls, listenHttps, listenProxy: proxy } = streams;
  const bound = { tls: at(listenTls), https: at(listenHttps), proxy: at(proxy) };
  return { kind: "ready", addresses: at(data.listen), streams: bound } as const;
}

parentPort?.on("message", (message: ReaderOrder) => {
  if (message.kind === "slow") slow.connect(message.port);
  if (message.kind === "listen") followAddresses(message.listen, message.streams);
  if (message.kind === "tls") reloadTls();
  if (message.kind === "count") addCounts(reader, message.words);
  if (message.kind === "drain") drain(message.ms);
  if (message.kind === "stop") stop();
});
await openSockets(reader, known, openAll);
collectAfterStart();

function reloadTls(): void {
  if (tls === null) return;
  const before = tls.fingerprint;
  const refusal = tls.reload();
  if (refusal === null && tls.fingerprint === before) return;
  const report: TlsReport = { kind: "tls", fingerprint: tls.fingerprint, refusal };
  parentPort?.postMessage(report);
}

/** Takes no more connections, and stops when those that are open have ended, or after that time. */
function drain(ms: number): void {
  sockets.close();
  void connections.drain(ms).then(stop);
}

function stop(): void {
  sockets.close();
  connections.close();
  slow.close();
  setReaderState(reader, READER_STATE_STOPPED);
  parentPort?.close();
}
