// SPDX-License-Identifier: Apache-2.0
/**
 * Codecs (see `Field` in `fields.ts`) for RDATA fields that hold binary data in a text encoding:
 * hexadecimal, Base64, Base32, EUI, NSAP and 64-bit locators.
 *
 * Each codec has three functions. `read` parses tokens from `index` on into the sink (the output
 * buffer), and returns the index of the next token. `size` validates the wire form in `octets[at,
 * end)`, and returns its size. Both return -1 on error, as does `refuse`, which stores the message.
 * `text` prints a valid wire form. Decoding continues across tokens, because line breaks may split
 * keys and signatures in the middle of a group.
 *
 * RFC 4648 §4 Base64, §7 Base32 with the extended hex alphabet; RFC 7043 EUI; RFC 6742 locators;
 * RFC 1706 NSAP.
 */
import { hexDigit } from "../../base/common/address.ts";
import { expectToken, type Field, tokenText } from "./fields.ts";
import { BASE32_DIGITS } from "./hash-label.ts";
import { get16, put8, put16, refuse, type Sink } from "./sink.ts";
import type { TokenList } from "./tokens.ts";

const HEX = "0123456789abcdef";

export function hexText(octets: Uint8Array, at: number, size: number): string {
  let text = "";
  for (let i = at; i < at + size; i += 1) text += HEX[octets[i]! >> 4]! + HEX[octets[i]! & 15]!;
  return text;
}

/**
 * Decodes hexadecimal from tokens `[index, last)`, which may split a pair of digits. Returns
 * `last`, or -1 on error.
 */
export function readHex(tokens: TokenList, index: number, last: number, sink: Sink): number {
  // The first digit of an unfinished pair; -1 between pairs.
  let high = -1;
  for (let i = index; i < last; i += 1) {
    for (let at = tokens.start[i]!; at < tokens.end[i]!; at += 1) {
      const digit = hexDigit(tokens.octets[at]!);
      if (digit < 0) return refuse(sink, i, "not hexadecimal");
      if (high < 0) {
        high = digit;
        continue;
      }
      if (sink.at >= sink.limit) return refuse(sink, i, "RDATA longer than 65535 octets");
      put8(sink, (high << 4) | digit);
      high = -1;
    }
  }

  return high < 0 ? last : refuse(sink, last - 1, "an odd number of hexadecimal digits");
}

/** The rest of the RDATA in hexadecimal, at least one octet. */
export const hex: Field = {
  kind: "hex",
  read(tokens, index, sink) {
    if (!expectToken(tokens, index, sink, "hexadecimal data")) return -1;
    const start = sink.at;
    const next = readHex(tokens, index, tokens.count, sink);
    return next >= 0 && sink.at === start ? refuse(sink, index, "hexadecimal data is empty") : next;
  },
  size: (_octets, at, end) => (at < end ? end - at : -1),
  text: hexText,
};

/**
 * The NSEC3 salt: a length octet and data, written as one hexadecimal token. `-` is the empty salt.
 */
export const salt: Field = {
  kind: "salt",
  read(tokens, index, sink) {
    if (!expectToken(tokens, index, sink, "a salt")) return -1;
    const lengthOffset = sink.at;
    put8(sink, 0);
    if (tokenText(tokens, index) === "-") return index + 1;
    // Two digits make an octet, so 510 digits are 255 octets.
    if (tokens.end[index]! - tokens.start[index]! > 510) {
      return refuse(sink, index, "longer than 255 octets");
    }

    if (readHex(tokens, index, index + 1, sink) < 0) return -1;
    sink.octets[lengthOffset] = sink.at - lengthOffset - 1;
    return index + 1;
  },
  size: (octets, at, end) => (at < end && at + 1 + octets[at]! <= end ? 1 + octets[at]! : -1),
  text: (octets, at, size) => (size === 1 ? "-" : hexText(octets, at + 1, size - 1)),
};

const BASE64 = "ABCDEFGHIJKLMNOPQRSTUVWXYZabcdefghijklmnopqrstuvwxyz0123456789+/";
/** The value of each character; -1 if it is not a digit of Base64. */
const base64Digit = new Int8Array(256).fill(-1);
for (let i = 0; i < 64; i += 1) base64Digit[BASE64.charCodeAt(i)] = i;

