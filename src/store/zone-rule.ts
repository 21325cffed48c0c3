// SPDX-License-Identifier: Apache-2.0
/**
 * How the rows of a zone and a changed file agree: each RRset is merged three ways (zone-merge.ts).
 *
 * Invariants
 *   file-wins-conflicts  Also if a row cannot stand beside a CNAME of the file, or is a CNAME beside its
 *       records. Only a row that was written during the rollout of that file wins its own RRset.
 *   unseen-stays  A change that a file has taken up, as an export does, returns with a file whose serial is
 *       lower: the author of that one has not seen it, and so has not removed it. If a later file has taken it
 *       back, it returns only with a serial from before the export, since a serial may also fall by accident.
 *   seen-is-no-edit  If the exported RRset then comes again, the API has seen it, and its later change stays.
 *       The serial alone does not show that: an edit of the older file raises it too.
 */
import { Type, typeText } from "../dns/iana.ts";
import { equalName, nameToText } from "../dns/names.ts";
import { standsBesideCname } from "../zone/findings.ts";
import { rrsetEnd, rrsetValue, type ZoneIndex } from "../zone/owner-index.ts";
import type { RRset } from "../zone/records.ts";
import { serialNewer, soaSerial } from "../zone/serial.ts";
import type { ZoneValue } from "../zone/value.ts";
import { nextCount } from "./transaction.ts";
import { mergeRRset, squashRows } from "./zone-merge.ts";
import { areUndone, NO_PAST, type Taken, type ZonePast } from "./zone-past.ts";
import { baseOf, nameOfKey, ownerKeys, type RRsetRow, rowKey, type ZoneHead } from "./zone-rows.ts";

export interface ScannedFile {
  readonly value: ZoneValue;
  readonly index: ZoneIndex;
}

export interface Verdict {
  /** The change. If it counts: merged with the file, which is its base now. */
  readonly row: RRsetRow;
  /** counts: the row is served. absorbed: the file has the change. overridden: the file wins. */
  readonly fate: "counts" | "absorbed" | "overridden";
  /** The change has lost its TTL to the file, and nothing else. */
  readonly lostTtl?: number | undefined;
  /** The row as the store has it. Not given for a change that a file had taken up. */
  readonly stored?: RRsetRow | undefined;
  /** What files have taken up of this RRset. Not given: as before. */
  readonly taken?: readonly Taken[] | undefined;
}

interface Judging extends ZonePast {
  readonly file: ScannedFile;
  readonly isSigned: boolean;
  /** As it is written; null for a zone without a file. */
  readonly serial: number | null;
}

/** Changes of one RRset that are remembered apart. The oldest ones become one. */
const TAKEN_MAX = 8;
/**
 * Above this, changes that files have taken back are forgotten. So are exports that were rolled back: their first line
 * protects later deletions then (zone-export.ts). Octets.
 */
const UNDONE_SIZE_MAX = 1024 * 1024;

/** What becomes of each change beside a changed file. Rows of one owner come next to each other. */
export function* judgeRows(
  file: ScannedFile,
  rows: Iterable<RRsetRow>,
  past = NO_PAST,
): Generator<Verdict> {
  const j: Judging = { ...past, file, isSigned: isSignedFile(file), serial: serialIn(file) };
  const known = new Set([...past.taken.keys(), ...past.exported.later.keys()]);
  const takenAt = Map.groupBy(known, (key) => key.slice(0, key.lastIndexOf(" ") + 1));
  for (const group of byOwner(rows)) {
    const prefix = ownerKeys(group[0]!.owner);
    yield* judgeOwner(j, group, takenAt.get(prefix) ?? []);
    takenAt.delete(prefix);
  }
  for (const keys of takenAt.values()) yield* judgeOwner(j, [], keys);
}

function* byOwner(rows: Iterable<RRsetRow>): Generator<RRsetRow[]> {
  let group: RRsetRow[] = [];
  for (const row of rows) {
    if (group.length > 0 && !equalName(group[0]!.owner, row.owner)) {
      yield group;
      group = [];
    }
    group.push(row);
  }
  if (group.length > 0) yield group;
}

