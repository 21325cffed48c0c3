// SPDX-License-Identifier: Apache-2.0
/**
 * What the threads of this server get from the previous one: bound sockets, and in an upgrade
 * counters.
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
  /** The previous server still answers, as in an upgrade. */
  readonly isRelief: boolean;
  /**
   * What thread `index` of `count` is to listen on: the addresses in their order, with a socket where
   * there is one, then what is left for it.
   */
  share(
    role: SocketRole,
    addresses: readonly ListenAddress[],
    index: number,
    count: number,
  ): readonly ListenAddress[];
  /** The same for what a stream thread serves beside TCP. */
  shareStreams(streams: StreamSettings, index: number, count: number): StreamSettings;
  /** Those of the addresses that are not bound yet. */
  unbound(role: SocketRole, addresses: readonly ListenAddress[]): readonly ListenAddress[];
  /** Has the counters of a thread go on from those of the thread of that name. */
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
  const at = (role: SocketRole, { host, port }: ListenAddress): readonly OpenSocket[] => {
    const all = sockets.filter((one) => one.role === role && one.host === host);
    // The system has chosen one for port 0.
    const bound = port === 0 ? (all[0]?.port ?? 0) : port;
    return all.filter((one) => one.port === bound);
  };
  const share: Inheritance["share"] = (role, addresses, index, count) => {
    const more: ListenAddress[] = [];
    const first = addresses.map((address) => {
      const all = at(role, address);
      const bound = { ...address, port: all[0]?.port ?? address.port };
      const [one, ...rest] = all
        .filter(({ descriptor }, i) => i % count === index && free.delete(descriptor))
        .map(({ descriptor }) => ({ ...bound, descriptor }));
      more.push(...rest);
      return one ?? bound;
    });
    return [...first, ...more];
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
    unbound: (role, addresses) => addresses.filter((address) => at(role, address).length === 0),
    count: (thread, words) => addCounters(words, counts?.[thread] ?? {}),
    closeRest() {
      for (const descriptor of free) closeSync(descriptor);
      free.clear();
    },
  };
}