export function base64Text(octets: Uint8Array, at: number, size: number): string {
  let text = "";
  for (let i = at; i < at + size; i += 3) {
    const left = at + size - i;
    const bits = (octets[i]! << 16) | ((octets[i + 1] ?? 0) << 8) | (octets[i + 2] ?? 0);
    text += BASE64[bits >> 18]! + BASE64[(bits >> 12) & 63]!;
    text += left > 1 ? BASE64[(bits >> 6) & 63]! : "=";
    text += left > 2 ? BASE64[bits & 63]! : "=";
  }
  return text;
}

/** Decodes Base64 from tokens `[index, last)`. Returns `last`, or -1 on error. */
export function readBase64(tokens: TokenList, index: number, last: number, sink: Sink): number {
  const { octets } = tokens;
  const out = sink.octets;
  let to = sink.at;
  // The last four digits, of six bits each. Every fourth digit completes three octets.
  let bits = 0;
  let digits = 0;
  let pads = 0;

  for (let i = index; i < last; i += 1) {
    const end = tokens.end[i]!;
    for (let at = tokens.start[i]!; at < end; at += 1) {
      const digit = base64Digit[octets[at]!]!;
      // Anything but a digit must be the pad `=` (0x3d), and only pads may follow a pad.
      if (digit < 0 || pads > 0) {
        if (octets[at] !== 0x3d) return refuse(sink, i, "not Base64");
        pads += 1;
        continue;
      }
      bits = ((bits << 6) | digit) & 0xff_ffff;
      digits += 1;
      if ((digits & 3) !== 0) continue;
      if (to >= sink.limit) return refuse(sink, i, "RDATA longer than 65535 octets");
      out[to] = bits >> 16;
      out[to + 1] = bits >> 8;
      out[to + 2] = bits;
      to += 3;
    }
  }
  sink.at = to;

  const rest = digits & 3;
  // A last group of two digits needs two pads, and one of three digits needs one. A single digit is
  // invalid.
  if (rest === 1 || pads !== ((4 - rest) & 3)) return refuse(sink, last - 1, "not whole Base64");
  // Two digits hold one octet and four spare bits. Three hold two octets and two spare bits.
  if (rest === 2) put8(sink, bits >> 4);
  if (rest === 3) put16(sink, bits >> 2);
  return last;
}

function base64Field(kind: string, sizeMin: number): Field {
  return {
    kind,
    read(tokens, index, sink) {
      if (index >= tokens.count && sizeMin === 0) return index;
      if (!expectToken(tokens, index, sink, "Base64 data")) return -1;
      const start = sink.at;
      const next = readBase64(tokens, index, tokens.count, sink);
      return next >= 0 && sink.at - start < sizeMin
        ? refuse(sink, index, "Base64 data is empty")
        : next;
    },
    size: (_octets, at, end) => (end - at >= sizeMin ? end - at : -1),
    text: base64Text,
  };
}

/** The rest of the RDATA in Base64, at least one octet. */
export const base64 = base64Field("base64", 1);
/** The rest of the RDATA in Base64, possibly empty (KEY without a key, IPSECKEY of algorithm 0). */
export const base64Optional = base64Field("base64Optional", 0);

