// SPDX-License-Identifier: Apache-2.0
/**
 * Reads a zone file as the BIND backend of PowerDNS does, and writes a copy if Azimuth would read
 * the original differently.
 *
 * In PowerDNS, `$ORIGIN` is absolute even without a final dot. `$INCLUDE` only inserts text, and is
 * relative to named.conf's `directory`. The initial TTL is 3600, a TXT without quotes is one
 * string, and there are LUA records. The copy is a single file, and keeps all other text with its
 * comments.
 */
import { join, resolve } from "node:path";
import { tokenText, tokenTtl } from "../../../dns/protocol/fields.ts";
import { lowerName, nameFromText, nameToText } from "../../../dns/protocol/names.ts";
import {
  createTokeniser,
  Entry,
  nextEntry,
  startNextEntry,
  TOKEN_QUOTED,
  type TokenList,
} from "../../../dns/protocol/tokens.ts";
import { nameToPowerDnsId } from "../../../runtime/powerdns/fields.ts";
import { type Draft, ImportError, normalizeImportedName, note, type Place } from "../draft.ts";
import { folderOf, readIncluded } from "../includes.ts";
import { readOctets } from "../read.ts";

export interface WrittenRecord {
  readonly at: Place;
  /** Absolute, lower case, with the final dot. */
  readonly owner: string;
  /** The origin at this record, for the relative names in `content`. */
  readonly origin: string;
  readonly type: string;
  readonly ttl: number;
  readonly content: string;
}

export interface ZoneText {
  readonly records: readonly WrittenRecord[];
  /** Whether Azimuth cannot serve the file as it is. */
  readonly needsCopy: boolean;
  /** Returns the text of the copy, with the matching records turned into comments. */
  textWithout(isLeftOut: (record: WrittenRecord) => boolean): string;
}

/**
 * One entry of the file, as the copy will have it. `record` is absent for directives, comments and
 * broken entries.
 */
interface Piece {
  readonly text: string;
  readonly record?: WrittenRecord;
}

interface State {
  /** Where PowerDNS resolves `$INCLUDE`. */
  readonly directory: string;
  /** The folder of the zone's own file. */
  readonly folder: string;
  readonly pieces: Piece[];
  fileCount: number;
  needsCopy: boolean;
  origin: string;
  /** The owner of the last record, which a blank owner repeats. */
  owner: string;
  /** `ttl` is from `$TTL`. `ttlLast` is that of the last record with an explicit TTL. */
  ttl: number | null;
  ttlLast: number | null;
}

const INITIAL_TTL = 3600;
/**
 * The most included files of one zone. A few files that each include the next twice would take for
 * ever.
 */
const FILES_MAX = 1000;

/** Throws an ImportError if a file cannot be read. */
export function readZoneText(file: string, zone: string, directory: string): ZoneText {
  const origin = toAbsolutePdnsName(zone, ".");
  const state: State = {
    directory,
    folder: folderOf(file),
    pieces: [],
    fileCount: 0,
    needsCopy: false,
    origin,
    owner: origin,
    ttl: null,
    ttlLast: null,
  };

  scanFile(state, file, 0, { file, line: 0 });
  const { pieces, needsCopy } = state;
  const textWithout: ZoneText["textWithout"] = (isLeftOut) => {
    let isAfterGap = false;
    const texts = pieces.map(({ text, record }) => {
      if (record === undefined) return text;
      // After a record that became a comment, a blank owner must be written out.
      const withOwner = isAfterGap && /^\s/.test(text) ? `${record.owner}${text}` : text;
      isAfterGap = isLeftOut(record);
      return isAfterGap ? text.replace(/^(?=.)/gm, "; ") : withOwner;
    });
    return texts.join("");
  };

  return { records: pieces.flatMap(({ record }) => record ?? []), needsCopy, textWithout };
}

/** Adds a zone file to the files that the import writes, and returns its path. */
export function addZoneFile({ files, zonesFolder }: Draft, zone: string, text: string): string {
  const path = join(zonesFolder, `${nameToPowerDnsId(toAbsolutePdnsName(zone, "."))}zone`);
  files.push({ path, text });
  return path;
}

/** For `import bind`: returns the file of a zone of type `native`, or a copy if it needs one. */
export function resolveNativeZoneFile(
  draft: Draft,
  zone: string,
  file: string,
  directory: string,
): string {
  try {
    const { records, needsCopy, textWithout } = readZoneText(file, zone, directory);
    if (!needsCopy) return file;
    for (const { at, owner } of records.filter(({ type }) => type === "LUA")) {
      const name = normalizeImportedName(owner);
      const text = `${name}: LUA is left out: \`azimuth import powerdns pdns.conf\` converts it`;
      note(draft, at, text, { kind: "lost", zone, name });
    }
    return addCopy(
      draft,
      zone,
      file,
      textWithout(({ type }) => type === "LUA"),
    );
  } catch (error) {
    // The check of the result reports the file.
    if (error instanceof ImportError) return file;
    throw error;
  }
}

export function addCopy(draft: Draft, zone: string, file: string, text: string): string {
  const path = addZoneFile(draft, zone, text);
  const why = `zone ${zone}: ${path} takes the place of this file, which only PowerDNS reads correctly`;
  note(draft, { file, line: 0 }, why, { kind: "none" });
  return path;
}

/**
 * Returns a name in lower case, with its final dot. An invalid name is kept, so that the check
 * reports it.
 */
