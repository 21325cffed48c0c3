// SPDX-License-Identifier: Apache-2.0
/**
 * Codecs (see `Field` in `fields.ts`) for the RDATA fields of rare, mostly old types. Each field
 * occurs in one type. Each codec has three functions. `read` parses tokens from `index` on into the
 * sink (the output buffer), and returns the index of the next token. `size` validates the wire form
 * in `octets[at, end)`, and returns its size. Both return -1 on error, as does `refuse`, which
 * stores the message. `text` prints a valid wire form.
 *
 * They are supported because BIND supports them. So a zone that has been served for twenty years
 * can be loaded without changes.
 *
 * RFC 8005 §5 HIP; RFC 1035 §3.4.2 WKS; RFC 2535 §5.2 NXT; RFC 2874 §3.1 A6; ATM Forum af-saa-0069 ATMA.
 */
import { expectToken, type Field, ipv4, ipv6, name, tokenNumber, tokenText } from "./fields.ts";
import { base64Text, hexText, readBase64, readHex } from "./fields-code.ts";
import { typeNumber, typeText } from "./iana.ts";
import { get16, put8, put32, refuse, type Sink } from "./sink.ts";
import type { TokenList } from "./tokens.ts";

/**
 * HIP: algorithm, host identity tag and key, then the rendezvous servers. The wire form begins with
 * four octets: the size of the tag, the algorithm, and the size of the key in two octets.
 */
export const hostIdentity: Field = {
  kind: "hostIdentity",
  read(tokens, index, sink) {
    if (!expectToken(tokens, index + 2, sink, "algorithm, host identity tag or key")) return -1;
    const algorithm = tokenNumber(tokens, index, 0xff);
    if (algorithm < 0) return refuse(sink, index, "not a number of 0 to 255");

    const start = sink.at;
    sink.at += 4;
    if (readHex(tokens, index + 1, index + 2, sink) < 0) return -1;
    const tagSize = sink.at - start - 4;
    if (tagSize < 1 || tagSize > 0xff)
      return refuse(sink, index + 1, "not a tag of 1 to 255 octets");
    if (readBase64(tokens, index + 2, index + 3, sink) < 0) return -1;
    const keySize = sink.at - start - 4 - tagSize;
    if (keySize < 1) return refuse(sink, index + 2, "the key is empty");

    sink.octets[start] = tagSize;
    sink.octets[start + 1] = algorithm;
    sink.octets[start + 2] = keySize >> 8;
    sink.octets[start + 3] = keySize;

    for (let i = index + 3; i < tokens.count; i += 1) {
      if (sink.at > sink.limit) return refuse(sink, i, "RDATA longer than 65535 octets");
      if (name.read(tokens, i, sink) < 0) return -1;
    }
    return tokens.count;
  },
  size(octets, at, end) {
    if (at + 4 > end || octets[at] === 0 || get16(octets, at + 2) === 0) return -1;
    let i = at + 4 + octets[at]! + get16(octets, at + 2);
    while (i < end) {
      const size = name.size(octets, i, end, at);
      if (size < 0) return -1;
      i += size;
    }
    return i === end ? end - at : -1;
  },
  text(octets, at, size) {
    const keyAt = at + 4 + octets[at]!;
    const keySize = get16(octets, at + 2);
    const tag = hexText(octets, at + 4, octets[at]!);
    const parts = [String(octets[at + 1]), tag, base64Text(octets, keyAt, keySize)];
    for (let i = keyAt + keySize; i < at + size; i += name.size(octets, i, at + size, at)) {
      // `name.text` ignores the size, so 0 is passed.
      parts.push(name.text(octets, i, 0, at));
    }
    return parts.join(" ");
  },
};

const PROTOCOLS: Readonly<Record<string, number>> = { icmp: 1, tcp: 6, udp: 17 };

/** The service names that WKS accepts, as in the IANA port registry. */
const SERVICES: Readonly<Record<string, number>> = {
  echo: 7,
  discard: 9,
  systat: 11,
  daytime: 13,
  netstat: 15,
  qotd: 17,
  chargen: 19,
  "ftp-data": 20,
  ftp: 21,
  ssh: 22,
  telnet: 23,
  smtp: 25,
  time: 37,
  nameserver: 42,
  whois: 43,
  nicname: 43,
  domain: 53,
  tftp: 69,
  gopher: 70,
  finger: 79,
  http: 80,
  kerberos: 88,
  hostname: 101,
  pop2: 109,
  pop3: 110,
  sunrpc: 111,
  auth: 113,
  nntp: 119,
  ntp: 123,
  imap: 143,
  imap2: 143,
  snmp: 161,
  "snmp-trap": 162,
  bgp: 179,
  irc: 194,
  ldap: 389,
  https: 443,
  submission: 587,
  ldaps: 636,
  imaps: 993,
  pop3s: 995,
};

