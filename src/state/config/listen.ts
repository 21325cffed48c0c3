// SPDX-License-Identifier: Apache-2.0
/**
 * Parses and compares listen addresses: `127.0.0.1:5300`, `[::1]:5300`, `*:53`, `:53`.
 *
 * The syntax is strict, because otherwise only users would notice a server on a wrong address: the
 * port is required, IPv6 addresses are in brackets, and host names are not allowed. A wildcard
 * means every address that the machine has. The daemon binds each one separately, so that
 * a UDP answer is sent from the address that was queried (RFC 2181 §4).
 *
 * Only the address of another server of a cluster may be a host name. See `parsePeerAddress`.
 */
import { addressText } from "../../base/common/address.ts";
import { parseAddress, parseLoggedAddress } from "../../steering/geo/prefix.ts";
import { asciiHost } from "../../steering/resource/host.ts";

export interface ListenAddress {
  readonly family: 4 | 6;
  /** In canonical form; 0.0.0.0 or :: if `every`. In `node.listen` it may end in `%` and an interface. */
  readonly address: string;
  /** 0 lets the system choose. */
  readonly port: number;
  /** True for a wildcard: every address of this family that the machine has. */
  readonly every: boolean;
  /** For TLS and HTTPS: connections come from load balancers, and begin with a PROXY header. */
  readonly isProxied?: true;
}

/**
 * Parses a listen address, or returns an error message. `*:53` and `:53` give one address for each
 * family. `usualPort` is suggested in the message if the text has no port.
 */
export function parseListen(text: string, usualPort = "PORT"): readonly ListenAddress[] | string {
  // The host is in brackets, or has no colon, or is empty. The port follows it.
  const match = /^(\[[^\]]*\]|[^:[\]]*):(\d{1,5})$/.exec(text);
  if (match === null) {
    if (parseAddress(text) !== null) {
      const host = text.includes(":") ? `[${text}]` : text;
      return `${text} has no port; write ${host}:${usualPort}`;
    }
    if (/^\d{1,5}$/.test(text)) {
      return `the port needs an address, such as 127.0.0.1:${text}, or "*:${text}" for all`;
    }
    return `${JSON.stringify(text)} is not an address with a port, such as 192.0.2.1:53 or [::1]:53`;
  }

  const [, host = "", portText = ""] = match;
  const port = Number(portText);
  if (port > 65_535) return `port ${port} is too large: the maximum is 65535`;

  if (host === "" || host === "*") {
    return [
      { family: 4, address: "0.0.0.0", port, every: true },
      { family: 6, address: "::", port, every: true },
    ];
  }

  const isBracketed = host.startsWith("[");
  // An IPv4 address that is written as an IPv6 one (::ffff:192.0.2.1) is reached over IPv4.
  const address = parseLoggedAddress(isBracketed ? host.slice(1, -1) : host);
  // Brackets are required around IPv6, and not allowed around IPv4.
  if (address === null || isBracketed !== host.includes(":")) {
    return `${JSON.stringify(host)} is not an IP address`;
  }

  const canonical = addressText(address.octets);
  const every = address.octets.every((octet) => octet === 0);
  return [{ family: address.family, address: canonical, port, every }];
}

/** `parseListen` for `node.listen`, where a link-local address names its interface (RFC 4007 §11). */
export function parseDnsListen(text: string): readonly ListenAddress[] | string {
  // Linux allows 15 characters in the name of an interface.
  const [, host, name, port] = /^\[([^%\]]*)%([\w.-]{1,15})\](:\d+)$/.exec(text) ?? [];
  if (name === undefined) return parseListen(text, "53");

  const parsed = parseListen(`[${host}]${port}`);
  if (typeof parsed === "string") return parsed;

  const listen = parsed[0]!;
  // Link-local addresses are fe80::/10.
  if (!/^fe[89ab].:/.test(listen.address))
    return `${host} is not link-local, so it takes no interface: remove %${name}`;
  return [{ ...listen, address: `${listen.address}%${name}` }];
}

/**
 * Parses a text to a single address, or null if it is invalid. `*` gives `::`, which serves IPv6
 * and IPv4 on one socket.
 */
export function parseSingleAddress(text: string): ListenAddress | null {
  const parsed = parseListen(text);
  return typeof parsed === "string" ? null : (parsed.at(-1) ?? null);
}

/**
 * Whether the address is in 127.0.0.0/8 or is ::1, and so cannot be reached from other machines.
 */
export function isLoopback(listen: ListenAddress): boolean {
  if (listen.every) return false;
  return listen.family === 4 ? listen.address.startsWith("127.") : listen.address === "::1";
}

/** Whether a connection to `address` from this machine reaches its own port `listen`. */
export function reachesOwnListener(listen: ListenAddress, address: PeerAddress): boolean {
  // A host name never matches, because it is resolved only when connecting.
  const other = parseSingleAddress(listenText(address));
  if (other === null || listen.port !== other.port) return false;
  return listen.every ? isLoopback(other) : listen.address === other.address;
}

/** Formats an address so that `parseListen` or `parsePeerAddress` can read it. */
export function listenText({ address, port }: PeerAddress): string {
  return address.includes(":") ? `[${address}]:${port}` : `${address}:${port}`;
}

/** The address at which another server of a cluster is reached. */
export interface PeerAddress {
  /** An IP address, or a host name, which the system resolves again for each connection. */
  readonly address: string;
  readonly port: number;
}

/**
 * Parses `192.0.2.1:5301` or `ns1.example.net:5301`. Returns null for a text that cannot be
 * connected to, such as `*:5301`.
 */
export function parsePeerAddress(text: string): PeerAddress | null {
  const literal = parseSingleAddress(text);
  if (literal !== null) return literal.every || literal.port === 0 ? null : literal;

  const [, name = "", portText = ""] = /^([^:]+):(\d{1,5})$/.exec(text) ?? [];
  const host = asciiHost(name);
  const port = Number(portText);
  if (host === null || port === 0 || port > 65_535) return null;
  // A mistyped address, such as 192.0.2.300 or 10.1, is not a host name (RFC 1123 §2.1).
  if (/(^|\.)(\d+|0x[\da-f]*)$/.test(host)) return null;

  // The final dot keeps the resolver from trying its search domains.
  return { address: name.endsWith(".") ? `${host}.` : host, port };
}

export interface NamedAddress {
  readonly name: string;
  readonly address: PeerAddress;
}
