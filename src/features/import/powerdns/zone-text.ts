// SPDX-License-Identifier: Apache-2.0
/**
 * Reads a zone file as the BIND backend of PowerDNS does, and writes a copy that means the same to us.
 *
 * There `$ORIGIN` is absolute without a final dot too. `$INCLUDE` is mere insertion, from the folder
 * of named.conf's `directory`. The first TTL is 3600, a TXT without quotes is one string, and there
 * are LUA records. The copy is one file, and keeps all other text with its comments.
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
import { idOf } from "../../../runtime/powerdns/fields.ts";
import {
  type Draft,
  folderOf,
  ImportError,
  note,
  type Place,
  readIncluded,
  wireName,
} from "../draft.ts";
import { readOctets } from "../read.ts";

export interface WrittenRecord {
  readonly at: Place;
  /** Absolute, lower case, with the final dot. */
  readonly owner: string;
  readonly origin: string;
  readonly type: string;
  readonly ttl: number;
  readonly content: string;
}

export interface ZoneText {
  readonly records: readonly WrittenRecord[];
  /** The file cannot be served as it is. */
  readonly needsCopy: boolean;
  /** With these records as comments. */
  textWithout(isLeftOut: (record: WrittenRecord) => boolean): string;
}

interface Piece {
  readonly text: string;
  readonly record?: WrittenRecord;
}

interface State {
  readonly directory: string;
  readonly folder: string;
  readonly pieces: Piece[];
  fileCount: number;
  needsCopy: boolean;
  origin: string;
  owner: string;
  /** Of `$TTL`, and of the last record that has one. */
  ttl: number | null;
  ttlLast: number | null;
}

const TTL_FIRST = 3600;
/** Of one zone: a few files that include each other twice would never end. */
const FILES_MAX = 1000;

/** Throws an ImportError if a file cannot be read. */
export function readZoneText(file: string, zone: string, directory: string): ZoneText {
  const origin = absolute(zone, ".");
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
      const whole = isAfterGap && /^\s/.test(text) ? `${record.owner}${text}` : text;
      isAfterGap = isLeftOut(record);
      return isAfterGap ? text.replace(/^(?=.)/gm, "; ") : whole;
    });
    return texts.join("");
  };
  return { records: pieces.flatMap(({ record }) => record ?? []), needsCopy, textWithout };
}

/** The path of a zone file that an import writes. */
export function addZoneFile({ files, zonesFolder }: Draft, zone: string, text: string): string {
  const path = join(zonesFolder, `${idOf(absolute(zone, "."))}zone`);
  files.push({ path, text });
  return path;
}

/** For `import bind`: the file of a zone of type `native`, or its copy. */
export function nativeFile(draft: Draft, zone: string, file: string, directory: string): string {
  try {
    const { records, needsCopy, textWithout } = readZoneText(file, zone, directory);
    if (!needsCopy) return file;
    for (const { at, owner } of records.filter(({ type }) => type === "LUA")) {
      const name = wireName(owner);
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

/** A name in lower case, with its final dot. One that is none stays, for the check to report. */
export function absolute(name: string, origin: string): string {
  if (name === "@") return origin;
  const isWhole = /(?:^|[^\\])\.$/.test(name);
  const text = isWhole ? name : `${name}.${origin === "." ? "" : origin}`;
  const wire = nameFromText(text);
  return wire === null ? text : nameToText(lowerName(wire));
}

const decoder = new TextDecoder("utf-8", { ignoreBOM: true });

function scanFile(state: State, file: string, depth: number, from: Place): void {
  const whole = readIncluded(file, readOctets, depth, from);
  const octets = Buffer.from(whole.endsWith("\n") ? whole : `${whole}\n`);
  const t = createTokeniser();
  for (; ; startNextEntry(t)) {
    const got = nextEntry(t, octets, octets.length, true);
    if (got === Entry.END) return;
    const text = decoder.decode(octets.subarray(t.start, t.at));
    const at = { file, line: t.startLine };
    // Broken entries stay, so that the check reports them.
    if (got !== Entry.READY || t.list.count === 0) state.pieces.push({ text });
    else if (text.startsWith("$")) directive(state, t.list, { text, at, depth });
    else record(state, t.list, { text, at, depth });
  }
}

interface Written {
  readonly text: string;
  readonly at: Place;
  /** Of includes. */
  readonly depth: number;
}

function directive(state: State, list: TokenList, { text, at, depth }: Written): void {
  const word = list.count > 1 ? tokenText(list, 0).toUpperCase() : "";
  if (word === "$INCLUDE") {
    const file = resolve(state.directory, tokenText(list, 1));
    const { origin } = state;
    state.fileCount += 1;
    if (state.fileCount > FILES_MAX) throw new ImportError(at, `more than ${FILES_MAX} files`);
    scanFile(state, file, depth + 1, at);
    const isPlain = folderOf(file) === state.folder && state.directory === state.folder;
    if (!isPlain || list.count > 2 || state.origin !== origin) state.needsCopy = true;
    return;
  }
  if (word === "$TTL") state.ttl = Math.max(0, tokenTtl(list, 1));
  if (word === "$ORIGIN") state.origin = absolute(tokenText(list, 1), ".");
  const isRelative = word === "$ORIGIN" && !tokenText(list, 1).endsWith(".");
  if (isRelative) state.needsCopy = true;
  state.pieces.push({ text: isRelative ? `$ORIGIN ${state.origin}\n` : text });
}

function record(state: State, list: TokenList, { text, at }: Written): void {
  const isBlank = /^\s/.test(text);
  if (!isBlank) state.owner = absolute(tokenText(list, 0), state.origin);
  const before = state.pieces.findLast((piece) => piece.record)?.record;
  if (isBlank && before !== undefined && before.at.file !== at.file) state.needsCopy = true;
  let next = isBlank ? 0 : 1;
  let written: number | null = null;
  for (; next < list.count && /^(?:\d|IN$)/i.test(tokenText(list, next)); next += 1) {
    if (/^\d/.test(tokenText(list, next))) written = Math.max(0, tokenTtl(list, next));
  }
  const type = next < list.count ? tokenText(list, next).toUpperCase() : "";
  const words = Array.from({ length: Math.max(0, list.count - next - 1) }, (_, i) => {
    const word = decoder.decode(
      list.octets.subarray(list.start[next + 1 + i], list.end[next + 1 + i]),
    );
    return list.flags[next + 1 + i]! & TOKEN_QUOTED ? `"${word}"` : word;
  });
  const isLoose = type === "TXT" && words.length > 1 && !words.join("").includes('"');
  const content = isLoose ? `"${words.join(" ")}"` : words.join(" ");
  const isGuessed = written === null && state.ttl === null;
  if (type === "LUA" || isLoose || (isGuessed && state.ttlLast === null)) state.needsCopy = true;
  state.ttlLast = written ?? state.ttlLast;
  const ttl = written ?? state.ttl ?? state.ttlLast ?? TTL_FIRST;
  const { owner, origin } = state;
  // The record before may become a comment, and its TTL with it.
  const timed = isGuessed ? text.replace(/^\S*/, (name) => `${name} ${ttl}`) : text;
  const own = isLoose ? `${owner} ${ttl} IN ${type} ${content}\n` : timed;
  state.pieces.push({ text: own, record: { at, owner, origin, type, ttl, content } });
}
