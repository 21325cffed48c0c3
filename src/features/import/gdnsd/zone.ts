// SPDX-License-Identifier: Apache-2.0
/**
 * Reads a zone file of gdnsd (gdnsd.zonefile(5)). It returns the DYNA and DYNC records, which
 * plugins answer, and the text of the zone without them.
 *
 * Our own tokeniser splits the text into entries (records and directives), and unchanged parts stay
 * as they were written, including comments. Besides DYNA and DYNC, gdnsd has syntax that other
 * servers read differently or not at all: the names @Z (the zone) and @F (the origin at the start
 * of the file), a serial beyond 32 bits, a default TTL for records before any $TTL, and a $TTL that
 * ends with the included file. A zone with any of these also gets a new text. All other files are
 * used unchanged.
 *
 * The new text is a single file: included files are inserted.
 */
import { resolve } from "node:path";
import { tokenText, tokenTtl } from "../../../dns/protocol/fields.ts";
import { lowerName, nameFromText, nameToText } from "../../../dns/protocol/names.ts";
import {
  createTokeniser,
  Entry,
  nextEntry,
  startNextEntry,
  TOKEN_QUOTED,
  type Tokeniser,
} from "../../../dns/protocol/tokens.ts";
import { ImportError, type Place, type ReadText } from "../draft.ts";
import { folderOf, readIncluded } from "../includes.ts";

/** A record that a plugin answers. */
export interface DynamicRecord {
  readonly at: Place;
  /** Absolute, lower case. */
  readonly owner: string;
  readonly type: "DYNA" | "DYNC";
  /** `plugin!resource`, or a plugin alone. */
  readonly source: string;
  /** Seconds. */
  readonly ttlMax: number;
  readonly ttlMin: number;
}

export interface GdnsdZone {
  readonly records: readonly DynamicRecord[];
  /** Null if the file can be served as it is. */
  readonly text: string | null;
  /** The TTL of negative answers, from the SOA. */
  readonly negativeTtlSecs: number;
  readonly notes: readonly { readonly at: Place; readonly text: string }[];
}

export interface ZoneOptions {
  /** With its final dot. */
  readonly apex: string;
  /** TTL of records without one, seconds. */
  readonly ttlDefault: number;
  readonly read: ReadText;
}

interface State {
  readonly options: ZoneOptions;
  readonly records: DynamicRecord[];
  readonly notes: { readonly at: Place; readonly text: string }[];
  /** The pieces of the new text. */
  readonly out: string[];
  /** Azimuth would read the old text differently. */
  changed: boolean;
  /** Whether some record has no TTL, neither its own nor from a $TTL. */
  usesDefault: boolean;
  /** Seconds, or null before the first $TTL. */
  ttl: number | null;
  negativeTtlSecs: number;
  /** Owner of the last record; "" before the first. */
  owner: string;
  /**
   * Whether the last record of the new text has that owner. If not, a record with a blank owner
   * needs it written out.
   */
  isOwnerWritten: boolean;
}

/** A file while it is read. */
interface Source {
  readonly file: string;
  /** The number of includes that led to this file. */
  readonly depth: number;
  /** The origin at the start of the file, which @F means. */
  readonly first: string;
  /** Absolute. */
  origin: string;
}

/** Throws an ImportError if a file cannot be read. */
export function readGdnsdZone(file: string, options: ZoneOptions): GdnsdZone {
  const { apex, ttlDefault } = options;
  const state: State = {
    options,
    records: [],
    notes: [],
    out: [],
    changed: false,
    usesDefault: false,
    ttl: null,
    negativeTtlSecs: 0,
    owner: "",
    isOwnerWritten: true,
  };
  scanFile(state, { file, depth: 0, first: apex, origin: apex }, { file, line: 0 });

  const { records, notes, out, usesDefault, negativeTtlSecs } = state;
  const isUnchanged = !state.changed && !usesDefault;
  const head = usesDefault ? `$TTL ${ttlDefault}\n` : "";
  return { records, notes, negativeTtlSecs, text: isUnchanged ? null : `${head}${out.join("")}` };
}

/** Reads all entries of a file into `state`. `from` is the place that includes it. */
function scanFile(state: State, source: Source, from: Place): void {
  const text = readIncluded(source.file, state.options.read, source.depth, from);
  const octets = new TextEncoder().encode(text.endsWith("\n") ? text : `${text}\n`);
  const tokeniser = createTokeniser();
  for (;;) {
    // `true`: no more input follows. The entry's tokens are then in `tokeniser.list`.
    const status = nextEntry(tokeniser, octets, octets.length, true);
    if (status === Entry.END) return;

    const raw = sliceText(tokeniser, tokeniser.start, tokeniser.at);
    // Broken entries stay, so that `azimuth check` reports their place.
    if (status !== Entry.READY || tokeniser.list.count === 0) state.out.push(raw);
    else if (isDirective(tokeniser)) handleDirective(state, source, tokeniser, raw);
    else handleRecord(state, source, tokeniser, raw);
    startNextEntry(tokeniser);
  }
}

