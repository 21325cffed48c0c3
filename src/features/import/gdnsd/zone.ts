// SPDX-License-Identifier: Apache-2.0
/**
 * Reads a zone file of gdnsd: its DYNA and DYNC records, and its text without them
 * (gdnsd.zonefile(5)).
 *
 * Our own tokeniser splits the text into entries, and unchanged parts stay as they were written,
 * including comments. Besides these records, gdnsd has syntax that other servers read differently
 * or not at all: the names @Z and @F, a serial beyond 32 bits, a TTL for records before any $TTL, and a $TTL that ends with
 * the file that includes it. A zone with any of these also gets a new text. All other files are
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
import { folderOf, ImportError, type Place, type ReadText, readIncluded } from "../draft.ts";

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
  /** Of denials, by the SOA. */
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
  readonly out: string[];
  /** Azimuth would read the old text differently. */
  changed: boolean;
  /** A record has a TTL neither of its own nor from a $TTL. */
  usesDefault: boolean;
  /** Seconds, or null before the first $TTL. */
  ttl: number | null;
  negativeTtlSecs: number;
  /** Owner of the last record; "" before the first. */
  owner: string;
  /** Whether the new text has that owner in its last record. */
  isOwnerWritten: boolean;
}

/** A file while it is read. */
interface Source {
  readonly file: string;
  readonly depth: number;
  /** What @F stands for. */
  readonly first: string;
  /** Absolute. */
  origin: string;
}

/** Throws an ImportError if a file cannot be read. */
export function gdnsdZone(file: string, options: ZoneOptions): GdnsdZone {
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
  const isSame = !state.changed && !usesDefault;
  const head = usesDefault ? `$TTL ${ttlDefault}\n` : "";
  return { records, notes, negativeTtlSecs, text: isSame ? null : `${head}${out.join("")}` };
}

function scanFile(state: State, source: Source, from: Place): void {
  const text = readIncluded(source.file, state.options.read, source.depth, from);
  const octets = new TextEncoder().encode(text.endsWith("\n") ? text : `${text}\n`);
  const t = createTokeniser();
  for (;;) {
    const got = nextEntry(t, octets, octets.length, true);
    if (got === Entry.END) return;
    const raw = rawOf(t, t.start, t.at);
    // Broken entries stay, so that `azimuth check` reports their place.
    if (got !== Entry.READY || t.list.count === 0) state.out.push(raw);
    else if (isDirective(t)) directive(state, source, t, raw);
    else record(state, source, t, raw);
    startNextEntry(t);
  }
}

const rawOf = ({ list }: Tokeniser, start: number, end: number): string =>
  new TextDecoder("utf-8", { ignoreBOM: true }).decode(list.octets.subarray(start, end));

const isDirective = ({ list, blank }: Tokeniser): boolean =>
  !blank && list.octets[list.start[0]!] === 0x24 && (list.flags[0]! & TOKEN_QUOTED) === 0;

function directive(state: State, source: Source, t: Tokeniser, raw: string): void {
  const at = { file: source.file, line: t.startLine };
  const word = tokenText(t.list, 0).toUpperCase();
  const value = t.list.count > 1 ? tokenText(t.list, 1) : "";
  if (word === "$TTL") {
    state.ttl = t.list.count > 1 ? Math.max(0, tokenTtl(t.list, 1)) : state.ttl;
    // It would go on to hold in the file around this one.
    if (source.depth > 0) state.changed = true;
    state.out.push(raw);
  } else if (word === "$ORIGIN") {
    source.origin = absolute(state, source, value);
    if (isSpecial(value)) state.changed = true;
    state.out.push(`$ORIGIN ${source.origin}\n`);
  } else if (word === "$INCLUDE") {
    include(state, source, t, at);
  } else if (word.startsWith("$ADDR_LIMIT_")) {
    state.changed = true;
    const text = `${word} ${value} is not mapped: limit the number of addresses with \`answers\` in the policy`;
    state.notes.push({ at, text });
  } else state.out.push(raw);
}

function include(state: State, source: Source, t: Tokeniser, at: Place): void {
  const { list } = t;
  if (list.count < 2) throw new ImportError(at, "$INCLUDE needs a file");
  const file = resolve(folderOf(source.file), tokenText(list, 1).replace(/\\(.)/g, "$1"));
  const named = list.count > 2 ? tokenText(list, 2) : "@";
  if (isSpecial(named)) state.changed = true;
  const origin = absolute(state, source, named);
  const { ttl, owner } = state;
  state.out.push(`$ORIGIN ${origin}\n`);
  scanFile(state, { file, depth: source.depth + 1, first: origin, origin }, at);
  state.out.push(`$ORIGIN ${source.origin}\n$TTL ${ttl ?? state.options.ttlDefault}\n`);
  state.ttl = ttl;
  state.owner = owner;
  state.isOwnerWritten = false;
}

/** Whether a name ends in @Z, the zone, or @F, the origin that the file began with. */
const isSpecial = (name: string): boolean => /(?:^|\.)@[ZF]$/i.test(name);