/** A length octet and a hash, written in Base32 without padding (RFC 5155 §3.3). */
export const base32: Field = {
  kind: "base32",
  read(tokens, index, sink) {
    if (!expectToken(tokens, index, sink, "a Base32 hash")) return -1;
    const lengthOffset = sink.at;
    put8(sink, 0);

    let bits = 0;
    // Each digit adds five bits. The lowest `bitCount` bits of `bits` are not yet written, and
    // there are never more than twelve.
    let bitCount = 0;
    for (const char of tokenText(tokens, index).toLowerCase()) {
      const digit = BASE32_DIGITS.indexOf(char);
      if (digit < 0) return refuse(sink, index, "not Base32 with the extended hex alphabet");
      bits = ((bits << 5) | digit) & 0xfff;
      bitCount += 5;
      if (bitCount < 8) continue;
      bitCount -= 8;
      if (sink.at - lengthOffset > 255) return refuse(sink, index, "longer than 255 octets");
      put8(sink, bits >> bitCount);
    }

    // The hash is empty, or a whole digit is left over.
    if (sink.at === lengthOffset + 1 || bitCount >= 5)
      return refuse(sink, index, "not whole Base32");
    sink.octets[lengthOffset] = sink.at - lengthOffset - 1;
    return index + 1;
  },
  size(octets, at, end) {
    if (at >= end || octets[at] === 0) return -1;
    return at + 1 + octets[at]! <= end ? 1 + octets[at]! : -1;
  },
  text(octets, at, size) {
    let text = "";
    let bits = 0;
    let bitCount = 0;
    for (let i = at + 1; i < at + size; i += 1) {
      bits = ((bits << 8) | octets[i]!) & 0xfff;
      bitCount += 8;
      for (; bitCount >= 5; bitCount -= 5) text += BASE32_DIGITS[(bits >> (bitCount - 5)) & 31]!;
    }
    return bitCount > 0 ? text + BASE32_DIGITS[(bits << (5 - bitCount)) & 31]! : text;
  },
};

/**
 * `width` octets as pairs of hexadecimal digits between hyphens (RFC 7043 §3.2, §4.2). As in BIND,
 * the leading zero of a pair may be left out.
 */
function euiField(width: number): Field {
  const form = new RegExp(`^[0-9a-f]{1,2}(-[0-9a-f]{1,2}){${width - 1}}$`, "i");
  return {
    kind: `eui${width * 8}`,
    read(tokens, index, sink) {
      if (!expectToken(tokens, index, sink, `an EUI-${width * 8}`)) return -1;
      const text = tokenText(tokens, index);
      if (!form.test(text)) return refuse(sink, index, `not an EUI-${width * 8}`);
      for (const pair of text.split("-")) put8(sink, Number.parseInt(pair, 16));
      return index + 1;
    },
    size: (_octets, at, end) => (at + width <= end ? width : -1),
    text: (octets, at) => hexText(octets, at, width).replace(/..(?=.)/g, "$&-"),
  };
}

export const eui48 = euiField(6);
export const eui64 = euiField(8);

/** Four groups of hexadecimal digits, without the shortening of IPv6 (RFC 6742 §2.1.2, §2.3.2). */
export const locator64: Field = {
  kind: "locator64",
  read(tokens, index, sink) {
    if (!expectToken(tokens, index, sink, "a 64-bit locator")) return -1;
    const text = tokenText(tokens, index);
    if (!/^[0-9a-f]{1,4}(:[0-9a-f]{1,4}){3}$/i.test(text)) {
      return refuse(sink, index, "not four groups of hexadecimal digits");
    }
    for (const group of text.split(":")) put16(sink, Number.parseInt(group, 16));
    return index + 1;
  },
  size: (_octets, at, end) => (at + 8 <= end ? 8 : -1),
  text: (octets, at) =>
    [0, 2, 4, 6]
      .map((i) =>
        get16(octets, at + i)
          .toString(16)
          .padStart(4, "0"),
      )
      .join(":"),
};

/** `0x` and hexadecimal digits. Dots between them are ignored (RFC 1706 §7). */
export const nsap: Field = {
  kind: "nsap",
  read(tokens, index, sink) {
    if (!expectToken(tokens, index, sink, "an NSAP address")) return -1;
    const text = tokenText(tokens, index);
    const digits = text.slice(2).replaceAll(".", "");
    if (!/^0x/i.test(text) || digits.length % 2 !== 0 || !/^[0-9a-f]+$/i.test(digits)) {
      return refuse(sink, index, "not an NSAP address");
    }
    if (digits.length > 510) return refuse(sink, index, "longer than 255 octets");
    for (let i = 0; i < digits.length; i += 2) {
      put8(sink, Number.parseInt(digits.slice(i, i + 2), 16));
    }
    return index + 1;
  },
  size: (_octets, at, end) => (at < end && end - at <= 255 ? end - at : -1),
  text: (octets, at, size) => `0x${hexText(octets, at, size)}`,
};