const sliceText = ({ list }: Tokeniser, start: number, end: number): string =>
  new TextDecoder("utf-8", { ignoreBOM: true }).decode(list.octets.subarray(start, end));

const DOLLAR_SIGN = 0x24;

/** Whether the entry begins with an unquoted `$`. `blank` means that it begins with white space. */
const isDirective = ({ list, blank }: Tokeniser): boolean =>
  !blank && list.octets[list.start[0]!] === DOLLAR_SIGN && (list.flags[0]! & TOKEN_QUOTED) === 0;

function handleDirective(state: State, source: Source, tokeniser: Tokeniser, raw: string): void {
  const at = { file: source.file, line: tokeniser.startLine };
  const word = tokenText(tokeniser.list, 0).toUpperCase();
  const value = tokeniser.list.count > 1 ? tokenText(tokeniser.list, 1) : "";

  if (word === "$TTL") {
    state.ttl = tokeniser.list.count > 1 ? Math.max(0, tokenTtl(tokeniser.list, 1)) : state.ttl;
    // In gdnsd an included $TTL ends with its file, but in Azimuth it would apply to the including
    // file too.
    if (source.depth > 0) state.changed = true;
    state.out.push(raw);
  } else if (word === "$ORIGIN") {
    source.origin = makeAbsolute(state, source, value);
    if (endsInZoneOrFile(value)) state.changed = true;
    state.out.push(`$ORIGIN ${source.origin}\n`);
  } else if (word === "$INCLUDE") {
    handleInclude(state, source, tokeniser, at);
  } else if (word.startsWith("$ADDR_LIMIT_")) {
    state.changed = true;
    const text = `${word} ${value} is not mapped: limit the number of addresses with \`answers\` in the policy`;
    state.notes.push({ at, text });
  } else state.out.push(raw);
}

/**
 * Inserts the text of an included file, and then restores the origin, TTL and owner of the
 * including file.
 */
function handleInclude(state: State, source: Source, tokeniser: Tokeniser, at: Place): void {
  const { list } = tokeniser;
  if (list.count < 2) throw new ImportError(at, "$INCLUDE needs a file");

  const file = resolve(folderOf(source.file), tokenText(list, 1).replace(/\\(.)/g, "$1"));
  const writtenOrigin = list.count > 2 ? tokenText(list, 2) : "@";
  if (endsInZoneOrFile(writtenOrigin)) state.changed = true;
  const origin = makeAbsolute(state, source, writtenOrigin);

  const { ttl, owner } = state;
  state.out.push(`$ORIGIN ${origin}\n`);
  scanFile(state, { file, depth: source.depth + 1, first: origin, origin }, at);

  state.out.push(`$ORIGIN ${source.origin}\n$TTL ${ttl ?? state.options.ttlDefault}\n`);
  state.ttl = ttl;
  state.owner = owner;
  state.isOwnerWritten = false;
}

/** Whether a name ends in @Z, the zone, or @F, the origin that the file began with. */
const endsInZoneOrFile = (name: string): boolean => /(?:^|\.)@[ZF]$/i.test(name);

/** Makes a name absolute, and expands @, @Z and @F. */
function makeAbsolute({ options }: State, { first, origin }: Source, name: string): string {
  if (name === "@") return origin;
  const special = /^(?:(.*)\.)?@([ZF])$/i.exec(name);
  const suffix = special?.[2]?.toUpperCase() === "Z" ? options.apex : first;
  if (special !== null) return special[1] === undefined ? suffix : appendOrigin(special[1], suffix);
  // A name that ends in an unescaped dot is absolute already.
  return /(?:^|[^\\])\.$/.test(name) ? name : appendOrigin(name, origin);
}

const appendOrigin = (name: string, origin: string): string =>
  origin === "." ? `${name}.` : `${name}.${origin}`;

interface Head {
  /** Index of the type among the tokens. */
  readonly typeAt: number;
  /** The TTL as it is written; null if the record has none. */
  readonly ttl: string | null;
}

/** Finds the type and the TTL of a record. TTL and class may come in either order. */
function readRecordHead({ list, blank }: Tokeniser): Head {
  let ttl: string | null = null;
  // Token 0 is the owner, unless the owner is blank.
  for (let i = blank ? 0 : 1; i < list.count; i += 1) {
    const word = tokenText(list, i);
    if (/^\d/.test(word) && ttl === null) ttl = word;
    else if (!/^IN$/i.test(word)) return { typeAt: i, ttl };
  }
  return { typeAt: list.count, ttl };
}

/** The defaults of `min_ttl`, `max_ttl` and `max_ncache_ttl`, in seconds. */
const TTL_MIN = 5;
const TTL_MAX = 3_600_000;
const NEGATIVE_TTL_MAX = 10_800;

