// SPDX-License-Identifier: Apache-2.0
/** The addresses of this machine. */
import { networkInterfaces } from "node:os";

/** Loopback is among them. IPv6 addresses have their canonical text (RFC 5952). */
export function listInterfaceAddresses(): ReadonlySet<string> {
  const interfaces = Object.values(networkInterfaces());
  return new Set(interfaces.flatMap((all = []) => all.map(({ address }) => address)));
}
