// SPDX-License-Identifier: Apache-2.0
/**
 * Converts host names to the form that is sent in a Host header, in the server name of TLS and in a
 * certificate. That form is ASCII (RFC 5890 §2.3.2.1) and has no final dot (RFC 6066 §3), while an
 * operator may write `bücher.example.`.
 *
 * It uses the URL parser, as browsers do. That parser takes a name that ends in a number for an
 * IPv4 address (`10` becomes 0.0.0.10), so names that are already ASCII are not passed to it.
 */
import { nameFromText } from "../../dns/protocol/names.ts";
import { parseAddress } from "../geo/prefix.ts";

/**
 * Returns a name or IPv4 address in lower-case ASCII, without a final dot. Null if it is invalid.
 */
export function asciiHost(text: string): string | null {
  // The URL parser would decode these characters, or end the host at them.
  if (/[/\\?#@%:]/.test(text)) return null;

  const isPlain = /^[\w.-]+$/.test(text);
  const ascii = isPlain ? text.toLowerCase() : URL.parse(`http://${text}/`)?.hostname;
  const host = ascii?.replace(/\.$/, "") ?? "";
  return host === "" || nameFromText(host) === null ? null : host;
}

/** Like `asciiHost`, but with the final dot, for a DNS lookup. Null for an address. */
export function absoluteHost(text: string): string | null {
  const host = asciiHost(text);
  return host === null || parseAddress(host) !== null ? null : `${host}.`;
}

/** Like `asciiHost`, with an optional port. IPv6 addresses get brackets (RFC 3986 §3.2.2). */
export function asciiAuthority(text: string): string | null {
  if (parseAddress(text)?.family === 6) return `[${text}]`;

  const [, bracketed, name = "", port = ""] =
    /^(?:\[(.+)\]|([^:]+))(?::(\d{1,5}))?$/.exec(text) ?? [];
  const isAddress = bracketed !== undefined && parseAddress(bracketed)?.family === 6;
  const host = isAddress ? `[${bracketed}]` : asciiHost(name);

  if (host === null || Number(port) > 65_535) return null;
  return port === "" ? host : `${host}:${port}`;
}
