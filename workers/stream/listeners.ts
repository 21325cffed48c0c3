// SPDX-License-Identifier: Apache-2.0
/**
 * Opens the listening sockets of a stream thread, one for each role (TCP, TLS, HTTPS, PROXY) and
 * address. PROXY listeners are for load balancers, which send the client's address in a header. A
 * socket is given to the native pump (the addon's C++ loop) if that can serve it, and else served
 * by Node.js.
 */
import { createServer, type Server, type Socket } from "node:net";
import { READER_STATE_SERVING } from "../../src/base/layout/gen/enums.ts";
import type { BoundAddress, ListenAddress } from "../../src/base/system/address.ts";
import { datagramDescriptor, socketDescriptor } from "../../src/base/system/descriptors.ts";
import { reservePorts } from "../../src/runtime/dataplane/reserve.ts";
import { STREAM_ROLES } from "../../src/runtime/dataplane/stream/native-pump.ts";
import type { StreamSettings } from "../../src/runtime/dataplane/threads.ts";
import type { Reader } from "../boot.ts";
import { openSockets, setReaderState } from "../boot.ts";
import { createSocketSet, type HeldSocket } from "../sockets.ts";
import type { Acceptors } from "./accept.ts";
import type { DnsContext } from "./dns.ts";
import { listenProxyUdp as listenProxyDatagrams } from "./proxy.ts";

/** The length of each listener's accept queue. */
const BACKLOG = 1024;

/** The roles "tls" and "https" include their addresses that expect a PROXY header. */
const LISTENER_ROLES = ["tcp", "tls", "https", "proxy"] as const;
type ListenerRole = (typeof LISTENER_ROLES)[number];

export interface StreamListeners {
  /** Binds the first addresses, and reports them to the main thread. */
  open(): Promise<unknown>;
  /** Binds new addresses, and those of TLS once its certificate can be read. */
  follow(listen: readonly ListenAddress[], next: StreamSettings): void;
  close(): void;
}

export function createListeners(
  reader: Reader,
  context: DnsContext,
  acceptors: Acceptors,
): StreamListeners {
  const { listen: tcp, streams } = reader.data;
  const sockets = createSocketSet();
  const openProxyUdp = (address: ListenAddress): Promise<HeldSocket> =>
    openDatagrams(context, streams, address);

  const listenAll = async (role: ListenerRole, addresses: readonly ListenAddress[]) => {
    const bound: BoundAddress[] = [];
    for (const address of addresses) {
      const socket = await openServer(role, address, acceptors, context);
      bound.push({ host: socket.host, port: socket.port });
      sockets.add(socket);
    }
    return bound;
  };

  /** Binds the same addresses and ports for TCP and for UDP. */
  const listenProxy = async (): Promise<readonly BoundAddress[]> => {
    // The ports are held for both protocols until they are bound below.
    const { addresses, releaseUdp, releaseTcp } = await reservePorts(streams.listenProxy);
    const bound = await listenAll("proxy", addresses);
    const udpAddresses = addresses.map((address, i) => ({ ...address, port: bound[i]!.port }));
    for (const address of streams.listenProxyUdp ?? udpAddresses)
      sockets.add(await openProxyUdp(address));
    releaseUdp();
    releaseTcp();
    return bound;
  };

  const openAll = async () => {
    const addresses = await listenAll("tcp", tcp);
    const bound = {
      tls: await listenAll("tls", streams.listenTls),
      https: await listenAll("https", streams.listenHttps),
      proxy: await listenProxy(),
    };
    setReaderState(reader, READER_STATE_SERVING);
    const ready = { kind: "ready", addresses, streams: bound } as const;
    return { opened: null, ready, sockets: sockets.list() };
  };

  return {
    /**
     * While another process still answers, the expected addresses are reported first, and bound
     * later.
     */
    open: () => openSockets(reader, () => buildExpectedReport(tcp, streams), openAll),
    follow(listen, next) {
      acceptors.prepare(next);
      const wanted = {
        tcp: listen,
        tls: next.listenTls,
        https: next.listenHttps,
        proxy: next.listenProxy,
      };
      for (const role of LISTENER_ROLES) {
        sockets.follow(role, wanted[role], (address) =>
          openServer(role, address, acceptors, context),
        );
      }
      sockets.follow("proxy-udp", next.listenProxy, openProxyUdp);
    },
    close: () => sockets.close(),
  };
}

/** The addresses that will be bound, as far as their ports are known. */
function buildExpectedReport(tcp: readonly ListenAddress[], streams: StreamSettings) {
  const toBound = (list: readonly ListenAddress[]) =>
    list.map(({ host, port }) => ({ host, port }));
  const { listenTls, listenHttps, listenProxy: proxy } = streams;
  const bound = { tls: toBound(listenTls), https: toBound(listenHttps), proxy: toBound(proxy) };
  return { kind: "ready", addresses: toBound(tcp), streams: bound } as const;
}

async function openServer(
  role: ListenerRole,
  address: ListenAddress,
  acceptors: Acceptors,
  { pump }: DnsContext,
): Promise<HeldSocket> {
  // A TLS or HTTPS address behind a load balancer is served as "proxy-tls" or "proxy-https".
  const servedRole =
    address.isProxied && role !== "tcp" && role !== "proxy" ? (`proxy-${role}` as const) : role;
  const server = await listen(address, (socket) => acceptors.accept(servedRole, socket));
  const { port } = server.address() as { port: number };
  const listener = { role, host: address.host, port, descriptor: socketDescriptor(server) };

  // The pump listens on a copy of the descriptor, so the server of Node.js can close.
  const isForPump = pump !== null && acceptors.isForPump(servedRole);
  const pumpDescriptor = isForPump
    ? pump.listen(listener.descriptor, STREAM_ROLES.indexOf(servedRole))
    : -1;
  // A negative descriptor means that the pump does not serve this socket.
  if (pumpDescriptor < 0) return { ...listener, close: () => void server.close() };
  server.close();
  return { ...listener, descriptor: pumpDescriptor, close: () => pump!.unlisten(pumpDescriptor) };
}

async function openDatagrams(
  context: DnsContext,
  streams: StreamSettings,
  address: ListenAddress,
): Promise<HeldSocket> {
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

function listen(address: ListenAddress, accept: (socket: Socket) => void): Promise<Server> {
  const server = createServer({ allowHalfOpen: false, noDelay: true }, accept);
  const { host, port, family, descriptor } = address;
  // With a descriptor the socket exists already, and is taken over.
  const options =
    descriptor === undefined
      ? { host, port, ipv6Only: family === 6, reusePort: true, backlog: BACKLOG }
      : { fd: descriptor, backlog: BACKLOG };
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen(options, () => {
      server.removeListener("error", reject);
      server.on("error", () => {});
      resolve(server);
    });
  });
}
