// SPDX-License-Identifier: Apache-2.0
/**
 * Recognises the format of a zone that another DNS provider exported, and converts it to a zone
 * file. Record data is parsed later, by the zone file scanner, so all formats get the same checks.
 *
 * The functions are generators that yield between their steps, so that the thread can do other work.
 * They throw `Unreadable`.
 *
 * Invariant
 *   plain-stays-plain   A valid zone file that no known provider has written keeps its records.
 */

import { ENCODING_HELP } from "../../base/common/text.ts";
import { readYamlStrings } from "../../base/common/yaml.ts";
import { ROOT_NAME } from "../protocol/names.ts";
import { escapeHighOctets } from "../zone/encoding.ts";
import { scanZone } from "../zone/scan.ts";
import { findZoneNameInLines } from "./entries.ts";
import { isGoogleSet, readGoogleRecords } from "./google.ts";
import { isOctodnsZone, readOctodnsRecords } from "./octodns.ts";
import { isPowerDnsZone, readPowerDnsRecords } from "./powerdns.ts";
import {
  formatPlainRecord,
  type PlainRecords,
  parseJson,
  type RecordNote,
  UNKNOWN,
  Unreadable,
} from "./records.ts";
import { repairZoneFile } from "./repair.ts";
import { readRoute53Sets } from "./route53.ts";
import { flattenRoute53Sets } from "./route53-plain.ts";
import { readTinydnsRecords } from "./tinydns.ts";

export interface Export {
  readonly text: string;
  /** Set if the file was not Unicode. Each character of `text` is then one octet of the file. */
  readonly encoding?: "latin1" | undefined;
}

export interface Converted {
  /** The name of the format for the user, such as "Route 53 (JSON)". */
  readonly format: string;
  readonly text: string;
  /** The number of leading lines of `text` that have the same line number as in the export. */
  readonly ownLines: number;
  /** The remarks for the user, mostly on records that were left out or changed. */
  readonly notes: readonly RecordNote[];
}

/** Matches a non-ASCII octet that comes before any comment on its line, or after a quote. */
const NON_ASCII_IN_DATA = /^[^;"\n]*(?:"[^\n]*)?[\x80-\xff]/m;
const NOT_UTF8 = "The file is not valid UTF-8, and its bytes are served as they are";

/** Converts an export to a zone file. `apex` is absolute and in lower case. */
export function* convertZoneExport(exported: Export, apex: string): Generator<void, Converted> {
  const text = normalizeNewlines(exported.text);
  const foreign = yield* readForeignFormat({ ...exported, text }, apex);
  // The export is already a zone file. Its repaired `lines` stay in place, and the `records` that
  // the repair adds follow them.
  if (foreign === null) {
    const { lines, records, ...rest } = yield* repairZoneFile(
      exported.encoding === undefined ? text : escapeHighOctets(text),
      apex,
    );
    // The scanner takes escaped octets as intended, and would not warn of them.
    const isLatin = exported.encoding !== undefined && NON_ASCII_IN_DATA.test(text);
    const notes = isLatin ? [...rest.notes, { reason: NOT_UTF8, isHarmless: true }] : rest.notes;
    return {
      ...rest,
      notes,
      text: [...lines, ...records.map(formatPlainRecord)].join("\n"),
      ownLines: lines.length,
    };
  }

  const { format, records, notes } = foreign;
  if (records.length === 0)
    throw new Unreadable(`is an export of ${format} without records of ${apex}`);

  const lines = new Set<string>();
  for (const record of records) {
    lines.add(formatPlainRecord(record));
    yield;
  }
  return { format, text: `${[...lines].join("\n")}\n`, ownLines: 0, notes };
}

/** The name that an export gives its zone; null if it gives none, or several. */
export function* findExportedZoneName(exported: Export): Generator<void, string | null> {
  const text = normalizeNewlines(exported.text);
  const foreign = yield* readForeignFormat({ ...exported, text }, null);
  if (foreign === null) return yield* findZoneNameInLines(text.split("\n"));

  const soaRecords = foreign.records.filter(
    ({ type, name }) => type === "SOA" && name.endsWith("."),
  );
  return soaRecords.length === 1 ? soaRecords[0]!.name : null;
}

