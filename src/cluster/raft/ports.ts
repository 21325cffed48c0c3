// SPDX-License-Identifier: Apache-2.0
/**
 * Opens the cluster ports of a voter: at the address in its configuration, and at the one that
 * `fleet add` has given it since. An address that cannot be bound is tried again, because a machine
 * may get it after the start.
 */
import {
  type ListenAddress,
  listenText,
  type NamedAddress,
  parseSingleAddress,
} from "../../state/config/listen.ts";
import type { RaftCluster } from "../../state/config/node/cluster.ts";

export interface Listener {
  /** Closes the connections of servers that are no longer members. */
  dismissStrangers(): void;
  close(): Promise<void>;
}

export interface Ports extends Listener {
  /** Why no other server can call this one; "" if they can. */
  trouble(): string;
  /**
   * Opens any port that is still missing. `servers` has the addresses that the cluster has agreed
   * on.
   */
  update(servers: readonly NamedAddress[]): Promise<void>;
}

/** `onChange` gets each new result of `trouble`. */
export function createPorts(
  name: string,
  cluster: Pick<RaftCluster, "listen" | "servers">,
  open: (address: ListenAddress) => Promise<Listener>,
  onChange: (trouble: string) => void,
): Ports {
  const listeners = new Map<string, Listener>();
  let trouble = "";
  let isClosed = false;
  let updating = Promise.resolve();

  const listWanted = (servers: readonly NamedAddress[]): readonly ListenAddress[] => {
    const { listen } = cluster;
    const [configured, agreed] = [cluster.servers, servers].map((list) => {
      const self = list.find((server) => server.name === name);
      return self && listenText(self.address);
    });

    // If `listen` differs from the configured address, a proxy or NAT forwards the connections.
    const isDirect = listenText(listen) === configured;
    const other = isDirect && agreed !== configured ? parseSingleAddress(agreed ?? "") : null;
    return other === null ? [listen] : [listen, other];
  };
  const openWanted = async (servers: readonly NamedAddress[]): Promise<void> => {
    let reason = "";
    for (const address of listWanted(servers)) {
      if (isClosed || listeners.has(listenText(address))) continue;
      try {
        listeners.set(listenText(address), await open(address));
      } catch (error) {
        reason = (error as Error).message;
      }
    }

    const before = trouble;
    trouble = listeners.size > 0 ? "" : reason;
    if (trouble !== before && !isClosed) onChange(trouble);
  };

  return {
    trouble: () => trouble,
    update: (servers) => (updating = updating.then(() => openWanted(servers))),
    dismissStrangers() {
      for (const listener of listeners.values()) listener.dismissStrangers();
    },
    async close() {
      isClosed = true;
      await updating;
      await Promise.all(Array.from(listeners.values(), (listener) => listener.close()));
    },
  };
}
