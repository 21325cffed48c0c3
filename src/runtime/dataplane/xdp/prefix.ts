// SPDX-License-Identifier: Apache-2.0
/**
 * Represents IPv4 and IPv6 networks as strings of bits, and finds the longest matching prefix, for
 * the routes of the XDP program.
 */
import { addressFromText } from "../../../base/common/address.ts";

/**
 * A network or an address as its family followed by its bits: 192.0.0.0/3 is "4110". So
 * `a.startsWith(b)` means that network `b` contains `a`.
 */
export type Prefix = string;

export function makePrefix(address: Uint8Array, length = address.length * 8): Prefix {
  const bits = Array.from(address, (byte) => byte.toString(2).padStart(8, "0")).join("");
  return `${address.length === 4 ? 4 : 6}${bits.slice(0, length)}`;
}

/** Parses a network such as `192.0.2.0/24`, or a single address. */
export function parseRoutePrefix(text: string): Prefix {
  const [address, length] = text.split("/");
  return makePrefix(addressFromText(address!)!, length === undefined ? undefined : Number(length));
}

export const prefixFamily = (prefix: Prefix): 4 | 6 => (prefix[0] === "4" ? 4 : 6);

export const prefixLength = (prefix: Prefix): number => prefix.length - 1;

export function prefixAddress(prefix: Prefix): Uint8Array {
  const address = new Uint8Array(prefixFamily(prefix) === 4 ? 4 : 16);
  for (let bit = 0; bit < prefixLength(prefix); bit += 1) {
    if (prefix[bit + 1] === "1") address[bit >> 3]! |= 0x80 >> (bit & 7);
  }
  return address;
}

export class PrefixTable<T> {
  readonly values = new Map<Prefix, T>();
  /** The lengths of the stored prefixes, longest first. */
  readonly #lengths: number[] = [];

  set(prefix: Prefix, value: T): void {
    this.values.set(prefix, value);
    if (this.#lengths.includes(prefix.length)) return;
    this.#lengths.push(prefix.length);
    this.#lengths.sort((a, b) => b - a);
  }

  /** The value of the smallest network that contains all of `prefix`. */
  find(prefix: Prefix): T | undefined {
    for (const length of this.#lengths) {
      const value = this.values.get(prefix.slice(0, length));
      if (value !== undefined) return value;
    }
    return undefined;
  }
}
