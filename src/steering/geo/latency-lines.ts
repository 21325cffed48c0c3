// SPDX-License-Identifier: Apache-2.0
/**
 * The lines of a file of latencies. A header decides which column is which. Without one, fields may have any order, as each
 * has its own form. A line with two numbers is then refused: a count of samples looks the same as milliseconds.
 */
import { shorten } from "./columns.ts";
import { parseLogged, parsePrefix } from "./prefix.ts";

/** What takes longer was no measurement of a network. */
const MS_MAX = 10_000;
/** Larger numbers are dates or UNIX times, and cannot be mistaken for a latency. */
const DATE_MIN = 19_700_101;

/** Why a line cannot be used. */
export interface LineError {
  readonly error: string;
  /** A title lacks it too. */
  readonly lacksAddress?: true;
}

export interface Header {
  readonly separator: string;
  readonly width: number;
  /** Indices of columns; -1 unless exactly one has such a title. */
  readonly client: number;
  readonly pop: number;
  readonly time: number;
  readonly msPerUnit: number;
}

interface Measurement {
  readonly address: Uint8Array;
  readonly pop: string;
  readonly ms: number;
}

/** Titles of each column, the clearest first. */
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
/** As in `rtt_count` or `jitter_ms`. */
const OTHER_FIGURE = /\b(count|samples|jitter|stddev|mdev|var|loss|timestamp)\b/;

/** Null if the line is no header. */
export function readHeader(line: string): Header | null {
  const separator = findSeparator(line);
  const fields = splitFields(line.replace(/^\s*#\s*/, ""), separator);
  if (fields.filter(Boolean).length < 3) return null;
  if (fields.some((field) => /^[\d.,]+$/.test(field) || octetsOf(field) !== null)) return null;

  const titles = fields.map(normalizeTitle).map((title) => (OTHER_FIGURE.test(title) ? "" : title));
  const client = findColumn(titles, CLIENT_TITLES);
  const pop = findColumn(titles, POP_TITLES);
  const time = findColumn(titles, TIME_TITLES);
  // Between blanks, one such word may be part of a sentence.
  const known = [client, pop, time].filter((column) => column >= 0).length;
  if (known < (separator === " " ? 2 : 1)) return null;

  return {
    separator,
    width: fields.length,
    client,
    pop,
    time,
    msPerUnit: readUnit(titles[time] ?? ""),
  };
}

/** `rttMs` and `RTT (ms)` as `rtt ms`. */
function normalizeTitle(title: string): string {
  // The micro sign and the Greek mu are escaped: one such character doubles the memory of a thread's program.
  const spaced = title.replace(/([a-z])([A-Z])/g, "$1 $2").replace(/[\u00b5\u03bc]/, "u");
  return spaced
    .toLowerCase()
    .replace(/[^a-z\d]+/g, " ")
    .trim();
}

function findColumn(titles: readonly string[], patterns: readonly RegExp[]): number {
  for (const pattern of patterns) {
    const found = titles.filter((title) => pattern.test(title));
    if (found.length > 0) return found.length === 1 ? titles.indexOf(found[0]!) : -1;
  }
  return -1;
}

function readUnit(title: string): number {
  // That is the name of nginx's variable, which is in microseconds.
  if (/ (us|usec|micros|microseconds)\b|^tcpinfo rtt$/.test(title)) return 0.001;
  return / (s|secs?|seconds)\b/.test(title) ? 1000 : 1;
}

function findSeparator(line: string): string {
  const bare = line.replace(/"[^"]*"/g, "");
  return [";", "\t", ","].find((separator) => bare.includes(separator)) ?? " ";
}

/** Empty fields keep their place. */
function splitFields(line: string, separator: string): string[] {
  const fields = [""];
  for (const [i, part] of (separator === " " ? line.trim() : line).split('"').entries()) {
    const isQuoted = i % 2 === 1;
    const pieces = isQuoted ? [part] : part.split(separator === " " ? /\s+/ : separator);
    fields[fields.length - 1] += pieces.shift()!;
    for (const piece of pieces) fields.push(piece);
  }
  return fields.map((field) => field.trim());
}

export function readLine(
  line: string,
  pops: ReadonlySet<string>,
  header: Header | null,
): Measurement | LineError {
  const found = (header && readByHeader(line, pops, header)) ?? readByForm(line, pops);
  if (typeof found === "string") return { error: found };

  const { address } = found;
  if (address === null) return { error: "it has no client address or network", lacksAddress: true };
  const ms = readLatency(line, found, pops, header);
  return typeof ms === "string" ? { error: ms } : { address, pop: found.pop, ms };
}

/** Milliseconds. A string is an error. */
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
  /** All that could be the latency. */
  readonly times: readonly string[];
}

/** Null if the line has other columns than the header. A string is an error. */
function readByHeader(
  line: string,
  pops: ReadonlySet<string>,
  header: Header,
): Fields | string | null {
  const fields = splitFields(line, header.separator);
  if (fields.length < 3 || fields.slice(header.width).some(Boolean)) return null;
  // Blanks and tabs may only align columns, so a shorter line does not show which one is missing.
  if (fields.length < header.width && header.separator.trim() === "") return null;

  if (header.client < 0 && fields.filter((field) => octetsOf(field) !== null).length > 1)
    return 'it has several addresses: name the client column "client" in the header line';

  const named = [header.client, header.pop, header.time];
  const others = classifyWords(
    fields.filter((_, i) => !named.includes(i)),
    header.pop < 0 ? pops : NO_POPS,
  );
  const found = {
    address: header.client < 0 ? others.address : octetsOf(fields[header.client] ?? ""),
    pop: header.pop < 0 ? others.pop : (fields[header.pop] ?? ""),
    times: header.time < 0 ? others.times : [(fields[header.time] ?? "").replace(/ ?ms$/, "")],
  };
  return found.address === null && fields[header.client] !== "" ? null : found;
}

const NO_POPS: ReadonlySet<string> = new Set();

/** A number keeps its comma in quotes or after a tab, as spreadsheets write it. */
const WORD = /(?<=["\t])\d+,\d+(?:\.\d+)?(?=["\t]|\s*$)|[^\s,"]+/g;
const UNCLEAR_COMMA = /^[1-9]\d{0,2},\d{3}$/;

/** A semicolon allows decimal commas. */
function readByForm(line: string, pops: ReadonlySet<string>): Fields {
  const words = line.includes(";") ? line.split(/[;\t"]+/) : (line.match(WORD) ?? []);
  return classifyWords(
    words.map((word) => word.trim()),
    pops,
  );
}

function classifyWords(words: readonly string[], pops: ReadonlySet<string>): Fields {
  let address: Uint8Array | null = null;
  let pop = "";
  const times: string[] = [];
  for (const word of words) {
    if (word === "") continue;
    if (pop === "" && pops.has(word)) pop = word;
    else if (parseNumber(word) < DATE_MIN) times.push(word);
    else address ??= octetsOf(word);
  }
  return { address, pop, times };
}

/** Also `1,250.5` and `12,5`. */
function parseNumber(word: string): number {
  return Number(word.replace(",", /,\d{3}\./.test(word) ? "" : "."));
}

function octetsOf(word: string): Uint8Array | null {
  const address = parseLogged(word);
  if (address !== null) return address.octets;
  const prefix = word.includes("/") ? parsePrefix(word) : "";
  return typeof prefix === "string" ? null : prefix.octets;
}
