// SPDX-License-Identifier: Apache-2.0
/**
 * Chooses a port that is free for both UDP and TCP, for addresses with port 0.
 *
 * A port that the system chooses for UDP may be the local port of a TCP connection, and then the
 * stream threads cannot listen on it. So two sockets reserve the port for both protocols until the
 * threads have bound theirs beside them.
 */
import { createSocket, type Socket } from "node:dgram";
import { type AddressInfo, createServer, type Server } from "node:net";
import type { ListenAddress } from "../../base/system/address.ts";

// The sockets do not keep the process alive, so a failed start need not release them.

/** A port that is free for TCP is rarely taken for UDP, so a few tries suffice. */
const TRIES = 20;

export interface Reserved {
  /** The requested addresses, with each port 0 replaced by the chosen port. */
  readonly addresses: readonly ListenAddress[];
  /**
   * Call this after the first thread has bound, and before a second one does. The kernel numbers
   * the sockets of a port, and moves the last one into the place of one that is closed.
   */
  releaseUdp(): void;
  releaseTcp(): void;
}

export async function reservePorts(wanted: readonly ListenAddress[]): Promise<Reserved> {
  const udpSockets: Socket[] = [];
  const tcpServers: Server[] = [];
  const createReleaser = (sockets: (Socket | Server)[]) => (): void => {
    for (const socket of sockets.splice(0)) socket.close();
  };
  const reserved = {
    releaseUdp: createReleaser(udpSockets),
    releaseTcp: createReleaser(tcpServers),
  };

  const choosePort = async (address: ListenAddress): Promise<ListenAddress> => {
    for (let tries = 1; ; tries += 1) {
      const server = await listenTcp(address);
      tcpServers.push(server);
      const chosen = { ...address, port: (server.address() as AddressInfo).port };
      try {
        udpSockets.push(await bindUdp(chosen));
        return chosen;
      } catch (error) {
        if (tries === TRIES) throw error;
      }
    }
  };

  try {
    const addresses: ListenAddress[] = [];
    for (const address of wanted) {
      addresses.push(address.port === 0 ? await choosePort(address) : address);
    }
    return { ...reserved, addresses };
  } catch (error) {
    reserved.releaseUdp();
    reserved.releaseTcp();
    throw error;
  }
}

function listenTcp({ host, port, family }: ListenAddress): Promise<Server> {
  const server = createServer();
  return new Promise((resolve, reject) => {
    server.once("error", reject);
    server.listen({ host, port, ipv6Only: family === 6, reusePort: true }, () =>
      resolve(server.unref()),
    );
  });
}

function bindUdp({ host, port, family }: ListenAddress): Promise<Socket> {
  const type = family === 6 ? "udp6" : "udp4";
  const socket = createSocket({ type, ipv6Only: family === 6, reusePort: true });
  return new Promise((resolve, reject) => {
    socket.once("error", (error) => {
      socket.close();
      reject(error);
    });
    socket.bind(port, host, () => resolve(socket.unref()));
  });
}
