// SPDX-License-Identifier: Apache-2.0
/**
 * Parses, prints and compares IP networks (prefixes).
 *
 * Parsing is strict on purpose: a prefix with bits beyond its length is usually a typing error, and
 * is refused. Addresses are parsed by src/base/common/address.ts.
 *
 * Prefixes also have a *key*: their first 64 bits as two numbers. IPv4 addresses are in its upper
 * half, so one set of algorithms serves both families (see partition.ts).
 *
 * RFC 4291 §2.3 text form.
 */
import { addressFromText, addressText } from "../../base/common/address.ts";

export interface Address {
  readonly family: 4 | 6;
  /** 4 or 16, in network order. */
  readonly octets: Uint8Array;
}

export interface Prefix extends Address {
  /** 0..32 or 0..128; all bits beyond are zero. */
  readonly length: number;
}

export type PrefixRefusal =
  | "no length"
  | "not an address"
  | "length out of range"
  | "host bits set";

/** Reads an IPv4 or IPv6 address; null if it is neither. No zone, no leading zeros in IPv4. */
export function parseAddress(text: string): Address | null {
  const octets = addressFromText(text);
  return octets && { family: octets.length === 4 ? 4 : 6, octets };
}

/** Parses an address from a server's log. Dual-stack servers write IPv4 as `::ffff:192.0.2.1`. */
export function parseLoggedAddress(text: string): Address | null {
  const address = parseAddress(text);
  return address && unmapAddress(address);
}

/** Converts an IPv4-mapped IPv6 address to IPv4. Other addresses are returned unchanged. */
export function unmapAddress(address: Address): Address {
  if (address.family !== 6) return address;
  const isMapped = MAPPED.every((octet, i) => address.octets[i] === octet);
  return isMapped ? { family: 4, octets: address.octets.slice(MAPPED.length) } : address;
}

/** The prefix of IPv4-mapped addresses (RFC 4291 §2.5.5.2). */
const MAPPED = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0xff, 0xff];

/** Parses `address/length`. A returned string is the reason for a refusal, fit for a message. */
export function parsePrefix(text: string): Prefix | PrefixRefusal {
  const slash = text.indexOf("/");
  if (slash < 0) return "no length";
  const address = parseAddress(text.slice(0, slash));
  if (address === null) return "not an address";

  const lengthText = text.slice(slash + 1);
  const length = Number(lengthText);
  // The length is a decimal number without leading zeros.
  if (!/^(0|[1-9]\d{0,2})$/.test(lengthText) || length > address.octets.length * 8) {
    return "length out of range";
  }
  if (!isZeroBeyond(address.octets, length)) return "host bits set";
  return { family: address.family, octets: address.octets, length };
}

/** Like `parsePrefix`, but an address without a length is the network of that one host. */
export function parseNetwork(text: string): Prefix | PrefixRefusal {
  const address = parseAddress(text);
  if (address === null) return parsePrefix(text);
  return { family: address.family, octets: address.octets, length: address.octets.length * 8 };
}

export function printPrefix(prefix: Prefix): string {
  return `${addressText(prefix.octets)}/${prefix.length}`;
}

/** Bits 0..31: the whole of an IPv4 address. */
export function keyHigh(octets: Uint8Array): number {
  return readU32(octets, 0);
}

/** Bits 32..63 of an IPv6 address; 0 for IPv4. */
export function keyLow(octets: Uint8Array): number {
  return octets.length === 4 ? 0 : readU32(octets, 4);
}

/** The IPv4 address of a number, as octets. */
export function v4Octets(address: number): Uint8Array {
  return Uint8Array.of(address >>> 24, address >>> 16, address >>> 8, address);
}

/** Whether `inner` is inside `outer` or equal to it. */
export function covers(outer: Prefix, inner: Prefix): boolean {
  return outer.length <= inner.length && contains(outer, inner.octets);
}

/** Whether an address of 4 or 16 octets is in the network. False for the other family. */
export function contains({ octets, length }: Prefix, address: Uint8Array): boolean {
  if (octets.length !== address.length) return false;
  for (let bit = 0; bit < length; bit += 8) {
    // The mask has the bits of this octet that belong to the prefix: with 3 bits left, its low
    // octet is 0xe0.
    const mask = length - bit >= 8 ? 0xff : 0xff00 >>> (length - bit);
    if (((octets[bit >>> 3]! ^ address[bit >>> 3]!) & mask & 0xff) !== 0) return false;
  }
  return true;
}

function readU32(octets: Uint8Array, offset: number): number {
  const upper = (octets[offset]! << 24) | (octets[offset + 1]! << 16);
  return (upper | (octets[offset + 2]! << 8) | octets[offset + 3]!) >>> 0;
}

function isZeroBeyond(octets: Uint8Array, length: number): boolean {
  for (let bit = length; bit < octets.length * 8; bit += 1) {
    if ((octets[bit >>> 3]! & (0x80 >>> (bit & 7))) !== 0) return false;
  }
  return true;
}

/** Returns the network of this length that contains the address. */
export function truncateToPrefix({ family, octets }: Address, length: number): Prefix {
  const octetCount = Math.ceil(length / 8);
  // The bits of the last octet that lie beyond the prefix.
  const spareBits = octetCount * 8 - length;
  const network = octets.slice().fill(0, octetCount);
  if (spareBits > 0) network[octetCount - 1] = network[octetCount - 1]! & (0xff << spareBits);
  return { family, octets: network, length };
}
