// SPDX-License-Identifier: Apache-2.0
/**
 * Distributes the bound sockets of the previous server among the threads of this one, and in an
 * upgrade also its counters.
 *
 * Open sockets are passed on instead of binding new ones, because the queries in the queue of a
 * socket are lost when its last owner closes it. Nothing is lost from a socket that both processes
 * have open.
 *
 * Invariants
 *   I1  Each socket goes to one thread, once. A thread that is restarted binds its own.
 *   I2  Each socket has a thread that reads it, or its queue would fill up. So with fewer threads
 *       than before, some get several sockets of an address.
 */
import { closeSync } from "node:fs";
import type { ListenAddress } from "../../../base/system/address.ts";
import { addCounters } from "../../../runtime/dataplane/counter-values.ts";
import type { OpenSocket, SocketRole, StreamSettings } from "../../../runtime/dataplane/threads.ts";
import type { Counts } from "./handover.ts";

export interface Inheritance {
  /** True in an upgrade, where the previous server still answers. */
  readonly isRelief: boolean;
  /**
   * Returns what thread `index` of `count` is to listen on: the addresses in their order, each with
   * an inherited socket if there is one, and then any further sockets that fall to this thread.
   */
  share(
    role: SocketRole,
    addresses: readonly ListenAddress[],
    index: number,
    count: number,
  ): readonly ListenAddress[];
  /** The same for what a stream thread serves beside TCP. */
  shareStreams(streams: StreamSettings, index: number, count: number): StreamSettings;
  /** Returns those of the addresses that have no inherited socket. */
  unbound(role: SocketRole, addresses: readonly ListenAddress[]): readonly ListenAddress[];
  /** Adds the counts of the previous server's thread of that name to `words`. */
  count(thread: string, words: Float64Array): void;
  /** Closes the sockets that no thread got: their address is not served any more. */
  closeRest(): void;
}

/** `counts` is null if the previous server has ended, and systemd has kept its sockets. */
export function createInheritance(
  sockets: readonly OpenSocket[],
  counts: Counts | null,
): Inheritance {
  const free = new Set(sockets.map(({ descriptor }) => descriptor));

  const findSockets = (role: SocketRole, { host, port }: ListenAddress): readonly OpenSocket[] => {
    const onHost = sockets.filter((socket) => socket.role === role && socket.host === host);
    // Port 0 means the port that the system chose.
    const bound = port === 0 ? (onHost[0]?.port ?? 0) : port;
    return onHost.filter((socket) => socket.port === bound);
  };

  const share: Inheritance["share"] = (role, addresses, index, count) => {
    const extraSockets: ListenAddress[] = [];
    const first = addresses.map((address) => {
      const inherited = findSockets(role, address);
      const bound = { ...address, port: inherited[0]?.port ?? address.port };
      const [firstSocket, ...rest] = inherited
        .filter(({ descriptor }, i) => i % count === index && free.delete(descriptor))
        .map(({ descriptor }) => ({ ...bound, descriptor }));
      extraSockets.push(...rest);
      return firstSocket ?? bound;
    });
    return [...first, ...extraSockets];
  };

  return {
    isRelief: counts !== null,
    share,
    shareStreams: (streams, index, count) => ({
      ...streams,
      listenTls: share("tls", streams.listenTls, index, count),
      listenHttps: share("https", streams.listenHttps, index, count),
      listenProxy: share("proxy", streams.listenProxy, index, count),
      listenProxyUdp: share("proxy-udp", streams.listenProxy, index, count),
    }),
    unbound: (role, addresses) =>
      addresses.filter((address) => findSockets(role, address).length === 0),
    count: (thread, words) => addCounters(words, counts?.[thread] ?? {}),
    closeRest() {
      for (const descriptor of free) closeSync(descriptor);
      free.clear();
    },
  };
}