export function toAbsolutePdnsName(name: string, origin: string): string {
  if (name === "@") return origin;
  const isAbsolute = /(?:^|[^\\])\.$/.test(name);
  const text = isAbsolute ? name : `${name}.${origin === "." ? "" : origin}`;
  const wire = nameFromText(text);
  return wire === null ? text : nameToText(lowerName(wire));
}

const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

function scanFile(state: State, file: string, depth: number, from: Place): void {
  const source = readIncluded(file, readOctets, depth, from);
  const octets = Buffer.from(source.endsWith("\n") ? source : `${source}\n`);
  const tokeniser = createTokeniser();

  for (; ; startNextEntry(tokeniser)) {
    // `true`: no more input follows. The entry's tokens are then in `tokeniser.list`.
    const status = nextEntry(tokeniser, octets, octets.length, true);
    if (status === Entry.END) return;

    const text = decoder.decode(octets.subarray(tokeniser.start, tokeniser.at));
    const at = { file, line: tokeniser.startLine };
    // Broken entries stay, so that the check reports them.
    if (status !== Entry.READY || tokeniser.list.count === 0) state.pieces.push({ text });
    else if (text.startsWith("$")) handleDirective(state, tokeniser.list, { text, at, depth });
    else handleRecord(state, tokeniser.list, { text, at, depth });
  }
}

interface WrittenEntry {
  readonly text: string;
  readonly at: Place;
  /** How deeply its file is included. */
  readonly depth: number;
}

function handleDirective(state: State, list: TokenList, { text, at, depth }: WrittenEntry): void {
  const word = list.count > 1 ? tokenText(list, 0).toUpperCase() : "";
  if (word === "$INCLUDE") {
    const file = resolve(state.directory, tokenText(list, 1));
    const { origin } = state;
    state.fileCount += 1;
    if (state.fileCount > FILES_MAX) throw new ImportError(at, `more than ${FILES_MAX} files`);
    scanFile(state, file, depth + 1, at);

    // Azimuth reads the include differently if it would look in another folder, if the line has a
    // further argument (an origin), or if the included file has changed the origin.
    const isInSameFolder = folderOf(file) === state.folder && state.directory === state.folder;
    if (!isInSameFolder || list.count > 2 || state.origin !== origin) state.needsCopy = true;
    return;
  }

  if (word === "$TTL") state.ttl = Math.max(0, tokenTtl(list, 1));
  if (word === "$ORIGIN") state.origin = toAbsolutePdnsName(tokenText(list, 1), ".");
  const isRelative = word === "$ORIGIN" && !tokenText(list, 1).endsWith(".");
  if (isRelative) state.needsCopy = true;
  state.pieces.push({ text: isRelative ? `$ORIGIN ${state.origin}\n` : text });
}

/** Adds a record to the pieces, and sets `needsCopy` if Azimuth would read it differently. */
function handleRecord(state: State, list: TokenList, { text, at }: WrittenEntry): void {
  const isBlank = /^\s/.test(text);
  if (!isBlank) state.owner = toAbsolutePdnsName(tokenText(list, 0), state.origin);
  const previous = state.pieces.findLast((piece) => piece.record)?.record;
  // In PowerDNS a blank owner continues across the start or end of an included file.
  if (isBlank && previous !== undefined && previous.at.file !== at.file) state.needsCopy = true;

  const { writtenTtl, type, words } = readFields(list, isBlank ? 0 : 1);
  const isUnquotedTxt = type === "TXT" && words.length > 1 && !words.join("").includes('"');
  const content = isUnquotedTxt ? `"${words.join(" ")}"` : words.join(" ");
  // Without any TTL so far, PowerDNS uses INITIAL_TTL, which the copy must write out.
  const inheritsLastTtl = writtenTtl === null && state.ttl === null;
  if (type === "LUA" || isUnquotedTxt || (inheritsLastTtl && state.ttlLast === null))
    state.needsCopy = true;
  state.ttlLast = writtenTtl ?? state.ttlLast;
  const ttl = writtenTtl ?? state.ttl ?? state.ttlLast ?? INITIAL_TTL;
  const { owner, origin } = state;

  // Write the TTL out, because the record that it is inherited from may become a comment.
  const withTtl = inheritsLastTtl ? text.replace(/^\S*/, (name) => `${name} ${ttl}`) : text;
  const newText = isUnquotedTxt ? `${owner} ${ttl} IN ${type} ${content}\n` : withTtl;
  state.pieces.push({ text: newText, record: { at, owner, origin, type, ttl, content } });
}

/** Reads the TTL, type and data of a record. `first` is the index of the token after the owner. */
function readFields(list: TokenList, first: number) {
  let next = first;
  let writtenTtl: number | null = null;
  // The TTL and the class IN may come in either order.
  for (; next < list.count && /^(?:\d|IN$)/i.test(tokenText(list, next)); next += 1) {
    if (/^\d/.test(tokenText(list, next))) writtenTtl = Math.max(0, tokenTtl(list, next));
  }

  const type = next < list.count ? tokenText(list, next).toUpperCase() : "";
  const length = Math.max(0, list.count - next - 1);
  const words = Array.from({ length }, (_, i) => readWord(list, next + 1 + i));
  return { writtenTtl, type, words };
}

/** Returns a token as it is written, with its quotes. */
function readWord(list: TokenList, index: number): string {
  const word = decoder.decode(list.octets.subarray(list.start[index], list.end[index]));
  return list.flags[index]! & TOKEN_QUOTED ? `"${word}"` : word;
}
