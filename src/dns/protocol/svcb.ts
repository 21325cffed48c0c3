// SPDX-License-Identifier: Apache-2.0
/**
 * The codec for the SvcParams of SVCB and HTTPS records: `key=value` in text, sorted by key on the
 * wire.
 *
 * There is one row per key, as for types, because the registry grows: a new key needs only a row
 * here. Keys without a row are `keyNNNNN` with opaque values.
 *
 * Invariants
 *   V1  Keys on the wire are strictly ascending (RFC 9460 §2.2).
 *   V2  In a valid list, `mandatory` names keys that are present, each once, and not itself (§8).
 *       Two rules are not checked here, because servers load such records and no answer depends on
 *       them: `no-default-alpn` needs `alpn` (§7.1.1), which the zone check reports, and key65535
 *       is reserved.
 *   V3  Comma-separated lists are escaped twice, once as list and once as string (appendix A.1).
 *   V4  `ipv4hint=auto` and `ipv6hint=auto` are stored as a hint without octets, which is not valid
 *       in wire form (§7.3). Only text can express it, and it is never sent
 *       (docs/internals/decisions/0012-steered-hints.md).
 */
import { ipv4Text, ipv6Text, writeIPv4, writeIPv6 } from "../../base/common/address.ts";
import { type Field, quotedText, tokenText, writeDecoded } from "./fields.ts";
import { base64Text, readBase64 } from "./fields-code.ts";
import { createSink, get16, put8, put16, refuse, type Sink } from "./sink.ts";
import {
  createTokenList,
  TOKEN_ADJOINED,
  TOKEN_ESCAPED,
  TOKEN_QUOTED,
  type TokenList,
} from "./tokens.ts";

/** The codec of one key. */
interface KeyRow {
  readonly name: string;
  /**
   * Converts the text of a value, with its string escapes resolved, to wire format; null if it
   * cannot.
   */
  readonly read: (value: Uint8Array) => Uint8Array | null;
  /** Whether a value in wire format is allowed for this key. */
  readonly valid: (value: Uint8Array) => boolean;
  readonly text: (value: Uint8Array) => string;
}

export const KEY_MANDATORY = 0;
export const KEY_ALPN = 1;
export const KEY_NO_DEFAULT_ALPN = 2;
export const KEY_IPV4HINT = 4;
export const KEY_IPV6HINT = 6;

const AUTO = "auto";

const decodeUtf8 = (octets: Uint8Array): string => new TextDecoder().decode(octets);

/**
 * Splits a value list at unescaped commas. Returns null for an invalid escape (RFC 9460 appendix
 * A.1).
 */
function splitList(value: Uint8Array): number[][] | null {
  const items: number[][] = [[]];
  for (let i = 0; i < value.length; i += 1) {
    let octet = value[i]!;
    // 0x2c is the comma, and 0x5c the backslash. Only these two may be escaped.
    if (octet === 0x2c) {
      items.push([]);
      continue;
    }
    if (octet === 0x5c) {
      i += 1;
      octet = value[i] ?? 0;
      if (octet !== 0x2c && octet !== 0x5c) return null;
    }
    items.at(-1)!.push(octet);
  }
  return items;
}

function readMandatory(value: Uint8Array): Uint8Array | null {
  const keys = decodeUtf8(value).split(",").map(keyNumber);
  if (keys.some((key) => key < 0)) return null;
  keys.sort((a, b) => a - b);
  return Uint8Array.from(keys.flatMap((key) => [key >> 8, key & 0xff]));
}

function validMandatory(value: Uint8Array): boolean {
  if (value.length === 0 || value.length % 2 !== 0) return false;
  for (let i = 0; i < value.length; i += 2) {
    if (get16(value, i) === KEY_MANDATORY) return false;
    if (i > 0 && get16(value, i) <= get16(value, i - 2)) return false;
  }
  return true;
}

function mandatoryText(value: Uint8Array): string {
  const keys: string[] = [];
  for (let i = 0; i < value.length; i += 2) keys.push(keyText(get16(value, i)));
  return keys.join(",");
}

function readAlpn(value: Uint8Array): Uint8Array | null {
  const items = splitList(value);
  if (items === null || items.some((item) => item.length === 0 || item.length > 255)) return null;
  return Uint8Array.from(items.flatMap((item) => [item.length, ...item]));
}

