// SPDX-License-Identifier: Apache-2.0
/**
 * Names of hosts as they go over the wire: in a Host header, in the server name of TLS and in a
 * certificate. There they are ASCII (RFC 5890 §2.3.2.1) and have no final dot (RFC 6066 §3), while
 * an operator may write `bücher.example.`.
 *
 * The conversion is that of browsers: the URL parser's. It takes a name that ends in a number for
 * an IPv4 address, `10` for 0.0.0.10, so names that are already ASCII are not passed to it.
 */
import { nameFromText } from "../../dns/protocol/names.ts";
import { parseAddress } from "../geo/prefix.ts";

/** The ASCII form of a name or IPv4 address in lower case, without final dot; null if it has none. */
export function asciiHost(text: string): string | null {
  // What ends a host in a URL, or is decoded in it.
  if (/[/\\?#@%:]/.test(text)) return null;
  const isPlain = /^[\w.-]+$/.test(text);
  const ascii = isPlain ? text.toLowerCase() : URL.parse(`http://${text}/`)?.hostname;
  const host = ascii?.replace(/\.$/, "") ?? "";
  return host === "" || nameFromText(host) === null ? null : host;
}

/** The same with the final dot, as it is looked up; null for an address. */
export function absoluteHost(text: string): string | null {
  const host = asciiHost(text);
  return host === null || parseAddress(host) !== null ? null : `${host}.`;
}

/** The same of a host that may have a port. IPv6 addresses get their brackets (RFC 3986 §3.2.2). */
export function asciiAuthority(text: string): string | null {
  if (parseAddress(text)?.family === 6) return `[${text}]`;
  const [, bracketed, name = "", port = ""] =
    /^(?:\[(.+)\]|([^:]+))(?::(\d{1,5}))?$/.exec(text) ?? [];
  const isAddress = bracketed !== undefined && parseAddress(bracketed)?.family === 6;
  const host = isAddress ? `[${bracketed}]` : asciiHost(name);
  if (host === null || Number(port) > 65_535) return null;
  return port === "" ? host : `${host}:${port}`;
}
