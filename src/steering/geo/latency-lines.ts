// SPDX-License-Identifier: Apache-2.0
/**
 * Parses the lines of a file of measured latencies. Each line has a client address, a POP and a
 * round trip time. A header line decides which column is which. Without one, the fields may be in
 * any order and are recognized by their form. A line with two numbers is then refused, because a
 * count of samples looks the same as milliseconds.
 */
import { shorten } from "./columns.ts";
import { parseLoggedAddress, parsePrefix } from "./prefix.ts";

/** A longer round trip is not a plausible network latency. */
const MS_MAX = 10_000;
/** Larger numbers are dates or UNIX times, and cannot be mistaken for a latency. */
const DATE_MIN = 19_700_101;

/** Why a line cannot be used. */
export interface LineError {
  readonly error: string;
  /** The line has no address, so it may be a heading. */
  readonly lacksAddress?: true;
}

export interface Header {
  /** "," or ";" or a tab; " " stands for any white space. */
  readonly separator: string;
  /** The number of columns. */
  readonly width: number;
  /** Indices of columns; -1 unless exactly one has such a title. */
  readonly client: number;
  readonly pop: number;
  readonly time: number;
  /** The unit of the time column: 1000 for seconds, 0.001 for microseconds. */
  readonly msPerUnit: number;
}

interface Measurement {
  readonly address: Uint8Array;
  readonly pop: string;
  readonly ms: number;
}

/** Patterns for the title of each column, the most specific first. */
const CLIENT_TITLES = [
  /^(client|user|remote)( ip| addr| address| subnet| network)?$/,
  /^(ip|addr|address|subnet|network|prefix)$/,
];
const POP_TITLES = [/^pop( id)?$/];
const TIME_TITLES = [
  /^ms$/,
  /^(rtt|latency)( ms)?$/,
  /\b(rtt|latency|ping|round ?trip)\b/,
  /\b(ms|msec|millis|milliseconds)\b/,
];
/** Titles of columns that are not the latency, such as `rtt_count` or `jitter_ms`. */
const OTHER_FIGURE = /\b(count|samples|jitter|stddev|mdev|var|loss|timestamp)\b/;