/** Whether the value is one or more strings, each with a length octet and none empty. */
function validAlpn(value: Uint8Array): boolean {
  let at = 0;
  while (at < value.length && value[at]! > 0) at += 1 + value[at]!;
  return at === value.length && at > 0;
}

function alpnText(value: Uint8Array): string {
  const out: number[] = [];
  for (let at = 0; at < value.length; at += 1 + value[at]!) {
    if (at > 0) out.push(0x2c);
    for (const octet of value.subarray(at + 1, at + 1 + value[at]!)) {
      // A comma or a backslash in an item gets a backslash in front (V3).
      if (octet === 0x2c || octet === 0x5c) out.push(0x5c);
      out.push(octet);
    }
  }
  return quotedText(Uint8Array.from(out), 0, out.length);
}

function readPort(value: Uint8Array): Uint8Array | null {
  const text = decodeUtf8(value);
  if (!/^\d{1,5}$/.test(text) || Number(text) > 0xffff) return null;
  return Uint8Array.of(Number(text) >> 8, Number(text) & 0xff);
}

function addressRow(keyName: string, width: 4 | 16): KeyRow {
  const write = width === 4 ? writeIPv4 : writeIPv6;
  const toText = width === 4 ? ipv4Text : ipv6Text;
  return {
    name: keyName,
    read(value) {
      const text = decodeUtf8(value);
      // As in PowerDNS, `auto` means the addresses of the target. It is stored as an empty hint
      // (V4).
      if (text === AUTO) return new Uint8Array(0);
      const items = text.split(",");
      const out = new Uint8Array(items.length * width);
      for (const [i, item] of items.entries()) {
        const text = new TextEncoder().encode(item);
        if (!write(text, 0, text.length, out, i * width)) return null;
      }
      return out;
    },
    valid: (value) => value.length > 0 && value.length % width === 0,
    text(value) {
      if (value.length === 0) return AUTO;
      const items: string[] = [];
      for (let at = 0; at < value.length; at += width) items.push(toText(value, at));
      return items.join(",");
    },
  };
}

/** Decodes Base64. The decoder works on tokens and a sink, so the value is wrapped as one token. */
function readEch(value: Uint8Array): Uint8Array | null {
  const tokens = createTokenList(value, 1);
  tokens.end[0] = value.length;
  tokens.count = 1;
  // The result is shorter than the text, so these sizes are ample. The sink's origin is not used.
  const sink = createSink(value, value.length + 16);
  sink.limit = value.length + 8;
  return readBase64(tokens, 0, 1, sink) < 0 ? null : sink.octets.slice(0, sink.at);
}

const opaqueRow = (keyName: string): KeyRow => ({
  name: keyName,
  read: (value) => value,
  valid: () => true,
  text: (value) => quotedText(value, 0, value.length),
});

/** A key that takes no value. */
const flagRow = (keyName: string): KeyRow => ({
  name: keyName,
  read: (value) => (value.length === 0 ? value : null),
  valid: (value) => value.length === 0,
  text: () => "",
});

/** Numbers of TLS groups, each once. */
function readGroups(value: Uint8Array): Uint8Array | null {
  const items = decodeUtf8(value).split(",");
  if (items.some((item) => !/^\d{1,5}$/.test(item) || Number(item) > 0xffff)) return null;
  return Uint8Array.from(items.map(Number).flatMap((group) => [group >> 8, group & 0xff]));
}

function decodeGroups(value: Uint8Array): number[] {
  return Array.from({ length: value.length >> 1 }, (_, i) => get16(value, i * 2));
}

/**
 * By key number. RFC 9460 §14.3.2, RFC 9461 §5 (dohpath), RFC 9540 §4 (ohttp),
 * draft-ietf-tls-key-share-prediction §3.1 (tls-supported-groups).
 */