function judgeOwner(
  j: Judging,
  rows: readonly RRsetRow[],
  takenKeys: readonly string[],
): Verdict[] {
  const { owner } = rows[0] ?? nameOfKey(takenKeys[0]!);
  const inFile = rrsetsAt(j.file, owner);
  const stored = new Map(rows.map((row) => [rowKey(row), row]));
  const verdicts = [...new Set([...stored.keys(), ...takenKeys])].map((key) => {
    const { type } = stored.get(key) ?? nameOfKey(key);
    const { ttl = 0, rdatas = [] } = inFile.find((one) => one.type === type) ?? {};
    return judgeRRset(j, key, stored.get(key), { owner, type, ttl, rdatas });
  });
  const isReplaced = ({ type }: RRset): boolean =>
    verdicts.some(({ row, fate }) => fate === "counts" && row.type === type);
  const served = inFile.filter((one) => !isReplaced(one));
  // A change that returns was not checked against the rows that were written since.
  const newer = verdicts.flatMap(({ row, fate, stored }) =>
    stored && fate === "counts" ? row : [],
  );
  return verdicts.map((verdict): Verdict => {
    const { row, fate } = verdict;
    const clashes = (one: RRset): boolean =>
      row.rdatas.length > 0 && one.rdatas.length > 0 && excludes(one.type, row.type);
    const isLost = j.isSigned || served.some(clashes) || (!verdict.stored && newer.some(clashes));
    return fate === "counts" && isLost
      ? { ...verdict, fate: "overridden", lostTtl: undefined }
      : verdict;
  });
}

function judgeRRset(j: Judging, key: string, stored: RRsetRow | undefined, inFile: RRset): Verdict {
  const { serial } = j;
  const all = j.taken.get(key) ?? [];
  const said = baseOf(inFile);
  const before = all.filter(({ isAhead }) => !isAhead);
  const ahead = all.slice(before.length, -1);
  const older = all.slice(before.length).at(-1)?.row;
  const reached =
    1 + ahead.findLastIndex((one) => !isUnseen(one, serial) && baseOf(one.row) === said);
  const unseen = before.filter((one) => isUnseen(one, serial));
  const verdict =
    reached === 0
      ? (judgeAfterExport(j, key, { before, unseen, stored }, inFile) ??
        judgeChanges(j, key, { before, unseen, stored }, inFile))
      : {
          ...judgeChange({ ...(stored ?? older!), base: said }, inFile, j.ttls, true),
          stored,
          taken: [...before, ...ahead.slice(0, reached).map(({ isAhead: _, ...one }) => one)],
        };
  if (older === undefined && unseen.length === 0) return verdict;
  if (older?.base === said && reached + unseen.length === 0 && !verdict.taken) return verdict;
  const isKept =
    (reached + unseen.length > 0 || older?.base === said) &&
    !isOverride(verdict) &&
    !unseen.some(({ isUndone }) => isUndone) &&
    (stored !== undefined || j.takenSize <= UNDONE_SIZE_MAX);
  const rest = isKept ? [...unseen, ...ahead.slice(reached)] : [];
  if (rest.length > 0) rest.push({ serial: 0, row: { ...inFile, base: said } });
  const taken = [...(verdict.taken ?? before), ...rest.map((one) => ({ ...one, isAhead: true }))];
  return { ...verdict, taken };
}

interface Changes {
  readonly before: readonly Taken[];
  /** Those of `before` that return. */
  readonly unseen: readonly Taken[];
  readonly stored: RRsetRow | undefined;
}

/** What an export was written with is the base of its merge. Null if the usual merge applies. */
function judgeAfterExport(
  j: Judging,
  key: string,
  { before, unseen, stored }: Changes,
  inFile: RRset,
): Verdict | null {
  if (j.serial === null || unseen.length > 0) return null;
  const { later, hasOthers } = j.exported;
  const row = stored ?? { ...inFile, rdatas: [], base: "" };
  const base = baseOf(inFile);
  const takenAs = (seen: RRsetRow) =>
    withinLimit([...before, { serial: j.serial!, row: seen, replaced: j.fileSerial }], j.ttls);
  if (!later.has(key)) {
    const isEdited = hasOthers && baseOf(row) !== row.base && baseOf(row) !== base;
    if (!isEdited || j.isUnexported(row)) return null;
    return { row, fate: "absorbed", stored, taken: takenAs(row) };
  }
  const had = later.get(key) ?? base;
  if (had !== base && !j.isUnexported(row))
    return { ...judgeChange({ ...row, base: had }, inFile, j.ttls, false), stored };
  if (base === row.base) return null;
  const taken = takenAs({ ...inFile, base: row.base });
  return { ...judgeChange({ ...row, base }, inFile, j.ttls, true), stored, taken };
}

function withinLimit(taken: readonly Taken[], ttls: readonly number[]): readonly Taken[] {
  if (taken.length <= TAKEN_MAX) return taken;
  const [first, second, ...rest] = taken as [Taken, Taken, ...Taken[]];
  return withinLimit([{ ...first, row: squashRows([first.row, second.row], ttls) }, ...rest], ttls);
}

