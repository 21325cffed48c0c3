// SPDX-License-Identifier: Apache-2.0
/**
 * Opens the addon's sockets for ICMP echo. A ping socket needs a group in `net.ipv4.ping_group_range`
 * (icmp(7)), for IPv6 too. Without that a raw socket is tried, which needs CAP_NET_RAW.
 *
 * Other side: native/src/addon/icmp.cc.
 */
import { getSystemErrorName } from "node:util";
import { writeAddress } from "../../base/system/address.ts";
import type { IcmpSocket, OpenIcmp } from "../../steering/plugins/probe.ts";
import { type LoadedNative, loadNative } from "./native.ts";
import type { NativeIcmpHandle } from "./native-addon.ts";

/**
 * Size of the receive buffer in octets: room for the longest IPv4 header and the reply to a probe.
 */
const PACKET_SIZE_MAX = 128;

const NO_RIGHTS =
  "ICMP probes need a group in net.ipv4.ping_group_range, or the capability CAP_NET_RAW";

/**
 * Returns a function that opens an ICMP socket. It returns a string if the addon or the permission
 * is missing, and an Error for other failures.
 */
export function createIcmpOpener(native: LoadedNative = loadNative()): OpenIcmp {
  return (family) => {
    if (native.addon === null) return `ICMP probes need the native addon, but ${native.reason}`;

    const handle = new native.addon.IcmpSocket();
    if (handle.open(family, false) === 0) return wrapIcmpHandle(handle, false);

    const errno = handle.open(family, true);
    if (errno === 0) return wrapIcmpHandle(handle, family === 4);

    const error = errorFromErrno(errno);
    return error.code === "EPERM" || error.code === "EACCES" ? NO_RIGHTS : error;
  };
}

/** Returns the reason why this process cannot send ICMP probes, or null if it can. */
export function findIcmpObstacle(open = createIcmpOpener()): string | null {
  const socket = open(4);
  if (typeof socket === "string") return socket;
  if (!(socket instanceof Error)) socket.close();
  return null;
}

/** Only a raw IPv4 socket delivers the IP header. */
function wrapIcmpHandle(handle: NativeIcmpHandle, hasIpHeader: boolean): IcmpSocket {
  const destination = new Uint8Array(16);
  const packet = new Uint8Array(PACKET_SIZE_MAX);
  const age = new Float64Array(1);

  return {
    send(address, message) {
      writeAddress(address, destination, 0);
      const errno = handle.send(destination, message);
      return errno === 0 ? null : errorFromErrno(errno);
    },
    receive() {
      const size = handle.receive(packet, age);
      if (size < 0) return null;
      const start = hasIpHeader ? (packet[0]! & 0x0f) * 4 : 0;
      return { message: packet.subarray(start, size), ageMs: age[0]! };
    },
    close: () => handle.close(),
  };
}

function errorFromErrno(errno: number): NodeJS.ErrnoException {
  const code = getSystemErrorName(-errno);
  return Object.assign(new Error(code), { code });
}
