// SPDX-License-Identifier: Apache-2.0
/**
 * Reads the header of the PROXY protocol, in which a load balancer sends the address of the client:
 * version 2, binary, for streams and datagrams; version 1, a line of text, for streams.
 *
 * The sender of a header can claim any client address, so the listener must accept headers only
 * from the configured load balancers. This file only reads bytes.
 *
 * Invariants
 *   X1  Nothing is read beyond the given bytes, and nothing throws.
 *   X2  The beginning of a valid header is MORE, never MALFORMED. What cannot become a valid header
 *       is MALFORMED.
 *   X3  A header has at most PROXY_HEADER_SIZE_MAX bytes.
 *
 * "The PROXY protocol", HAProxy, versions 1 and 2, §2.1, §2.2.
 */
import { addressFromText } from "../../../base/common/address.ts";
import { unmapAddress } from "../../../steering/geo/prefix.ts";

/** The result of reading a header: the header, a need for more octets, or an error. */
export type ProxyHeader =
  | {
      readonly kind: "header";
      /** Octets of the header. */
      readonly size: number;
      /**
       * Null if the header names no client (LOCAL, UNKNOWN, other families). The peer's own address
       * applies then.
       */
      readonly client: ProxyClient | null;
    }
  | { readonly kind: "more" }
  | { readonly kind: "malformed" };

export interface ProxyClient {
  readonly family: 4 | 6;
  /** 16 octets, the first 4 if IPv4. */
  readonly octets: Uint8Array;
  readonly port: number;
}

/** Version 2 counts its length with 16 bits; TLVs such as client certificates take most of it. */
export const PROXY_HEADER_SIZE_MAX = 16 + 65_535;
/** Version 1: `PROXY UNKNOWN` and two addresses (§2.1). */
const LINE_SIZE_MAX = 107;

/** The first octets of version 2, and of version 1 ("PROXY "). */
const SIGNATURE = Uint8Array.of(13, 10, 13, 10, 0, 13, 10, 81, 85, 73, 84, 10);
const LINE_START = Uint8Array.of(80, 82, 79, 88, 89, 32);
/**
 * The fixed part of version 2: the signature, version and command (octet 12), family and protocol
 * (13), and the length of the rest (14 and 15).
 */
const HEAD_SIZE = 16;
/** AF_UNIX and DGRAM are the last that are assigned. */
const FAMILY_MAX = 3;
const PROTOCOL_MAX = 2;
const MORE: ProxyHeader = { kind: "more" };
const MALFORMED: ProxyHeader = { kind: "malformed" };

/** Reads a header at the start of `octets`. */
export function readProxyHeader(octets: Uint8Array): ProxyHeader {
  if (mayStartWith(octets, LINE_START)) return readTextHeader(octets);
  if (!mayStartWith(octets, SIGNATURE)) return MALFORMED;
  if (octets.length < HEAD_SIZE) return MORE;

  const version = octets[12]! >> 4;
  const command = octets[12]! & 15;
  const length = (octets[14]! << 8) | octets[15]!;
  const size = HEAD_SIZE + length;
  if (version !== 2 || command > 1) return MALFORMED;

  const family = octets[13]! >> 4;
  // §2.2: unassigned values are invalid for PROXY (command 1), but ignored for LOCAL (command 0).
  if (command === 1 && (family > FAMILY_MAX || (octets[13]! & 15) > PROTOCOL_MAX)) return MALFORMED;

  // Family 1 is AF_INET and 2 is AF_INET6. AF_UNIX and AF_UNSPEC carry no usable address.
  const addressSize = family === 1 ? 4 : family === 2 ? 16 : 0;
  // The rest must hold the source and destination address, and then their two ports.
  if (command === 1 && length < 2 * addressSize + (addressSize === 0 ? 0 : 4)) return MALFORMED;
  if (octets.length < size) return MORE;
  if (command === 0 || addressSize === 0) return { kind: "header", size, client: null };

  const source = octets.subarray(HEAD_SIZE, HEAD_SIZE + addressSize);
  const portAt = HEAD_SIZE + 2 * addressSize;
  const port = (octets[portAt]! << 8) | octets[portAt + 1]!;
  return { kind: "header", size, client: createProxyClient(source, port) };
}

/**
 * Converts IPv4-mapped addresses, such as ::ffff:192.0.2.1 from a balancer with a dual-stack
 * socket, to IPv4. Otherwise access lists would not match them, and limits would count them all as
 * one network.
 */
function createProxyClient(source: Uint8Array, port: number): ProxyClient {
  const address = unmapAddress({ family: source.length === 4 ? 4 : 6, octets: source });
  const octets = new Uint8Array(16);
  octets.set(address.octets);
  return { family: address.family, octets, port };
}

/** Compares only the octets that have arrived, because the rest may still match (X2). */
function mayStartWith(octets: Uint8Array, prefix: Uint8Array): boolean {
  const size = Math.min(octets.length, prefix.length);
  for (let i = 0; i < size; i += 1) if (octets[i] !== prefix[i]) return false;
  return true;
}

/** Reads a header of version 1, such as `PROXY TCP4 192.0.2.1 192.0.2.2 40000 53` with CR LF. */
function readTextHeader(octets: Uint8Array): ProxyHeader {
  // 10 is LF, and 13 is CR.
  const end = octets.subarray(0, LINE_SIZE_MAX).indexOf(10);
  if (end < 0) return octets.length < LINE_SIZE_MAX ? MORE : MALFORMED;
  if (octets[end - 1] !== 13) return MALFORMED;

  // PROXY, the protocol, the source and destination address, and the source and destination port.
  const words = String.fromCharCode(...octets.subarray(0, end - 1)).split(" ");
  const size = end + 1;
  if (words[1] === "UNKNOWN") return { kind: "header", size, client: null };

  const family = words[1] === "TCP4" ? 4 : words[1] === "TCP6" ? 6 : 0;
  if (family === 0 || words.length !== 6) return MALFORMED;

  const source = addressFromText(words[2]!);
  const target = addressFromText(words[3]!);
  const addressSize = family === 4 ? 4 : 16;
  if (source?.length !== addressSize || target?.length !== addressSize) return MALFORMED;

  const port = parsePort(words[4]!);
  if (port < 0 || parsePort(words[5]!) < 0) return MALFORMED;
  return { kind: "header", size, client: createProxyClient(source, port) };
}

/** Returns -1 for an invalid port. */
function parsePort(text: string): number {
  const port = /^(0|[1-9]\d{0,4})$/.test(text) ? Number(text) : -1;
  return port <= 65_535 ? port : -1;
}