/**
 * Returns the token as a number of at most `max`, or the number of its name; -1 if it is neither.
 */
function parseNumberOrName(
  tokens: TokenList,
  index: number,
  max: number,
  names: Readonly<Record<string, number>>,
): number {
  const value = tokenNumber(tokens, index, max);
  return value >= 0 ? value : (names[tokenText(tokens, index).toLowerCase()] ?? -1);
}

/** Writes the shortest bitmap in which the given bits are set. */
function putBits(sink: Sink, bits: readonly number[]): void {
  const at = sink.at;
  const size = bits.length === 0 ? 0 : (Math.max(...bits) >> 3) + 1;
  sink.octets.fill(0, at, at + size);
  for (const bit of bits) sink.octets[at + (bit >> 3)]! |= 0x80 >> (bit & 7);
  sink.at += size;
}

function listSetBits(octets: Uint8Array, at: number, end: number): number[] {
  const bits: number[] = [];
  for (let bit = 0; bit < (end - at) * 8; bit += 1) {
    if ((octets[at + (bit >> 3)]! & (0x80 >> (bit & 7))) !== 0) bits.push(bit);
  }
  return bits;
}

/** WKS: address, protocol, and a bit for each port that is served. */
export const services: Field = {
  kind: "services",
  read(tokens, index, sink) {
    if (ipv4.read(tokens, index, sink) < 0) return -1;
    if (!expectToken(tokens, index + 1, sink, "a protocol")) return -1;
    const protocol = parseNumberOrName(tokens, index + 1, 0xff, PROTOCOLS);
    if (protocol < 0) return refuse(sink, index + 1, "not a protocol: write its number");
    put8(sink, protocol);

    const ports: number[] = [];
    for (let i = index + 2; i < tokens.count; i += 1) {
      const port = parseNumberOrName(tokens, i, 0xffff, SERVICES);
      if (port < 0) return refuse(sink, i, "not a service: write the number of its port");
      ports.push(port);
    }
    putBits(sink, ports);
    return tokens.count;
  },
  size(octets, at, end) {
    // Address and protocol take 5 octets, and the bits of all ports 0x2000. Trailing zero octets
    // are refused, so that each record has one form.
    if (at + 5 > end || end - at > 5 + 0x2000) return -1;
    return end > at + 5 && octets[end - 1] === 0 ? -1 : end - at;
  },
  text: (octets, at, size) =>
    [ipv4.text(octets, at, 4, at), octets[at + 4], ...listSetBits(octets, at + 5, at + size)].join(
      " ",
    ),
};

/** NXT: the types below 128, in one bitmap whose first bit is zero. */
export const oldBitmap: Field = {
  kind: "oldBitmap",
  read(tokens, index, sink) {
    if (!expectToken(tokens, index, sink, "a type")) return -1;
    const types: number[] = [];
    for (let i = index; i < tokens.count; i += 1) {
      const type = typeNumber(tokenText(tokens, i));
      if (type < 1 || type > 127) return refuse(sink, i, "not an RR type of 1 to 127");
      types.push(type);
    }
    putBits(sink, types);
    return tokens.count;
  },
  size(octets, at, end) {
    if (at >= end || end - at > 16 || octets[at]! >= 0x80 || octets[end - 1] === 0) return -1;
    return end - at;
  },
  text: (octets, at, size) =>
    listSetBits(octets, at, at + size)
      .map(typeText)
      .join(" "),
};

/**
 * A6: the prefix length, the rest of the address, and the name that supplies the prefix, if there
 * is one.
 */
