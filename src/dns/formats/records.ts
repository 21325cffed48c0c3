// SPDX-License-Identifier: Apache-2.0
/**
 * What the readers of all formats give: records in the words of a zone file, and notes on those that are
 * not served as the export has them.
 *
 * Invariant
 *   text-stays-text   Whatever a name or value contains, a record becomes one line with one record.
 */
import * as z from "zod";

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
}

export interface PlainRecords {
  readonly records: readonly PlainRecord[];
  readonly notes: readonly RecordNote[];
}

/** The export cannot be used. The message is one line, and continues "The file …". */
export class Unreadable extends Error {}

export const UNKNOWN =
  "is neither a zone file nor an export of Route 53, Google, PowerDNS, octoDNS or tinydns";

/** YAML has numbers as text. */
export const number = z.union([z.number(), z.string().regex(/^-?\d+(\.\d+)?$/)]).transform(Number);

/** Throws unless `value` has that shape. `what` names it, such as "a list of Route 53". */
export function shaped<T>(shape: z.ZodType<T>, value: unknown, what: string): T {
  const { data, error } = shape.safeParse(value);
  if (error === undefined) return data;
  const { path, message } = error.issues[0]!;
  const where = path.length > 0 ? ` at ${path.join(".")}` : "";
  throw new Unreadable(`is ${what} that is truncated or damaged${where}: ${message}`);
}

export function parseJson(text: string): unknown {
  try {
    return JSON.parse(text.replace(/^\ufeff/, ""));
  } catch {
    throw new Unreadable("is JSON that is truncated or damaged");
  }
}

export const escapeOf = (octet: number): string => `\\${String(octet).padStart(3, "0")}`;

const escaped = (char: string): string => escapeOf(char.charCodeAt(0));

export const absolute = (name: string): string => (name.endsWith(".") ? name : `${name}.`);

const ENDS_IN_NAME = new Set(["ALIAS", "CNAME", "DNAME", "MX", "NS", "PTR", "SRV"]);

export const endsInName = (type: string): boolean => ENDS_IN_NAME.has(type);

/** For providers whose names are absolute with or without the final dot. */
export function withAbsoluteNames(type: string, data: string): string {
  if (type === "SOA")
    return data.replace(/^(\S+)\s+(\S+)/, (_, a, b) => `${absolute(a)} ${absolute(b)}`);
  return endsInName(type) ? absolute(data.trim()) : data;
}

export const recordText = ({ name, type, data }: Omit<PlainRecord, "ttl">): string =>
  `${name} ${type} ${data.replaceAll("\t", " ")}`;

/** Without a line end. */
export function lineOf({ name, type, ttl, data }: PlainRecord): string {
  const word = (text: string) => text.replace(/\\[^\r\n]|[ \t\r\n;()"\\]|^\$/g, keepingEscapes);
  const rest = data
    .replace(/\\\\|\\?[\r\n]|\\$/g, (one) => (one === "\\\\" ? one : escaped(one.at(-1)!)))
    .replace(/\\.|"(?:\\.|[^"\\])*"?|[;()]/gs, (one) => (one === '"' ? one : keepingEscapes(one)));
  return `${word(name)} ${ttl} IN ${word(type)} ${rest}`;
}

const keepingEscapes = (found: string): string => (found.length > 1 ? found : escaped(found));

/** Octets as quoted strings of at most `size` octets each. */
export function quoted(octets: Uint8Array, size = 255): string {
  const strings: string[] = [];
  for (let at = 0; at < Math.max(1, octets.length); at += size) {
    const text = String.fromCharCode(...octets.subarray(at, at + size));
    strings.push(`"${text.replace(/[^ -~]|["\\]/g, escaped)}"`);
  }
  return strings.join(" ");
}

/** The reasons of notes on a name whose answer depended on the client or on health. */
export const ROUTED =
  "Routing policies are not imported, so all clients get these records, whatever their health";
export const UNCHOSEN =
  "Left out, because a routing policy gave them only to some clients, or as a standby";
