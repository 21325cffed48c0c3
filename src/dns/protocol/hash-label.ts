// SPDX-License-Identifier: Apache-2.0
/**
 * Converts between an NSEC3 hash and the label of its owner name: Base32 with the extended hex
 * alphabet (RFC 4648 §7, RFC 5155).
 */

export const BASE32_DIGITS = "0123456789abcdefghijklmnopqrstuv";

const CODES = Uint8Array.from(BASE32_DIGITS, (digit) => digit.charCodeAt(0));

/** The size of a SHA-1 hash in octets. */
const HASH_SIZE = 20;
/** The size of its label, including the length octet. */
export const HASH_LABEL_SIZE = 33;

/** Writes the label of the hash octets[from, from + 20) to `out` at `at` (RFC 5155 §3). */
export function putHashLabel(out: Uint8Array, at: number, octets: Uint8Array, from: number): void {
  let bits = 0;
  let bitCount = 0;
  let to = at + 1;
  for (let i = 0; i < HASH_SIZE; i += 1) {
    bits = ((bits << 8) | octets[from + i]!) & 0xfff;
    for (bitCount += 8; bitCount >= 5; bitCount -= 5) {
      out[to] = CODES[(bits >> (bitCount - 5)) & 31]!;
      to += 1;
    }
  }
  out[at] = HASH_LABEL_SIZE - 1;
}

/** Decodes the lower-case label at `at`. Returns null if it does not encode a hash of 20 octets. */
export function hashOfLabel(octets: Uint8Array, at: number): Uint8Array | null {
  if (octets[at] !== HASH_LABEL_SIZE - 1) return null;
  const out = new Uint8Array(HASH_SIZE);
  let bits = 0;
  let bitCount = 0;
  let size = 0;
  for (let i = at + 1; i < at + HASH_LABEL_SIZE; i += 1) {
    const digit = CODES.indexOf(octets[i]!);
    if (digit < 0) return null;
    bits = ((bits << 5) | digit) & 0xfff;
    bitCount += 5;
    if (bitCount < 8) continue;
    bitCount -= 8;
    out[size] = bits >> bitCount;
    size += 1;
  }
  return out;
}