const KEYS: readonly KeyRow[] = [
  { name: "mandatory", read: readMandatory, valid: validMandatory, text: mandatoryText },
  { name: "alpn", read: readAlpn, valid: validAlpn, text: alpnText },
  flagRow("no-default-alpn"),
  {
    name: "port",
    read: readPort,
    valid: (value) => value.length === 2,
    text: (value) => String(get16(value, 0)),
  },
  addressRow("ipv4hint", 4),
  {
    name: "ech",
    read: readEch,
    valid: (value) => value.length > 0,
    text: (value) => base64Text(value, 0, value.length),
  },
  addressRow("ipv6hint", 16),
  { ...opaqueRow("dohpath"), valid: (value) => value.length > 0 },
  flagRow("ohttp"),
  {
    name: "tls-supported-groups",
    read: readGroups,
    valid: (value) =>
      value.length > 0 &&
      value.length % 2 === 0 &&
      new Set(decodeGroups(value)).size === value.length / 2,
    text: (value) => decodeGroups(value).join(","),
  },
];

/**
 * Keys whose names are accepted in input, but which are printed as `keyNNNNN` and not validated.
 * Few servers know these names, and all read the numbers.
 * RFC 9953 §3 (docpath), draft-ietf-intarea-proxy-config §2.1 (pvd).
 */
const INPUT_KEYS = new Map<number, Pick<KeyRow, "name" | "read">>([
  // The root path has no segments.
  [10, { name: "docpath", read: (value) => (value.length === 0 ? value : readAlpn(value)) }],
  [11, flagRow("pvd")],
]);

/** The number of a key by name or keyNNNNN; -1 if there is none. */
export function keyNumber(text: string): number {
  const lower = text.toLowerCase();
  const known = KEYS.findIndex((row) => row.name === lower);
  if (known >= 0) return known;
  for (const [key, { name }] of INPUT_KEYS) if (name === lower) return key;

  const match = /^key(0|[1-9]\d{0,4})$/.exec(lower);
  return match === null || Number(match[1]) > 0xffff ? -1 : Number(match[1]);
}

export function keyText(key: number): string {
  return KEYS[key]?.name ?? `key${key}`;
}

/** Whether a parameter is an `auto` hint, which is stored empty and filled in later (V4). */
export function isAutoHint(key: number, size: number): boolean {
  return size === 0 && (key === KEY_IPV4HINT || key === KEY_IPV6HINT);
}

/**
 * Iterates over the parameters of well-formed SVCB or HTTPS RDATA. Each has a key and a size of two
 * octets each, and then its value. `at` is the offset of the key, and `size` is the size of the
 * value.
 */
export function* iterateSvcParams(
  rdata: Uint8Array,
): Generator<{ readonly key: number; readonly at: number; readonly size: number }> {
  // Skip the priority and the target name.
  let at = 2;
  while (rdata[at]! > 0) at += 1 + rdata[at]!;
  for (at += 1; at < rdata.length; ) {
    const size = get16(rdata, at + 2);
    yield { key: get16(rdata, at), at, size };
    at += 4 + size;
  }
}

/**
 * Whether the last parameter ends exactly where the RDATA does. Priority and target must be
 * well-formed.
 */
export function endsInParam(rdata: Uint8Array): boolean {
  // The end of priority and target, which is the end of the RDATA if there is no parameter.
  let end = 2;
  while (rdata[end]! > 0) end += 1 + rdata[end]!;
  end += 1;
  for (const { at, size } of iterateSvcParams(rdata)) end = at + 4 + size;
  return end === rdata.length;
}

/** Whether well-formed SVCB or HTTPS RDATA has an `auto` hint. */
export function hasAutoHint(rdata: Uint8Array): boolean {
  for (const { key, size } of iterateSvcParams(rdata)) if (isAutoHint(key, size)) return true;
  return false;
}

/**
 * Validates parameters in wire format. Returns an error message, or null. An `auto` hint is
 * accepted.
 */
function findParamsError(octets: Uint8Array, at: number, end: number): string | null {
  const seen = new Set<number>();
  let mandatory = new Uint8Array(0);
  let previousKey = -1;
  for (let i = at; i < end; ) {
    if (i + 4 > end) return "a parameter is cut short";
    const key = get16(octets, i);
    const size = get16(octets, i + 2);
    if (i + 4 + size > end) return "a parameter is cut short";
    if (key <= previousKey)
      return key === previousKey ? `${keyText(key)} appears twice` : "keys are not sorted";

    const value = octets.slice(i + 4, i + 4 + size);
    const row = KEYS[key];
    if (row !== undefined && !isAutoHint(key, size) && !row.valid(value)) {
      return `a bad value of ${keyText(key)}`;
    }
    if (key === KEY_MANDATORY) mandatory = value;
    seen.add(key);
    previousKey = key;
    i += 4 + size;
  }

  for (let i = 0; i < mandatory.length; i += 2) {
    const key = get16(mandatory, i);
    if (!seen.has(key)) return `mandatory lists ${keyText(key)}, which is missing`;
  }
  return null;
}

