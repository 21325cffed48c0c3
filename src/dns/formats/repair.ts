// SPDX-License-Identifier: Apache-2.0
/**
 * Repairs a zone file that a provider exported, by the table in `providers.ts`. Lines keep their
 * numbers, so that an error names the line that the user sees. New records are appended after them.
 */
import { ZONE_FILE } from "../../base/common/new-zone.ts";
import { convertCli53Entries, isCli53Entry } from "./cli53.ts";
import { type Entry, lacksDot, readEntries, splitRecord } from "./entries.ts";
import { PROVIDERS, type Repair, USUAL_REPAIRS, type Zone } from "./providers.ts";
import {
  absolute,
  type PlainRecord,
  type PlainRecords,
  type RecordNote,
  recordText,
} from "./records.ts";

/** `records` has only the new records, and `notes` tells the user what was changed. */
export interface Repaired extends PlainRecords {
  /** The name of the format for the user: the provider, if one was recognised. */
  readonly format: string;
  /** The repaired lines of the file. A line that is left out is empty. */
  readonly lines: readonly string[];
}

/**
 * Repairs the file. It yields now and then, so that the thread can do other work. An `Entry` is the
 * first line of a record, or an `$ORIGIN` line.
 */
export function* repairZoneFile(text: string, apex: string): Generator<void, Repaired> {
  const { lines, notes } = stripTitle(text);
  const entriesAndOrigins = yield* readEntries(lines, apex);
  const entries = entriesAndOrigins.filter(({ type }) => type !== "$ORIGIN");
  repairOrigins(entriesAndOrigins, apex, lines, notes);

  const soa = entries.find(({ type }) => type === "SOA")?.data ?? "";
  const provider = PROVIDERS.find(({ inSoa, inText }) => inSoa.test(soa) || inText?.test(text));
  // cli53, a client of Route 53, writes aliases and routing policies in a syntax of its own. Those
  // entries are `replaced`: their lines are blanked, and plain records are appended.
  const cli53 = entries.some(isCli53Entry) ? convertCli53Entries(entries) : null;
  yield;

  const zone = { apex, types: groupTypesByName(entries) };
  const repairs = [...USUAL_REPAIRS, ...(provider?.repairs ?? [])];
  const replaced = new Set(cli53?.replaced);
  // A line without an owner inherits it from the previous record. If that was removed, the owner
  // must be written out.
  let isOwnerGone = false;
  for (const entry of entries) {
    if (entry.line % 256 === 0) yield;
    // Null if the record is left out, and `entry` itself if no repair applies.
    let repairedEntry = replaced.has(entry) ? null : applyRepairs(entry, repairs, zone, notes);
    if (repairedEntry?.owner === "" && isOwnerGone)
      repairedEntry = { ...repairedEntry, owner: repairedEntry.name };
    isOwnerGone = repairedEntry === null;
    if (repairedEntry !== entry)
      lines[entry.line] = repairedEntry ? entryToLine(repairedEntry) : "";
  }

  const commented = readCommentedRecords(lines, zone, provider?.name === "DNSimple");
  if (provider?.note) notes.push({ reason: provider.note });
  if (isTruncatedDigOutput(text, entries))
    notes.push({ reason: "This output of dig is truncated, so records may be missing" });

  return {
    format: cli53 ? "Route 53 (cli53)" : (provider?.name ?? ZONE_FILE),
    lines,
    records: [...(cli53?.records ?? []), ...commented.records],
    notes: [...notes, ...(cli53?.notes ?? []), ...commented.notes],
  };
}

/** Rewrites each `$ORIGIN` line that names the zone without its final dot, and adds a note. */
function repairOrigins(
  entries: readonly Entry[],
  apex: string,
  lines: string[],
  notes: RecordNote[],
): void {
  for (const { type, line, data, origin } of entries) {
    if (type !== "$ORIGIN" || !lacksDot(data, origin, apex)) continue;
    lines[line] = `$ORIGIN ${apex}`;
    notes.push({
      reason: "Repaired, because the name of the zone lacks its final dot",
      record: `$ORIGIN ${data}`,
      isHarmless: true,
    });
  }
}