function judgeChanges(
  j: Judging,
  key: string,
  { before, unseen, stored }: Changes,
  inFile: RRset,
): Verdict {
  const { serial, ttls } = j;
  const said = baseOf(inFile);
  const changes = [...unseen.map(({ row }) => row), ...(stored ? [stored] : [])];
  if (changes.length === 0) {
    const row = before.at(-1)?.row ?? { ...inFile, base: said };
    return { row, fate: "absorbed", taken: withUndone(j, before, said) };
  }
  const change = stored?.base === said ? stored : squashRows(changes, ttls);
  const verdict = judgeChange(
    change,
    inFile,
    ttls,
    (serial === null && unseen.length > 0) || j.later.has(key),
  );
  const taken = before.filter((one) => !unseen.includes(one));
  // A zone of the API has to return whole, whatever its first file says.
  const isTaken = verdict.fate === "absorbed" || (j.fileSerial === null && said !== "");
  if (isTaken && serial !== null && baseOf(change) !== change.base)
    taken.push({ serial, row: change, replaced: j.fileSerial });
  else if (unseen.length === 0) return { ...verdict, stored };
  return { ...verdict, stored, taken: withinLimit(taken, ttls) };
}

function isUnseen({ serial, replaced, isUndone }: Taken, inFile: number | null): boolean {
  if (inFile === null) return true;
  const isFromBefore = typeof replaced === "number" && !serialNewer(inFile, replaced);
  return serialNewer(serial, inFile) && (!isUndone || isFromBefore);
}

/** What is remembered beside a file that has seen all these changes, and says `said`. Undefined: the same. */
function withUndone(j: Judging, taken: readonly Taken[], said: string): Taken[] | undefined {
  if (taken.length === 0) return undefined;
  if (areUndone(taken)) return j.undoneSize > UNDONE_SIZE_MAX ? [] : undefined;
  const isUndone =
    said !== baseOf(taken.at(-1)!.row) &&
    (said === "" || taken.some(({ row }) => row.base === said));
  return isUndone ? taken.map((one) => ({ ...one, isUndone })) : undefined;
}

function judgeChange(
  row: RRsetRow,
  inFile: RRset,
  ttls: readonly number[],
  wins: boolean,
): Verdict {
  const { rrset, conflict } = mergeRRset(row, inFile, ttls, wins ? "row" : "other");
  if (conflict === "data" && !wins) return { row, fate: "overridden" };
  const lostTtl = conflict === "ttl" && !wins ? row.ttl : undefined;
  const base = baseOf(inFile);
  if (baseOf(rrset) === base) return { row, fate: "absorbed", lostTtl };
  return {
    row: rrset === row && base === row.base ? row : { ...rrset, base },
    fate: "counts",
    lostTtl,
  };
}

/** Null without a SOA. */
export function serialIn(file: ScannedFile): number | null {
  const soa = rrsetsAt(file, file.value.apex).find(({ type }) => type === Type.SOA);
  return soa === undefined ? null : soaSerial(soa.rdatas[0]!);
}

/** Whether one name cannot have both types (RFC 2181 §10.1). */
export function excludes(a: number, b: number): boolean {
  if (a === b) return false;
  return (a === Type.CNAME && !standsBesideCname(b)) || (b === Type.CNAME && !standsBesideCname(a));
}

/** Whether a policy answers in the place of this type. A row of it rests as long as that is so. */
export function isSteeredAway(steeredTypes: readonly number[], type: number): boolean {
  return steeredTypes.some((one) => one === type || excludes(one, type));
}

/** Any row, and any other serial, would break its signatures. */
export function isSignedFile(file: ScannedFile): boolean {
  return rrsetsAt(file, file.value.apex).some(({ type }) => type === Type.RRSIG);
}

export function rrsetsAt({ value, index }: ScannedFile, owner: Uint8Array): RRset[] {
  const at = index.find(owner, 0, owner.length);
  const found: RRset[] = [];
  if (at < 0) return found;
  for (let from = index.start[at]!; from < index.start[at + 1]!; ) {
    const to = rrsetEnd(value, index, at, from);
    found.push(rrsetValue(value, index, from, to));
    from = to;
  }
  return found;
}

/** Whether the file wins a conflict, if only about the TTL. */
export function isOverride({ fate, lostTtl }: Verdict): boolean {
  return fate === "overridden" || lostTtl !== undefined;
}

/** "name TYPE", and the TTL if nothing else is lost. */
export function overrideText({ row, lostTtl }: Verdict): string {
  return lostTtl === undefined ? rrsetText(row) : `${rrsetText(row)} (only the TTL ${lostTtl})`;
}

export const rrsetText = ({ owner, type }: Pick<RRset, "owner" | "type">): string =>
  `${nameToText(owner)} ${typeText(type)}`;

/** The serial with which a file is served. */
export function serialOf(
  { file, serial: counter }: Pick<ZoneHead, "file" | "serial">,
  { digest, serial }: { readonly digest: string; readonly serial: number },
): number {
  if (file === null) return serial;
  const isSame = file.digest === digest || (file.flushed === digest && serial === counter);
  return isSame ? counter : laterSerial(serial, nextCount(counter));
}

/** `b` unless `a` is newer. */
export const laterSerial = (a: number, b: number): number => (serialNewer(a, b) ? a : b);