/** Moves a DYNA or DYNC record to `state.records`, and copies any other record to the new text. */
function handleRecord(state: State, source: Source, tokeniser: Tokeniser, raw: string): void {
  const { list, blank } = tokeniser;
  const { typeAt, ttl } = readRecordHead(tokeniser);
  if (!blank) {
    state.owner = makeAbsolute(state, source, tokenText(list, 0));
    state.isOwnerWritten = false;
  }

  const type = typeAt < list.count ? tokenText(list, typeAt).toUpperCase() : "";
  if (type === "DYNA" || type === "DYNC") {
    state.changed = true;
    const at = { file: source.file, line: tokeniser.startLine };
    const plugin = typeAt + 1 < list.count ? tokenText(list, typeAt + 1) : "";
    const ttls = parseTtlRange(ttl, state.ttl ?? state.options.ttlDefault, at);
    const name = nameFromText(state.owner);
    if (name === null) throw new ImportError(at, `${state.owner} is not a domain name`);
    const owner = nameToText(lowerName(name));
    state.records.push({ at, owner, type, source: plugin, ...ttls });
    return;
  }

  const ownSecs = ttl === null ? (state.ttl ?? state.options.ttlDefault) : parseSeconds(ttl);
  if (type === "SOA") {
    // The lower of the SOA's own TTL and its last field (RFC 2308 §3).
    state.negativeTtlSecs = Math.min(ownSecs, tokenTtl(list, list.count - 1));
  }

  const [secs, secsMax] =
    type === "SOA" ? [state.negativeTtlSecs, NEGATIVE_TTL_MAX] : [ownSecs, TTL_MAX];
  if (secs < TTL_MIN || secs > secsMax) {
    const text = `by default gdnsd keeps this TTL of ${secs} between ${TTL_MIN} and ${secsMax} seconds, but Azimuth serves it as written`;
    state.notes.push({ at: { file: source.file, line: tokeniser.startLine }, text });
  }

  if (ttl === null && state.ttl === null) state.usesDefault = true;
  // The serial is the third field of an SOA's data; -1 means no serial.
  const text = rewriteRecord(
    state,
    source,
    tokeniser,
    raw,
    typeAt,
    type === "SOA" ? typeAt + 3 : -1,
  );
  // A blank owner repeats the previous one. If that record was removed, the owner must be written
  // out.
  state.out.push(blank && !state.isOwnerWritten ? `${state.owner}${text}` : text);
  state.isOwnerWritten = true;
}

/**
 * Parses the TTL of a dynamic record: `max` or `max/min`. The default minimum is half of the
 * maximum.
 */
function parseTtlRange(written: string | null, defaultSecs: number, at: Place) {
  const [most, least] = (written ?? `${defaultSecs}`).split("/").map(parseSeconds);
  if (most === undefined || Number.isNaN(most) || Number.isNaN(least ?? 0)) {
    throw new ImportError(at, `${written} is not a TTL`);
  }
  return { ttlMax: most, ttlMin: Math.min(least ?? Math.floor(most / 2), most) };
}

const UNITS: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3600, d: 86_400, w: 604_800 };

function parseSeconds(text: string): number {
  const [, number, unit = "s"] = /^(\d{1,10})([smhdw])?$/i.exec(text) ?? [];
  return number === undefined ? Number.NaN : Number(number) * UNITS[unit.toLowerCase()]!;
}

/**
 * gdnsd keeps the low 32 bits of a serial such as 20260101000001. Returns null if the serial
 * already fits.
 */
function cutSerial(word: string): string | null {
  return /^\d+$/.test(word) && Number(word) >= 2 ** 32 ? `${BigInt(word) % 2n ** 32n}` : null;
}

/**
 * Rewrites a record with its serial cut to 32 bits, and with @Z and @F expanded. In the data of
 * text records, @Z and @F are ordinary text. `serialAt` is the index of the serial's token, or -1.
 */
function rewriteRecord(
  state: State,
  source: Source,
  tokeniser: Tokeniser,
  raw: string,
  typeAt: number,
  serialAt: number,
): string {
  const { list, start } = tokeniser;
  if (serialAt < 0 && !raw.includes("@")) return raw;

  const isText = typeAt < list.count && /^(?:TXT|SPF|CAA|NAPTR)$/i.test(tokenText(list, typeAt));
  let text = "";
  let copiedUpTo = start;
  // In a text record, look at most at the first token, the owner. Text between replaced tokens is
  // copied as it is.
  for (let i = 0; i < (isText ? Math.min(1, typeAt) : list.count); i += 1) {
    const word = tokenText(list, i);
    const serial = i === serialAt ? cutSerial(word) : null;
    if ((list.flags[i]! & TOKEN_QUOTED) !== 0 || (serial === null && !endsInZoneOrFile(word)))
      continue;

    state.changed = true;
    text +=
      sliceText(tokeniser, copiedUpTo, list.start[i]!) +
      (serial ?? makeAbsolute(state, source, word));
    copiedUpTo = list.end[i]!;
  }
  return text + sliceText(tokeniser, copiedUpTo, tokeniser.at);
}
