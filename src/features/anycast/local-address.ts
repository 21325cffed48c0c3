// SPDX-License-Identifier: Apache-2.0
/**
 * Finds out whether packets for an address stay on this machine.
 *
 * The list of interfaces is not enough. It lacks addresses that a local route provides
 * (`ip route add local`), and it has IPv6 addresses that are still tentative. A bind is not enough
 * either, because `ip_nonlocal_bind` allows any address.
 */
import { createSocket } from "node:dgram";
import { networkInterfaces } from "node:os";

/** Timeout for a datagram that a socket sends to itself, which needs no network. Milliseconds. */
const ECHO_MS_MAX = 200;

export function listInterfaceAddresses(): readonly string[] {
  return Object.values(networkInterfaces()).flatMap((entries) =>
    (entries ?? []).map((entry) => entry.address),
  );
}

/**
 * Whether `host` can be bound. Unless an interface has it (`isListed`), it must also receive a
 * datagram from itself.
 */
export function isLocalAddress(host: string, isListed: boolean): Promise<boolean> {
  return new Promise((resolve) => {
    const socket = createSocket(host.includes(":") ? "udp6" : "udp4");
    let timer: NodeJS.Timeout | undefined;
    const end = (isLocal: boolean): void => {
      clearTimeout(timer);
      socket.removeAllListeners().on("error", () => {});
      socket.close();
      resolve(isLocal);
    };

    socket.on("error", () => end(false));
    socket.on("message", () => end(true));
    socket.bind(0, host, () => {
      if (isListed) return end(true);
      timer = setTimeout(end, ECHO_MS_MAX, false);
      socket.send("", socket.address().port, host, () => {});
    });
  });
}
