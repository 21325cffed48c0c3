// SPDX-License-Identifier: Apache-2.0
/**
 * Parses and prints the addresses of other servers as operators write them: `192.0.2.1`,
 * `192.0.2.1:5353`, `[2001:db8::1]:53`.
 */
import { addressText } from "../../base/common/address.ts";
import { parseAddress } from "../geo/prefix.ts";

export interface ServerAddress {
  /** In canonical form. */
  readonly host: string;
  readonly port: number;
}

/** Parses an address with an optional port. A returned string is the error message. */
export function parseServer(text: string, defaultPort: number): ServerAddress | string {
  const bracketed = /^\[([^\]]*)\](?::(\d{1,5}))?$/.exec(text);
  const plain = /^([\d.]+):(\d{1,5})$/.exec(text);
  const host = bracketed?.[1] ?? plain?.[1] ?? text;
  const address = parseAddress(host);
  if (address === null) return "not an IP address, with or without a port";

  const portText = bracketed?.[2] ?? plain?.[2];
  const portNumber = portText === undefined ? defaultPort : Number(portText);
  if (portNumber < 1 || portNumber > 65_535) return "the port is not between 1 and 65535";
  return { host: addressText(address.octets), port: portNumber };
}

/** The inverse of `parseServer`. It always prints the port. */
export function printServer({ host, port }: ServerAddress): string {
  return host.includes(":") ? `[${host}]:${port}` : `${host}:${port}`;
}
