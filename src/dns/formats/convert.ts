// SPDX-License-Identifier: Apache-2.0
/**
 * Recognises the format of an export, and converts it to a zone file. Only the scanner of zone files
 * parses record data, so all formats get the same checks.
 *
 * The functions are generators that yield between their steps, so that the thread can do other work.
 * They throw `Unreadable`.
 *
 * Invariant
 *   plain-stays-plain   A valid zone file that no known provider has written keeps its records.
 */

import { ROOT_NAME } from "../protocol/names.ts";
import { scanZone } from "../zone/scan.ts";
import { zoneNameIn } from "./entries.ts";
import { googleRecords, isGoogleSet } from "./google.ts";
import { isOctodnsZone, octodnsRecords } from "./octodns.ts";
import { isPowerDnsZone, powerDnsRecords } from "./powerdns.ts";
import {
  escapeOf,
  lineOf,
  type PlainRecords,
  parseJson,
  type RecordNote,
  UNKNOWN,
  Unreadable,
} from "./records.ts";
import { repairZoneFile } from "./repair.ts";
import { route53Sets } from "./route53.ts";
import { plainRecords } from "./route53-plain.ts";
import { tinydnsRecords } from "./tinydns.ts";
import { yamlDocuments } from "./yaml.ts";

export interface Export {
  readonly text: string;
  /** The file was not Unicode, and each character stands for one of its octets. */
  readonly encoding?: "latin1" | undefined;
}

export interface Converted {
  /** In words, such as "Route 53 (JSON)". */
  readonly format: string;
  readonly text: string;
  /** So many lines at the start of `text` have the number that they have in the export. */
  readonly ownLines: number;
  readonly notes: readonly RecordNote[];
}

/** Before any comment, or after a quote. */
const LETTERS_IN_DATA = /^[^;"\n]*(?:"[^\n]*)?[\x80-\xff]/m;
const NOT_UTF8 = "The file is not valid UTF-8, and its bytes are served as they are";

/** `apex`: absolute, in lower case. */
export function* convert(given: Export, apex: string): Generator<void, Converted> {
  const text = withNewlines(given.text);
  const other = yield* readOther({ ...given, text }, apex);
  if (other === null) {
    const { lines, records, ...rest } = yield* repairZoneFile(withOctets(text, given), apex);
    // The scanner takes escaped octets as intended, and would not warn of them.
    const isLatin = given.encoding !== undefined && LETTERS_IN_DATA.test(text);
    const notes = isLatin ? [...rest.notes, { reason: NOT_UTF8 }] : rest.notes;
    return {
      ...rest,
      notes,
      text: [...lines, ...records.map(lineOf)].join("\n"),
      ownLines: lines.length,
    };
  }
  const { format, records, notes } = other;
  if (records.length === 0)
    throw new Unreadable(`is an export of ${format} without records of ${apex}`);
  const lines = new Set<string>();
  for (const record of records) {
    lines.add(lineOf(record));
    yield;
  }
  return { format, text: `${[...lines].join("\n")}\n`, ownLines: 0, notes };
}

/** The name that an export gives its zone; null if it gives none, or several. */
export function* zoneNameOf(given: Export): Generator<void, string | null> {
  const text = withNewlines(given.text);
  const other = yield* readOther({ ...given, text }, null);
  if (other === null) return yield* zoneNameIn(text.split("\n"));
  const names = other.records.filter(({ type, name }) => type === "SOA" && name.endsWith("."));
  return names.length === 1 ? names[0]!.name : null;
}

/** A carriage return alone ends a line only in a text that has no other line ends. */
const withNewlines = (text: string): string =>
  text.replace(/^\ufeff/, "").replace(text.includes("\n") ? /\r\n/g : /\r/g, "\n");

/** A server would serve the very octets of a zone file. */
function withOctets(text: string, { encoding }: Export): string {
  if (encoding === undefined) return text;
  return text.replace(/\\\\|\\?([\x80-\xff])/g, (all, high?: string) =>
    high === undefined ? all : escapeOf(high.charCodeAt(0)),
  );
}

type Other = PlainRecords & { readonly format: string };

const TINYDNS = /^[.&=+@'^CSZ:%36-][^\s:]*:\S|^%\w\w?$/;
const YAML = /^([?-] |[^\s:]+:(\s|$))/;
/** The title above a zone file may look like YAML. */
const OF_ZONE_FILE = /^\$(ORIGIN|TTL)\s|[ \t]IN[ \t]{1,20}SOA[ \t]/im;

/** Null for what is to be read as a zone file. */
function* readOther(
  { text, encoding }: Export,
  apex: string | null,
): Generator<void, Other | null> {
  const first = /^(?!#|---|%YAML)[ \t]*[^\s#].*/m.exec(text)?.[0].trim() ?? ";";
  const line = new TextEncoder().encode(`$TTL 1\n${first}`);
  if (/^[;$]/.test(first) || scanZone(line, { apex: ROOT_NAME, file: "" }).value.recordCount > 0)
    return null;
  if (/^[{[]/.test(first)) return readDocuments([parseJson(text)], "JSON");
  if (TINYDNS.test(first))
    return { format: "tinydns", ...(yield* tinydnsRecords(text, encoding ?? "utf8", apex)) };
  if (!YAML.test(first) || OF_ZONE_FILE.test(text)) return null;
  return readDocuments(yield* yamlDocuments(text), "YAML");
}

function readDocuments(documents: readonly unknown[], syntax: "JSON" | "YAML"): Other {
  const [first] = documents;
  const has = (value: unknown, key: string): boolean => Object.hasOwn(Object(value), key);
  const { rrsets } = Object(first) as { rrsets?: unknown };
  const items = Array.isArray(rrsets) ? rrsets : documents.flat();
  if (has(first, "ResourceRecordSets") || (has(items[0], "Name") && has(items[0], "Type"))) {
    const sets = route53Sets(documents.length === 1 ? first : documents);
    return { format: `Route 53 (${syntax})`, ...plainRecords(sets) };
  }
  if (isGoogleSet(items[0])) {
    if (has(first, "nextPageToken"))
      throw new Unreadable("is only one page of a Google Cloud DNS record list");
    return { format: `Google Cloud DNS (${syntax})`, ...googleRecords(items) };
  }
  if (isPowerDnsZone(first)) return { format: `PowerDNS (${syntax})`, ...powerDnsRecords(first) };
  if (syntax === "YAML" && documents.length === 1 && isOctodnsZone(first))
    return { format: "octoDNS", ...octodnsRecords(first) };
  throw new Unreadable(UNKNOWN);
}