export const chainedAddress: Field = {
  kind: "chainedAddress",
  read(tokens, index, sink) {
    if (!expectToken(tokens, index, sink, "the length of a prefix")) return -1;
    const prefixLength = tokenNumber(tokens, index, 128);
    if (prefixLength < 0) return refuse(sink, index, "not a number of 0 to 128");
    put8(sink, prefixLength);

    let next = index + 1;
    if (prefixLength < 128) {
      const at = sink.at;
      if ((next = ipv6.read(tokens, next, sink)) < 0) return -1;
      // The whole address has been written. Drop the octets that lie within the prefix, and clear
      // the prefix's bits in the first octet that remains.
      const skip = prefixLength >> 3;
      sink.octets.copyWithin(at, at + skip, at + 16);
      sink.octets[at]! &= 0xff >> (prefixLength & 7);
      sink.at -= skip;
    }
    return prefixLength === 0 ? next : name.read(tokens, next, sink);
  },
  size(octets, at, end) {
    // A missing octet becomes a length that is refused below.
    const prefixLength = octets[at] ?? 0xff;
    const size = 1 + 16 - (prefixLength >> 3);
    if (prefixLength > 128 || at + size > end) return -1;
    // The bits that belong to the prefix must be zero.
    if (size > 1 && (octets[at + 1]! & ~(0xff >> (prefixLength & 7))) !== 0) return -1;
    const rest = prefixLength === 0 ? 0 : name.size(octets, at + size, end, at);
    return rest < 0 ? -1 : size + rest;
  },
  text(octets, at) {
    const prefixLength = octets[at]!;
    const size = 16 - (prefixLength >> 3);
    const address = new Uint8Array(16);
    address.set(octets.subarray(at + 1, at + 1 + size), 16 - size);
    const parts = [String(prefixLength)];
    if (prefixLength < 128) parts.push(ipv6.text(address, 0, 16, 0));
    if (prefixLength > 0) parts.push(name.text(octets, at + 1 + size, 0, at));
    return parts.join(" ");
  },
};

/**
 * ATMA: `+` and a telephone number, or an address in hexadecimal. Dots between digits are ignored.
 */
export const atmAddress: Field = {
  kind: "atmAddress",
  read(tokens, index, sink) {
    if (!expectToken(tokens, index, sink, "an ATM address")) return -1;
    const text = tokenText(tokens, index);
    const isPhone = text.startsWith("+");
    const digits = (isPhone ? text.slice(1) : text).replace(/\.(?=.)/g, "");
    const pattern = isPhone ? /^\d{1,255}$/ : /^([0-9a-f]{2}){1,255}$/i;
    if (!pattern.test(digits)) return refuse(sink, index, "not an ATM address");

    // The first octet gives the format: 1 for a telephone number in ASCII digits, 0 for raw octets.
    put8(sink, isPhone ? 1 : 0);
    if (isPhone) for (const digit of digits) put8(sink, digit.charCodeAt(0));
    else for (const pair of digits.match(/../g)!) put8(sink, Number.parseInt(pair, 16));
    return index + 1;
  },
  size(octets, at, end) {
    const size = end - at;
    if (size < 2 || size > 256 || octets[at]! > 1) return -1;
    const isDigit = (octet: number): boolean => octet >= 0x30 && octet <= 0x39;
    return octets[at] === 0 || octets.subarray(at + 1, end).every(isDigit) ? size : -1;
  },
  text: (octets, at, size) =>
    octets[at] === 0
      ? hexText(octets, at + 1, size - 1)
      : `+${String.fromCharCode(...octets.subarray(at + 1, at + size))}`,
};

/** DOA: the rest of the RDATA in Base64, or `-` if it is empty. */
export const dataOrDash: Field = {
  kind: "dataOrDash",
  read(tokens, index, sink) {
    if (!expectToken(tokens, index, sink, "Base64 data, or -")) return -1;
    if (tokens.count === index + 1 && tokenText(tokens, index) === "-") return index + 1;
    return readBase64(tokens, index, tokens.count, sink);
  },
  size: (_octets, at, end) => end - at,
  text: (octets, at, size) => (size === 0 ? "-" : base64Text(octets, at, size)),
};

/**
 * IPN: a number of 64 bits, or its two halves with a dot between them (draft-johnson-dns-ipn-cla
 * §3.1). It has only `read`, because the type is accepted in input but never written.
 */
export const nodeNumber: Pick<Field, "read"> = {
  read(tokens, index, sink) {
    if (!expectToken(tokens, index, sink, "a node number")) return -1;

    const text = tokenText(tokens, index);
    const parts = /^\d{1,20}(\.\d{1,10})?$/.test(text) ? text.split(".").map(BigInt) : [];
    // The width of each part.
    const bits = parts.length === 2 ? 32n : 64n;
    if (parts.length === 0 || parts.some((part) => part >> bits !== 0n))
      return refuse(sink, index, "not a number of 64 bits, or two of 32 bits joined by a dot");

    const value = parts.reduce((high, low) => (high << bits) | low);
    put32(sink, Number(value >> 32n));
    put32(sink, Number(value & 0xffff_ffffn));
    return index + 1;
  },
};