/** Null if the line is no header. */
export function parseLatencyHeader(line: string): Header | null {
  const separator = findSeparator(line);
  const fields = splitFields(line.replace(/^\s*#\s*/, ""), separator);
  // A header has at least three titles, and no field that is a number or an address.
  if (fields.filter(Boolean).length < 3) return null;
  if (fields.some((field) => /^[\d.,]+$/.test(field) || parseClientAddress(field) !== null))
    return null;

  const titles = fields.map(normalizeTitle).map((title) => (OTHER_FIGURE.test(title) ? "" : title));
  const client = findColumn(titles, CLIENT_TITLES);
  const pop = findColumn(titles, POP_TITLES);
  const time = findColumn(titles, TIME_TITLES);
  // With spaces as the separator, a single known title may just be a word in a sentence.
  const knownCount = [client, pop, time].filter((column) => column >= 0).length;
  if (knownCount < (separator === " " ? 2 : 1)) return null;

  return {
    separator,
    width: fields.length,
    client,
    pop,
    time,
    msPerUnit: readMsPerUnit(titles[time] ?? ""),
  };
}

/** Turns `rttMs` and `RTT (ms)` into `rtt ms`. */
function normalizeTitle(title: string): string {
  // The micro sign and the Greek mu are escaped: one such character in the source doubles the
  // memory that a thread needs for the program text.
  const spaced = title.replace(/([a-z])([A-Z])/g, "$1 $2").replace(/[\u00b5\u03bc]/, "u");
  return spaced
    .toLowerCase()
    .replace(/[^a-z\d]+/g, " ")
    .trim();
}

/** Returns the column that matches the first pattern with any match. -1 if none or several do. */
function findColumn(titles: readonly string[], patterns: readonly RegExp[]): number {
  for (const pattern of patterns) {
    const matches = titles.filter((title) => pattern.test(title));
    if (matches.length > 0) return matches.length === 1 ? titles.indexOf(matches[0]!) : -1;
  }
  return -1;
}

function readMsPerUnit(title: string): number {
  // `tcpinfo_rtt` is a variable of nginx, in microseconds.
  if (/ (us|usec|micros|microseconds)\b|^tcpinfo rtt$/.test(title)) return 0.001;
  return / (s|secs?|seconds)\b/.test(title) ? 1000 : 1;
}

function findSeparator(line: string): string {
  const bare = line.replace(/"[^"]*"/g, "");
  return [";", "\t", ","].find((separator) => bare.includes(separator)) ?? " ";
}

/**
 * Splits at the separator, except inside double quotes, which are removed. Empty fields keep their
 * place.
 */
function splitFields(line: string, separator: string): string[] {
  const fields = [""];
  for (const [i, part] of (separator === " " ? line.trim() : line).split('"').entries()) {
    const isQuoted = i % 2 === 1;
    const pieces = isQuoted ? [part] : part.split(separator === " " ? /\s+/ : separator);
    // The first piece continues the current field; each further piece starts a new one.
    fields[fields.length - 1] += pieces.shift()!;
    for (const piece of pieces) fields.push(piece);
  }
  return fields.map((field) => field.trim());
}

/**
 * Reads the line by the header's columns, or else by the form of its fields. `pops` has the known
 * ids.
 */
export function parseLatencyLine(
  line: string,
  pops: ReadonlySet<string>,
  header: Header | null,
): Measurement | LineError {
  const fields = (header && readByHeader(line, pops, header)) ?? readByForm(line, pops);
  if (typeof fields === "string") return { error: fields };

  const { address } = fields;
  if (address === null) return { error: "it has no client address or network", lacksAddress: true };
  const ms = readLatency(line, fields, pops, header);
  return typeof ms === "string" ? { error: ms } : { address, pop: fields.pop, ms };
}

/** Returns milliseconds, or an error message. */
function readLatency(
  line: string,
  { pop, times }: Fields,
  pops: ReadonlySet<string>,
  header: Header | null,
): number | string {
  if (!pops.has(pop)) return "it names no known POP";
  if (times.length > 1)
    return `it has several numbers (${shorten(times.join(", "))}): add a header line, and name the latency column "ms"`;

  const [time = ""] = times;
  if (UNCLEAR_COMMA.test(time) && findSeparator(line) !== ";")
    return "its comma may mark thousands or decimals: write milliseconds as 1250 or 1.25";

  const ms = parseNumber(time) * (header?.msPerUnit ?? 1);
  if (!(ms > 0 && ms <= MS_MAX)) return `it has no latency above 0 and at most ${MS_MAX} ms`;
  return ms;
}

interface Fields {
  readonly address: Uint8Array | null;
  readonly pop: string;
  /** All fields that could be the latency. */
  readonly times: readonly string[];
}

/** Returns null if the line's columns do not fit the header, and a string for an error. */
function readByHeader(
  line: string,
  pops: ReadonlySet<string>,
  header: Header,
): Fields | string | null {
  const fields = splitFields(line, header.separator);
  // The line has too few fields, or values beyond the header's last column.
  if (fields.length < 3 || fields.slice(header.width).some(Boolean)) return null;
  // Blanks and tabs may only align columns, so a shorter line does not show which one is missing.
  if (fields.length < header.width && header.separator.trim() === "") return null;

  if (header.client < 0 && fields.filter((field) => parseClientAddress(field) !== null).length > 1)
    return 'it has several addresses: name the client column "client" in the header line';

  const titledColumns = [header.client, header.pop, header.time];
  // What the header does not name is sought by form among the other fields.
  const others = classifyWords(
    fields.filter((_, i) => !titledColumns.includes(i)),
    header.pop < 0 ? pops : NO_POPS,
  );
  const result = {
    address: header.client < 0 ? others.address : parseClientAddress(fields[header.client] ?? ""),
    pop: header.pop < 0 ? others.pop : (fields[header.pop] ?? ""),
    times: header.time < 0 ? others.times : [(fields[header.time] ?? "").replace(/ ?ms$/, "")],
  };
  // A line without an address has another layout, unless its client column is just empty.
  return result.address === null && fields[header.client] !== "" ? null : result;
}

const NO_POPS: ReadonlySet<string> = new Set();

/**
 * A word ends at a blank, a comma or a quote. But a number such as `12,5` keeps its comma in quotes
 * or after a tab, as spreadsheets write it.
 */
const WORD = /(?<=["\t])\d+,\d+(?:\.\d+)?(?=["\t]|\s*$)|[^\s,"]+/g;
/** A number such as `1,250`, which may mean 1250 or 1.25. */
const UNCLEAR_COMMA = /^[1-9]\d{0,2},\d{3}$/;

/** Recognizes the fields by their form. A line with semicolons may have decimal commas. */
function readByForm(line: string, pops: ReadonlySet<string>): Fields {
  const words = line.includes(";") ? line.split(/[;\t"]+/) : (line.match(WORD) ?? []);
  return classifyWords(
    words.map((word) => word.trim()),
    pops,
  );
}

/** Picks the first known POP, the first address, and all numbers below DATE_MIN. */
function classifyWords(words: readonly string[], pops: ReadonlySet<string>): Fields {
  let address: Uint8Array | null = null;
  let pop = "";
  const times: string[] = [];
  for (const word of words) {
    if (word === "") continue;
    if (pop === "" && pops.has(word)) pop = word;
    else if (parseNumber(word) < DATE_MIN) times.push(word);
    else address ??= parseClientAddress(word);
  }
  return { address, pop, times };
}

/** Also accepts `1,250.5` and `12,5`. */
function parseNumber(word: string): number {
  return Number(word.replace(",", /,\d{3}\./.test(word) ? "" : "."));
}

/** Returns the octets of an address, or of the start of a network. Null for any other word. */
function parseClientAddress(word: string): Uint8Array | null {
  const address = parseLoggedAddress(word);
  if (address !== null) return address.octets;
  // `parsePrefix` refuses with a string, so "" here also means that it is no network.
  const prefix = word.includes("/") ? parsePrefix(word) : "";
  return typeof prefix === "string" ? null : prefix.octets;
}