/**
 * Removes a byte order mark and converts line ends to LF. A lone CR ends a line only in a text
 * without LF.
 */
const normalizeNewlines = (text: string): string =>
  text.replace(/^\ufeff/, "").replace(text.includes("\n") ? /\r\n/g : /\r/g, "\n");

/** The records of an export that is not a zone file. */
type ForeignExport = PlainRecords & { readonly format: string };

/** A data line of tinydns, such as `+www.example.org:192.0.2.1`, or a location such as `%in`. */
const TINYDNS = /^[.&=+@'^CSZ:%36-][^\s:]*:\S|^%\w\w?$/;
/** The start of a YAML list item, explicit key or `key:`. */
const YAML = /^([?-] |[^\s:]+:(\s|$))/;
/** The title above a zone file may look like YAML. */
const ZONE_FILE_MARKER = /^\$(ORIGIN|TTL)\s|[ \t]IN[ \t]{1,20}SOA[ \t]/im;

/**
 * Recognises the format by the first significant line, and reads the records. Returns null for a
 * zone file.
 */
function* readForeignFormat(
  { text, encoding }: Export,
  apex: string | null,
): Generator<void, ForeignExport | null> {
  // The first line that is not blank, a `#` comment or a YAML preamble. An empty text counts as a
  // zone file comment.
  const firstLine = /^(?!#|---|%YAML)[ \t]*[^\s#].*/m.exec(text)?.[0].trim() ?? ";";
  const trialZone = new TextEncoder().encode(`$TTL 1\n${firstLine}`);
  // It is a zone file if that line is a comment or a directive, or if the scanner reads a record
  // from it.
  if (
    /^[;$]/.test(firstLine) ||
    scanZone(trialZone, { apex: ROOT_NAME, file: "" }).value.recordCount > 0
  )
    return null;

  const isJson = /^[{[]/.test(firstLine);
  if (!isJson && TINYDNS.test(firstLine))
    return { format: "tinydns", ...(yield* readTinydnsRecords(text, encoding ?? "utf8", apex)) };
  if (!isJson && (!YAML.test(firstLine) || ZONE_FILE_MARKER.test(text))) return null;

  // JSON and YAML hold characters, and octets do not show which ones are meant.
  if (encoding !== undefined && /[\x80-\xff]/.test(text))
    throw new Unreadable(`cannot be decoded: ${ENCODING_HELP}`);
  if (isJson) return readDocuments([parseJson(text)], "JSON");

  const documents = readYamlStrings(text);
  if (!Array.isArray(documents))
    throw new Unreadable(
      `is YAML that is truncated or damaged: line ${documents.line}: ${documents.reason}`,
    );
  yield;
  return readDocuments(
    documents.filter((value) => value !== ""),
    "YAML",
  );
}

/** Recognises the provider by the keys of the parsed JSON or YAML, and reads the records. */
function readDocuments(documents: readonly unknown[], syntax: "JSON" | "YAML"): ForeignExport {
  const [first] = documents;
  const has = (value: unknown, key: string): boolean => Object.hasOwn(Object(value), key);
  const { rrsets } = Object(first) as { rrsets?: unknown };
  // The record sets are under `rrsets`, or in one list, or each in a YAML document of its own.
  const items = Array.isArray(rrsets) ? rrsets : documents.flat();

  if (has(first, "ResourceRecordSets") || (has(items[0], "Name") && has(items[0], "Type"))) {
    const sets = readRoute53Sets(documents.length === 1 ? first : documents);
    return { format: `Route 53 (${syntax})`, ...flattenRoute53Sets(sets) };
  }

  if (isGoogleSet(items[0])) {
    if (has(first, "nextPageToken"))
      throw new Unreadable("is only one page of a Google Cloud DNS record list");
    return { format: `Google Cloud DNS (${syntax})`, ...readGoogleRecords(items) };
  }

  if (isPowerDnsZone(first))
    return { format: `PowerDNS (${syntax})`, ...readPowerDnsRecords(first) };
  if (syntax === "YAML" && documents.length === 1 && isOctodnsZone(first))
    return { format: "octoDNS", ...readOctodnsRecords(first) };
  throw new Unreadable(UNKNOWN);
}