/** A name as it is meant, with its final dot. */
function absolute({ options }: State, { first, origin }: Source, name: string): string {
  if (name === "@") return origin;
  const special = /^(?:(.*)\.)?@([ZF])$/i.exec(name);
  const end = special?.[2]?.toUpperCase() === "Z" ? options.apex : first;
  if (special !== null) return special[1] === undefined ? end : below(special[1], end);
  return /(?:^|[^\\])\.$/.test(name) ? name : below(name, origin);
}

const below = (name: string, origin: string): string =>
  origin === "." ? `${name}.` : `${name}.${origin}`;

interface Head {
  /** Index of the type among the tokens. */
  readonly typeAt: number;
  /** As it is written; null if it is not. */
  readonly ttl: string | null;
}

/** TTL and class may stand in either order. */
function headOf({ list, blank }: Tokeniser): Head {
  let ttl: string | null = null;
  for (let i = blank ? 0 : 1; i < list.count; i += 1) {
    const word = tokenText(list, i);
    if (/^\d/.test(word) && ttl === null) ttl = word;
    else if (!/^IN$/i.test(word)) return { typeAt: i, ttl };
  }
  return { typeAt: list.count, ttl };
}

function record(state: State, source: Source, t: Tokeniser, raw: string): void {
  const { list, blank } = t;
  const { typeAt, ttl } = headOf(t);
  if (!blank) {
    state.owner = absolute(state, source, tokenText(list, 0));
    state.isOwnerWritten = false;
  }
  const type = typeAt < list.count ? tokenText(list, typeAt).toUpperCase() : "";
  if (type === "DYNA" || type === "DYNC") {
    state.changed = true;
    const at = { file: source.file, line: t.startLine };
    const plugin = typeAt + 1 < list.count ? tokenText(list, typeAt + 1) : "";
    const times = ttlsOf(ttl, state.ttl ?? state.options.ttlDefault, at);
    const name = nameFromText(state.owner);
    if (name === null) throw new ImportError(at, `${state.owner} is not a domain name`);
    const owner = nameToText(lowerName(name));
    state.records.push({ at, owner, type, source: plugin, ...times });
    return;
  }
  if (type === "SOA") {
    const ownSecs = ttl === null ? (state.ttl ?? state.options.ttlDefault) : secondsOf(ttl);
    state.negativeTtlSecs = Math.min(ownSecs, tokenTtl(list, list.count - 1));
  }
  if (ttl === null && state.ttl === null) state.usesDefault = true;
  const text = withoutSpecial(state, source, t, raw, typeAt, type === "SOA" ? typeAt + 3 : -1);
  state.out.push(blank && !state.isOwnerWritten ? `${state.owner}${text}` : text);
  state.isOwnerWritten = true;
}

/** `max`, or `max/min`; without a minimum it is half of the maximum. */
function ttlsOf(written: string | null, usual: number, at: Place) {
  const [most, least] = (written ?? `${usual}`).split("/").map(secondsOf);
  if (most === undefined || Number.isNaN(most) || Number.isNaN(least ?? 0)) {
    throw new ImportError(at, `${written} is not a TTL`);
  }
  return { ttlMax: most, ttlMin: Math.min(least ?? Math.floor(most / 2), most) };
}

const UNITS: Readonly<Record<string, number>> = { s: 1, m: 60, h: 3600, d: 86_400, w: 604_800 };

function secondsOf(text: string): number {
  const [, number, unit = "s"] = /^(\d{1,10})([smhdw])?$/i.exec(text) ?? [];
  return number === undefined ? Number.NaN : Number(number) * UNITS[unit.toLowerCase()]!;
}

/** gdnsd keeps the last 32 bits of a serial such as 20260101000001. Null if there are no more. */
function cutSerial(word: string): string | null {
  return /^\d+$/.test(word) && Number(word) >= 2 ** 32 ? `${BigInt(word) % 2n ** 32n}` : null;
}

/** The entry with a serial of 32 bits, and with @Z and @F written out, which mean something in names alone. */
function withoutSpecial(
  state: State,
  source: Source,
  t: Tokeniser,
  raw: string,
  typeAt: number,
  serialAt: number,
): string {
  const { list, start } = t;
  if (serialAt < 0 && !raw.includes("@")) return raw;
  const isText = typeAt < list.count && /^(?:TXT|SPF|CAA|NAPTR)$/i.test(tokenText(list, typeAt));
  let text = "";
  let from = start;
  for (let i = 0; i < (isText ? Math.min(1, typeAt) : list.count); i += 1) {
    const word = tokenText(list, i);
    const serial = i === serialAt ? cutSerial(word) : null;
    if ((list.flags[i]! & TOKEN_QUOTED) !== 0 || (serial === null && !isSpecial(word))) continue;
    state.changed = true;
    text += rawOf(t, from, list.start[i]!) + (serial ?? absolute(state, source, word));
    from = list.end[i]!;
  }
  return text + rawOf(t, from, t.at);
}
