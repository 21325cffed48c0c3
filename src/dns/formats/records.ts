// SPDX-License-Identifier: Apache-2.0
/**
 * Types and helpers that the readers of all export formats share. A reader returns plain records
 * (name, type, TTL and data as zone file text), and a note for each record that it leaves out or
 * changes.
 *
 * Invariant
 *   text-stays-text   Whatever a name or value contains, a record becomes one line with one record.
 */
import * as z from "zod";
import type { FaultKey } from "../../base/common/faults.ts";

export interface PlainRecord {
  /** As in a zone file, so `@` and relative names are possible. */
  readonly name: string;
  readonly type: string;
  /** Seconds. */
  readonly ttl: number;
  readonly data: string;
}

/** One record that is left out or changed. Equal reasons are shown once. */
export interface RecordNote {
  readonly reason: string;
  /** Absent if the note is about the whole export. */
  readonly record?: string;
  /** Set if clients get the answers that they got before. Any other note is a difference. */
  readonly isHarmless?: boolean | undefined;
}

/** The warnings that records are ignored, or served differently from how they are written. */
export const ALTERING_WARNINGS: ReadonlySet<FaultKey> = new Set([
  "ZONE_TTL_MIXED",
  "ZONE_TTL_RANGE",
  "ZONE_RDATA_LEFT",
  "ZONE_RRSET_CUT",
  "ZONE_TYPES_CUT",
  "ZONE_ALIAS_OPAQUE",
  "ZONE_ALIAS_NUMBER",
  "ZONE_ALIAS_TARGET",
  "ZONE_RRSIG_STRAY",
  "ZONE_NSEC3_STRAY",
  "ZONE_UNSIGNED",
  "ZONE_DENIAL_TTL",
  // Any of the others may be among those that are not reported.
  "ZONE_WARNINGS_MANY",
]);

export interface PlainRecords {
  readonly records: readonly PlainRecord[];
  readonly notes: readonly RecordNote[];
}

/** The export cannot be used. The message is one line, and continues "The file …". */
export class Unreadable extends Error {}

export const UNKNOWN =
  "is neither a zone file nor an export of Route 53, Google, PowerDNS, octoDNS or tinydns";

/** A schema for a number that may be a string, since our YAML parser keeps every scalar as text. */
export const number = z.union([z.number(), z.string().regex(/^-?\d+(\.\d+)?$/)]).transform(Number);

/**
 * Validates `value` against a schema, or throws `Unreadable`. `description` is for the message,
 * such as "a list of Route 53".
 */
export function parseWithShape<T>(shape: z.ZodType<T>, value: unknown, description: string): T {
  const { data, error } = shape.safeParse(value);
  if (error === undefined) return data;
  const { path, message } = error.issues[0]!;
  const where = path.length > 0 ? ` at ${path.join(".")}` : "";
  throw new Unreadable(`is ${description} that is truncated or damaged${where}: ${message}`);
}

export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text.replace(/^\ufeff/, ""));
  } catch {
    throw new Unreadable("is JSON that is truncated or damaged");
  }
}

export const octetToEscape = (octet: number): string => `\\${String(octet).padStart(3, "0")}`;

const escapeChar = (char: string): string => octetToEscape(char.charCodeAt(0));

export const absolute = (name: string): string => (name.endsWith(".") ? name : `${name}.`);

const ENDS_IN_NAME = new Set(["ALIAS", "CNAME", "DNAME", "MX", "NS", "PTR", "SRV"]);

export const endsInName = (type: string): boolean => ENDS_IN_NAME.has(type);

/**
 * Adds missing final dots to names in record data, for providers that take every name as absolute.
 */
export function withAbsoluteNames(type: string, data: string): string {
  if (type === "SOA")
    return data.replace(/^(\S+)\s+(\S+)/, (_, a, b) => `${absolute(a)} ${absolute(b)}`);
  return endsInName(type) ? absolute(data.trim()) : data;
}

export const recordText = ({ name, type, data }: Omit<PlainRecord, "ttl">): string =>
  `${name} ${type} ${data.replaceAll("\t", " ")}`;

/**
 * Formats a record as one zone file line, without a line end. Line breaks, and comment signs and
 * parentheses outside quotes, are escaped.
 */
export function formatPlainRecord({ name, type, ttl, data }: PlainRecord): string {
  const escapeWord = (text: string) =>
    text.replace(/\\[^\r\n]|[ \t\r\n;()"\\]|^\$/g, escapeIfSingleChar);
  const escapedData = data
    .replace(/\\\\|\\?[\r\n]|\\$/g, (match) =>
      match === "\\\\" ? match : escapeChar(match.at(-1)!),
    )
    .replace(/\\.|"(?:\\.|[^"\\])*"?|[;()]/gs, (match) =>
      match === '"' ? match : escapeIfSingleChar(match),
    );
  return `${escapeWord(name)} ${ttl} IN ${escapeWord(type)} ${escapedData}`;
}

/** Escapes a single character. A longer match is already an escape or a quoted string. */
const escapeIfSingleChar = (match: string): string =>
  match.length > 1 ? match : escapeChar(match);

/** Octets as quoted strings of at most `size` octets each. */
export function octetsToQuotedStrings(octets: Uint8Array, size = 255): string {
  const strings: string[] = [];
  for (let offset = 0; offset < Math.max(1, octets.length); offset += size) {
    const text = String.fromCharCode(...octets.subarray(offset, offset + size));
    strings.push(`"${text.replace(/[^ -~]|["\\]/g, escapeChar)}"`);
  }
  return strings.join(" ");
}

/** The reasons of notes on a name whose answer depended on the client or on health. */
export const ROUTED =
  "Routing policies are not imported, so all clients get these records, whatever their health";
export const UNCHOSEN =
  "Left out, because a routing policy gave them only to some clients, or as a standby";