interface Param {
  readonly key: number;
  readonly value: Uint8Array;
}

/**
 * Parses one parameter from the token at `index`. `key=value` is one token, whereas `key="value"`
 * is two: `key=` and an adjoining quoted one. `next` is the index of the following token. A string
 * result is an error message.
 */
function readParam(
  tokens: TokenList,
  index: number,
  sink: Sink,
): { param: Param; next: number } | string {
  const text = tokenText(tokens, index);
  const equals = text.indexOf("=");
  const key = keyNumber(equals < 0 ? text : text.slice(0, equals));
  if (key < 0) return "not a parameter key";

  const hasQuotedValue =
    equals === text.length - 1 &&
    index + 1 < tokens.count &&
    tokens.flags[index + 1]! & TOKEN_QUOTED &&
    tokens.flags[index + 1]! & TOKEN_ADJOINED;
  let value = new Uint8Array(0);
  if (hasQuotedValue || equals >= 0) {
    const valueToken = createTokenList(tokens.octets, 1);
    const valueIndex = hasQuotedValue ? index + 1 : index;
    valueToken.start[0] = tokens.start[valueIndex]! + (hasQuotedValue ? 0 : equals + 1);
    valueToken.end[0] = tokens.end[valueIndex]!;
    valueToken.flags[0] = tokens.flags[valueIndex]! & TOKEN_ESCAPED;
    valueToken.count = 1;
    // Resolve the escapes, with the free end of the sink as scratch space.
    const at = sink.at;
    if (writeDecoded(valueToken, 0, sink, sink.limit - at) < 0) return sink.error;
    value = sink.octets.slice(at, sink.at);
    sink.at = at;
  }

  // `row` validates the value of a known key, however the key was written. `namedRow` converts the
  // value, and is set only if the key was written by name.
  const row = KEYS[key];
  // A known key may also be written keyNNNNN; its value is then opaque (RFC 9460 §2.1).
  const namedRow = /^key\d/i.test(text) ? undefined : (row ?? INPUT_KEYS.get(key));
  const wire = namedRow ? namedRow.read(value) : value;
  const isAuto = namedRow !== undefined && wire !== null && isAutoHint(key, wire.length);
  if (wire === null || (row !== undefined && !isAuto && !row.valid(wire))) {
    return `a bad value of ${namedRow?.name ?? keyText(key)}`;
  }
  return { param: { key, value: wire }, next: hasQuotedValue ? index + 2 : index + 1 };
}

/** The SvcParams up to the end of the RDATA. The list may be empty. */
export const svcParams: Field = {
  kind: "svcParams",
  read(tokens, index, sink) {
    const params: Param[] = [];
    let total = 0;
    for (let i = index; i < tokens.count; ) {
      const parsed = readParam(tokens, i, sink);
      if (typeof parsed === "string") return refuse(sink, i, parsed);
      params.push(parsed.param);
      total += 4 + parsed.param.value.length;
      if (sink.at + total > sink.limit) return refuse(sink, i, "RDATA longer than 65535 octets");
      i = parsed.next;
    }

    params.sort((a, b) => a.key - b.key);
    const at = sink.at;
    for (const { key, value } of params) {
      put16(sink, key);
      put16(sink, value.length);
      for (const octet of value) put8(sink, octet);
    }

    const error = findParamsError(sink.octets, at, sink.at);
    return error === null ? tokens.count : refuse(sink, index, error);
  },
  size: (octets, at, end) => (findParamsError(octets, at, end) === null ? end - at : -1),
  text(octets, at, size) {
    const parts: string[] = [];
    for (let i = at; i < at + size; ) {
      const key = get16(octets, i);
      const value = octets.slice(i + 4, i + 4 + get16(octets, i + 2));
      const text = (KEYS[key] ?? opaqueRow("")).text(value);
      parts.push(text === "" || text === '""' ? keyText(key) : `${keyText(key)}=${text}`);
      i += 4 + value.length;
    }
    return parts.join(" ");
  },
};
