// SPDX-License-Identifier: Apache-2.0
/**
 * Converts IPv4 and IPv6 addresses between text and octets, for zones and configuration alike.
 *
 * Written by hand, without the runtime's parser: the core does not import `node:net`, the zone
 * scanner works on octets and not on strings, and half of a large zone's lines are addresses.
 *
 * RFC 4291 §2.2 defines the text forms of IPv6, and RFC 5952 the one that is written. IPv4 must be
 * a strict dotted quad.
 */

/**
 * Parses a dotted quad in `text[from..end)`, and writes its four octets to `out` at `at`. Returns
 * false if it is invalid.
 */
export function writeIPv4(
  text: Uint8Array,
  from: number,
  end: number,
  out: Uint8Array,
  at: number,
): boolean {
  // `part` is the number being read, `digits` its digits so far, and `parts` the count of finished
  // numbers. In ASCII, 0x2e is `.` and 0x30 is `0`.
  let part = 0;
  let digits = 0;
  let parts = 0;

  for (let i = from; i < end; i += 1) {
    const octet = text[i]!;
    if (octet === 0x2e) {
      if (digits === 0 || parts === 3) return false;
      out[at + parts] = part;
      parts += 1;
      part = 0;
      digits = 0;
      continue;
    }
    const digit = octet - 0x30;
    // A leading zero is refused: some programs read `010` as 8 and others as 10.
    if (digit < 0 || digit > 9 || (digits > 0 && part === 0)) return false;
    part = part * 10 + digit;
    digits += 1;
    if (part > 255) return false;
  }

  if (digits === 0 || parts !== 3) return false;
  out[at + 3] = part;
  return true;
}

/** The value of a hexadecimal digit, or -1. */
export function hexDigit(octet: number): number {
  if (octet >= 0x30 && octet <= 0x39) return octet - 0x30;
  // The bit 0x20 turns `A` to `F` into `a` to `f` (0x61 to 0x66). Subtracting 0x57 gives 10 to 15.
  const lower = octet | 0x20;
  return lower >= 0x61 && lower <= 0x66 ? lower - 0x57 : -1;
}

/**
 * Parses an IPv6 address in `text[from..end)`, and writes its sixteen octets to `out` at `at`.
 * Returns false if it is invalid.
 */
export function writeIPv6(
  text: Uint8Array,
  from: number,
  end: number,
  out: Uint8Array,
  at: number,
): boolean {
  // The number of octets written so far. In ASCII, 0x3a is `:` and 0x2e is `.`.
  let filled = 0;
  // The number of octets before `::`, or -1 without one.
  let gap = -1;
  let i = from;
  if (text[i] === 0x3a) {
    // A leading colon must be a double one.
    if (i + 1 >= end || text[i + 1] !== 0x3a) return false;
    gap = 0;
    i += 2;
  }

  // Each round reads one group of up to four hexadecimal digits, and the `:` or `::` after it.
  while (i < end) {
    if (filled >= 16) return false;
    const groupAt = i;
    let value = 0;
    while (i < end) {
      const digit = hexDigit(text[i]!);
      if (digit < 0) break;
      value = (value << 4) | digit;
      i += 1;
      if (i - groupAt > 4) return false;
    }

    // A dot shows that this group begins a dotted quad, which ends the address.
    if (i < end && text[i] === 0x2e) {
      if (filled > 12 || !writeIPv4(text, groupAt, end, out, at + filled)) return false;
      filled += 4;
      break;
    }

    if (i === groupAt) return false;
    out[at + filled] = value >>> 8;
    out[at + filled + 1] = value;
    filled += 2;

    if (i >= end) break;
    if (text[i] !== 0x3a) return false;
    i += 1;
    if (i < end && text[i] === 0x3a) {
      if (gap >= 0) return false;
      gap = filled;
      i += 1;
    } else if (i >= end) return false;
  }

  if (gap < 0) return filled === 16;
  // Move the octets after `::` to the end, and fill the gap with zeros.
  if (filled > 14) return false;
  out.copyWithin(at + 16 - (filled - gap), at + gap, at + filled);
  out.fill(0, at + gap, at + 16 - (filled - gap));
  return true;
}

export function ipv4Text(octets: Uint8Array, at = 0): string {
  return `${octets[at]}.${octets[at + 1]}.${octets[at + 2]}.${octets[at + 3]}`;
}

/**
 * Formats as in RFC 5952: in lower case, with the longest run of two or more zero groups shortened
 * (the first, if there is a tie).
 */
export function ipv6Text(octets: Uint8Array, at = 0): string {
  const groups: number[] = [];
  for (let i = 0; i < 16; i += 2) groups.push((octets[at + i]! << 8) | octets[at + i + 1]!);

  // The start and size of the longest run of zero groups. The size begins at 1, so a single zero is
  // no run.
  let runAt = -1;
  let runSize = 1;
  for (let i = 0; i < 8; i += 1) {
    let size = 0;
    while (i + size < 8 && groups[i + size] === 0) size += 1;
    if (size > runSize) {
      runAt = i;
      runSize = size;
    }
  }

  // §5: a mapped IPv4 address is written as one.
  if (runAt === 0 && runSize === 5 && groups[5] === 0xffff) {
    return `::ffff:${ipv4Text(octets, at + 12)}`;
  }
  const hex = groups.map((group) => group.toString(16));
  if (runAt < 0) return hex.join(":");
  return `${hex.slice(0, runAt).join(":")}::${hex.slice(runAt + runSize).join(":")}`;
}

/** Characters of the longest address: six groups and a dotted quad. */
const TEXT_SIZE_MAX = 45;
/** Reused, because the API parses an address for every request. */
const ascii = new Uint8Array(TEXT_SIZE_MAX);

/** Four or sixteen octets from text, without a zone index; null if it is no address. */
export function addressFromText(text: string): Uint8Array | null {
  if (text.length > TEXT_SIZE_MAX) return null;
  for (let i = 0; i < text.length; i += 1) {
    const code = text.charCodeAt(i);
    if (code > 0x7f) return null;
    ascii[i] = code;
  }

  const v4 = new Uint8Array(4);
  if (writeIPv4(ascii, 0, text.length, v4, 0)) return v4;
  const v6 = new Uint8Array(16);
  return writeIPv6(ascii, 0, text.length, v6, 0) ? v6 : null;
}

/** The text of four or sixteen octets. */
export function addressText(octets: Uint8Array): string {
  return octets.length === 4 ? ipv4Text(octets) : ipv6Text(octets);
}

/** The form in which equal addresses are equal texts (RFC 5952); null if it is no address. */
export function normaliseAddress(text: string): string | null {
  const octets = addressFromText(text);
  return octets && addressText(octets);
}
