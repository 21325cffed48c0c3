// SPDX-License-Identifier: Apache-2.0
/**
 * Where a voter takes calls: at the address of its configuration, and at the one that `fleet add` has given it since.
 * An address that cannot be had is tried again, because a machine may get it after the start.
 */
import {
  type ListenAddress,
  lastAddress,
  listenText,
  type NamedAddress,
} from "../../state/config/listen.ts";
import type { RaftCluster } from "../../state/config/node/cluster.ts";

export interface Listener {
  /** Ends connections of servers that are known no more. */
  dismissStrangers(): void;
  close(): Promise<void>;
}

export interface Ports extends Listener {
  /** Why no other server can call this one; "" if they can. */
  trouble(): string;
  /** `servers`: as the cluster has them now. */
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
    const [written, agreed] = [cluster.servers, servers].map((all) => {
      const own = all.find((server) => server.name === name);
      return own && listenText(own.address);
    });
    // A `listen` of its own means that something in between passes the calls on.
    const isDirect = listenText(listen) === written;
    const other = isDirect && agreed !== written ? lastAddress(agreed ?? "") : null;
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