/** A complete transfer begins and ends with the SOA. */
function isTruncatedDigOutput(text: string, entries: readonly Entry[]): boolean {
  return /^; <<>> DiG .*AXFR/im.test(text) && entries.filter(isSoa).length < 2;
}

function groupTypesByName(entries: readonly Entry[]): Zone["types"] {
  const types = new Map<string, Set<string>>();
  for (const { name, type } of entries) types.set(name, (types.get(name) ?? new Set()).add(type));
  return types;
}

const isSoa = ({ type }: Entry): boolean => type === "SOA";

const entryToLine = ({ owner, words, type, data }: Entry): string =>
  [owner, ...words, type, data].join(" ");

/** Applies each matching repair and adds its note. Returns null if the record is left out. */
function applyRepairs(
  original: Entry,
  repairs: readonly Repair[],
  zone: Zone,
  notes: RecordNote[],
) {
  let entry = original;
  for (const { applies, change, reason, isHarmless } of repairs) {
    if (!applies(entry, zone)) continue;
    notes.push({
      reason,
      record: recordText({ ...original, name: original.owner || original.name }),
      isHarmless,
    });
    if (change === null) return null;
    entry = { ...entry, ...change(entry) };
  }
  return entry;
}

/**
 * A line with a type, a TTL or an address may be a record, even a faulty one, and must not be
 * dropped.
 */
const LIKE_A_RECORD =
  /^\$|\s(IN|A|AAAA|ALIAS|CAA|[CD]NAME|MX|NS|PTR|SOA|SPF|SRV|TXT|TYPE\d+)\s|"|\($|^\S*\s+(\S+\s+)?\d[\dsmhdw]*\s|\d\.\d+\.\d+\.\d|::/i;

/** Splits the file into lines, and blanks any title text above the first record or directive. */
function stripTitle(text: string): { lines: string[]; notes: RecordNote[] } {
  const lines = text.split("\n");
  const notes: RecordNote[] = [];
  // Only a text with a directive or an SOA is surely a zone file, which may have a title.
  if (!/^\$(ORIGIN|TTL)\s|\sSOA\s/im.test(text)) return { lines, notes };

  for (const [i, line] of lines.entries()) {
    // Blank lines and comments stay. A line with `#` or `//` in front is title, whatever follows.
    if (/^\s*(;|$)/.test(line)) continue;
    if (!/^\s*(#|\/\/)/.test(line) && LIKE_A_RECORD.test(line)) break;
    notes.push({
      reason: "The text above the first record is left out",
      record: line.trim(),
      isHarmless: true,
    });
    lines[i] = "";
  }
  return { lines, notes };
}

/**
 * Handles ALIAS, URL and POOL records in comments. DNSimple exports its own types that way, so its
 * ALIAS records are imported. In other files they may be disabled on purpose, and get at most a
 * note.
 */
function readCommentedRecords(
  lines: readonly string[],
  zone: Zone,
  isDnsimple: boolean,
): PlainRecords {
  const records: PlainRecord[] = [];
  const notes: RecordNote[] = [];
  for (const line of lines) {
    // Such as `; example.org. 3600 IN ALIAS host.example.net`.
    if (!/^; ?\S+\.[ \t]+\d+[ \t]+IN[ \t]+(ALIAS|URL|POOL)[ \t]+\S/.test(line)) continue;

    const { owner, words, type, data } = splitRecord(line.slice(1).trim())!;
    const record = { name: owner.toLowerCase(), type, ttl: Number(words[0]), data };
    const hasAddress = ["A", "AAAA", "ALIAS", "CNAME"].some((addressType) =>
      zone.types.get(record.name)?.has(addressType),
    );
    const note = (reason: string, isHarmless = false) =>
      notes.push({ reason, record: recordText(record), isHarmless });

    if (!isDnsimple) {
      if (!hasAddress)
        note(
          "Left out, because the file has them only as comments. These names now have no address",
        );
    } else if (type !== "ALIAS") note("Left out, because their type is a service of DNSimple");
    else if (hasAddress) note("Left out, because an ALIAS cannot coexist with addresses");
    else {
      note("DNSimple writes ALIAS records as comments. They are imported", true);
      records.push({ ...record, data: absolute(data) });
    }
  }
  return { records, notes };
}
