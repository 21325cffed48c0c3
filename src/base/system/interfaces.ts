// SPDX-License-Identifier: Apache-2.0
/** Lists the IP addresses of this machine's network interfaces. */
import { networkInterfaces } from "node:os";

/** Loopback is among them. IPv6 addresses have their canonical text (RFC 5952). */
export function listInterfaceAddresses(): ReadonlySet<string> {
  const interfaces = Object.values(networkInterfaces());
  return new Set(interfaces.flatMap((entries = []) => entries.map(({ address }) => address)));
}
