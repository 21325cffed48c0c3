// SPDX-License-Identifier: Apache-2.0
/**
 * How the rows of a zone and a changed file agree: each RRset is merged three ways (zone-merge.ts).
 *
 * Invariants
 *   file-wins-conflicts  Also if a row cannot stand beside a CNAME of the file, or is a CNAME beside its
 *       records. Only a row that was written during the rollout of that file wins.
 *   unseen-stays  A change that a file has taken up, as an export does, returns with a file whose author has
 *       not seen it (zone-seen.ts), and so has not removed it.
 *   seen-is-no-edit  If a file that has seen it then comes again, its edits count again. Only what the API has
 *       changed after the export is merged with it.
 */
import { Type, typeText } from "../../dns/iana.ts";
import { nameToText } from "../../dns/names.ts";
import { nextCount } from "../../store/transaction.ts";
import { baseOf, type RRsetRow, rowKey, type ZoneHead } from "../../store/zone-rows.ts";
import { blockAlias, displaces, excludes } from "../../zone/exclusion.ts";
import { rrsetEnd, rrsetValue, type ZoneIndex } from "../../zone/owner-index.ts";
import type { RRset } from "../../zone/records.ts";
import { serialNewer, soaSerial } from "../../zone/serial.ts";
import type { ZoneValue } from "../../zone/value.ts";
import { type OwnerRows, rowsByOwner } from "./owners.ts";
import { areUndone, decodeTaken, NO_PAST, type ZonePast } from "./past.ts";
import { mergeRRset, squashRows, withoutTtlChange } from "./rrset.ts";
import { type FileOrigin, hasSeen, type Taken } from "./seen.ts";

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
  /** What files have taken up of this RRset. */
  readonly taken?: readonly Taken[];
  /** The row of zone-past.ts that had `taken` so far. */
  readonly takenText?: string | null;
  /** `taken` is as in that row. */
  readonly isUntouched?: true;
}

interface Judging extends ZonePast, FileOrigin {
  readonly file: ScannedFile;
  readonly isSigned: boolean;
}

/** Changes of one RRset that are remembered apart. The oldest ones become one. */
const TAKEN_MAX = 8;
/** Above this, changes that files have taken back are forgotten. Octets. */
const UNDONE_SIZE_MAX = 1024 * 1024;

/** What becomes of each change beside a changed file. For the order of `rows`, see `rowsByOwner`. */
export function* judgeRows(
  file: ScannedFile,
  rows: Iterable<RRsetRow>,
  past = NO_PAST,
): Generator<Verdict> {
  const j: Judging = {
    ...past,
    file,
    isSigned: isSignedFile(file),
    serial: serialIn(file),
    exportedAt: past.exported.version,
  };
  const laterKeys = [...past.exported.later.keys(), ...past.later.keys()];
  for (const owner of rowsByOwner(rows, past.taken(), laterKeys)) yield* judgeOwner(j, owner);
}

function judgeOwner(j: Judging, { owner, rrsets }: OwnerRows): Verdict[] {
  const inFile = rrsetsAt(j.file, owner);
  const judged: Verdict[] = rrsets.map(({ key, type, stored, takenText }) => {
    const { ttl = 0, rdatas = [] } = inFile.find((one) => one.type === type) ?? {};
    const taken = decodeTaken(key, takenText, j.files[0]?.lacks ?? []);
    const verdict = judgeRRset(j, key, stored, taken, { owner, type, ttl, rdatas });
    return Object.assign(verdict, { stored, takenText });
  });
  const verdicts = j.later.size === 0 || j.isSigned ? judged : withWayCleared(j, judged, inFile);
  const isReplaced = ({ type }: RRset): boolean =>
    verdicts.some(({ row, fate }) => fate === "counts" && row.type === type);
  const served = inFile.filter((one) => !isReplaced(one));
  // A change that returns was not checked against the rows that were written since.
  const newer = verdicts.flatMap(({ row, fate, stored }) =>
    stored && fate === "counts" ? row : [],
  );
  return verdicts.map((verdict): Verdict => {
    const { row, fate } = verdict;
    // Repeated without the change that it has made way for, a deletion would leave the name empty.
    if (fate === "absorbed" && verdicts.some((one) => hasMadeWay(row, one)))
      return { ...verdict, taken: [] };
    const clashes = (one: RRset): boolean =>
      row.rdatas.length > 0 && one.rdatas.length > 0 && excludes(one.type, row.type);
    const isLost = j.isSigned || served.some(clashes) || (!verdict.stored && newer.some(clashes));
    if (fate !== "counts" || !isLost) return verdict;
    const taken = verdict.taken?.filter(({ isAhead }) => !isAhead) ?? [];
    return { ...verdict, fate: "overridden", lostTtl: undefined, taken };
  });
}

const hasMadeWay = (deletion: RRsetRow, { row, fate }: Verdict): boolean =>
  fate === "overridden" &&
  row.rdatas.length > 0 &&
  deletion.rdatas.length === 0 &&
  isChange(deletion) &&
  displaces(deletion.type, row.type);

/** Deletes the records of a staged file that cannot stand beside a row that wins against it. */
function withWayCleared(j: Judging, verdicts: Verdict[], inFile: readonly RRset[]): Verdict[] {
  const byType = new Map(verdicts.map((one) => [one.row.type, one]));
  for (const { row, fate } of verdicts) {
    if (fate !== "counts" || row.rdatas.length === 0 || !j.later.has(rowKey(row))) continue;
    // A file that has both uses the type of ALIAS for data of its own.
    const isInTheWay = (set: RRset): boolean =>
      excludes(set.type, row.type) || (blockAlias([set, row]) && !blockAlias(inFile));
    for (const set of inFile.filter(isInTheWay)) {
      const deletion = { ...set, rdatas: [], base: baseOf(set) };
      byType.set(set.type, { ...byType.get(set.type), row: deletion, fate: "counts" });
    }
  }
  return [...byType.values()];
}

/** The changes of one RRset, in their order. */
interface Changes {
  /** By the changed file. */
  readonly seen: readonly Taken[];
  readonly unseen: readonly Taken[];
  /** What the API has done after them. */
  readonly own: RRsetRow | undefined;
  /** All that is to be merged with the file. */
  readonly sum: RRsetRow | undefined;
}

export const isChange = (row: RRsetRow): boolean => baseOf(row) !== row.base;

function judgeRRset(
  judging: Judging,
  key: string,
  stored: RRsetRow | undefined,
  all: readonly Taken[],
  inFile: RRset,
): Verdict {
  if (stored === undefined && isUntouched(judging, key, all, inFile))
    return {
      row: { ...inFile, base: baseOf(inFile) },
      fate: "absorbed",
      taken: all,
      isUntouched: true,
    };
  // A change may be the base of the next one.
  const ttls = all.map(({ row }) => row.ttl).filter((ttl) => !judging.ttls.includes(ttl));
  const j = ttls.length === 0 ? judging : { ...judging, ttls: [...ttls, ...judging.ttls] };
  const changes = changesOf(j, all, stored, inFile);
  const verdict =
    judgeAfterExport(j, key, changes, inFile) ?? judgeChanges(j, key, changes, inFile);
  const back = verdict.fate === "absorbed" ? judgeWayBack(j, key, stored, inFile) : null;
  if (back?.fate !== "counts") return verdict;
  return { ...back, taken: verdict.taken?.filter(({ isAhead }) => !isAhead) ?? [] };
}

/** The file still has its one change. That is so for nearly all RRsets when an export is edited. */
function isUntouched(j: Judging, key: string, all: readonly Taken[], inFile: RRset): boolean {
  const [only] = all;
  if (!only || all.length > 1 || only.isAhead || only.isUndone) return false;
  const said = baseOf(inFile);
  const isLater = j.later.has(key) || j.exported.later.has(key);
  return !isLater && baseOf(only.row) === said && hasSeen(j, only, said);
}

/** A change during the rollout of the file wins even if it has led back to the base of the merge. */
function judgeWayBack(
  j: Judging,
  key: string,
  stored: RRsetRow | undefined,
  inFile: RRset,
): Verdict | null {
  const base = j.later.get(key);
  if (base === undefined) return null;
  const row = { ...(stored ?? { ...inFile, rdatas: [] }), base };
  const hasSameData = baseOf({ ...row, ttl: inFile.ttl }) === baseOf(inFile);
  return hasSameData ? null : judgeChange(row, inFile, j.ttls, true);
}

function changesOf(
  j: Judging,
  all: readonly Taken[],
  stored: RRsetRow | undefined,
  inFile: RRset,
): Changes {
  const last = all.at(-1);
  if (last === undefined) return { seen: [], unseen: [], own: stored, sum: stored };
  const said = baseOf(inFile);
  const hasAll = j.exported.hasOthers && !j.isUnexported(last.row);
  const count = hasAll ? all.length : 1 + all.findLastIndex((one) => hasSeen(j, one, said));
  const seen = all
    .slice(0, count)
    .map(({ isAhead: _, result: __, ...one }) => (one.serial === null ? takenUp(j, one.row) : one));
  const unseen = all.slice(count);
  // The row includes what has returned. If it is gone, the API has deleted the RRset.
  const own =
    last.isAhead && last.result !== null
      ? { ...(stored ?? { ...inFile, rdatas: [] }), base: last.result ?? baseOf(last.row) }
      : stored;
  const seesTheSame = all.every(({ isAhead }, i) => !isAhead === i < count);
  const meetsBase = unseen[0]?.row.base === said && stored?.base !== said;
  if (seesTheSame && !meetsBase) return { seen, unseen, own, sum: stored };
  const rows = [...unseen.map(({ row }) => row), ...(own && isChange(own) ? [own] : [])];
  const start = Math.max(
    0,
    rows.findIndex(({ base }) => base === said),
  );
  const sum = rows.length === 0 ? undefined : squashRows(rows.slice(start), j.ttls);
  return { seen, unseen, own, sum };
}

const isStagedLater = ({ later }: Judging, row: RRsetRow): boolean =>
  later.has(rowKey(row)) && later.get(rowKey(row)) !== baseOf(row);

function takenUp(j: Judging, row: RRsetRow): Taken {
  const { serial, version, fileSerial: replaced } = j;
  const isRollback =
    serialNewer(replaced ?? serial!, serial!) || (j.isCluster && j.known !== undefined);
  const isChance = isRollback || (j.later.size > 0 && isStagedLater(j, row));
  return { row, serial, version, replaced, ...(isChance && { isChance }) };
}

/** What an export was written with is the base of its merge. Null if the usual merge applies. */
function judgeAfterExport(
  j: Judging,
  key: string,
  { seen, unseen, own }: Changes,
  inFile: RRset,
): Verdict | null {
  if (j.serial === null || unseen.length > 0) return null;
  const { later, hasOthers } = j.exported;
  const row = own ?? { ...inFile, rdatas: [], base: "" };
  const base = baseOf(inFile);
  const takenAs = (change: RRsetRow) => withinLimit([...seen, takenUp(j, change)], j.ttls);
  if (!later.has(key)) {
    const isEdited = hasOthers && isChange(row) && baseOf(row) !== base;
    if (!isEdited || j.isUnexported(row)) return null;
    return { row, fate: "absorbed", taken: takenAs(row) };
  }
  const had = (j.isUnexported(row) ? undefined : later.get(key)) ?? inFile;
  const exported = { ...had, base: row.base };
  if (baseOf(had) === base && !isChange(exported)) return null;
  const verdict = judgeChange(
    { ...row, base: baseOf(had) },
    inFile,
    [had.ttl, ...j.ttls],
    j.later.has(key),
  );
  // A later change that the editor has made too is taken up with the others.
  const taken = verdict.fate === "absorbed" && !isOverride(verdict) ? row : exported;
  return { ...verdict, taken: isChange(taken) ? takenAs(taken) : seen };
}

function withinLimit(taken: readonly Taken[], ttls: readonly number[]): readonly Taken[] {
  if (taken.length <= TAKEN_MAX) return taken;
  const [first, second, ...rest] = taken as [Taken, Taken, ...Taken[]];
  return withinLimit([{ ...first, row: squashRows([first.row, second.row], ttls) }, ...rest], ttls);
}

function judgeChanges(j: Judging, key: string, changes: Changes, inFile: RRset): Verdict {
  const { seen, unseen, sum } = changes;
  const said = baseOf(inFile);
  const change = sum ?? { ...inFile, base: said };
  if (sum === undefined && unseen.length === 0)
    return { row: change, fate: "absorbed", taken: withUndone(j, withinLimit(seen, j.ttls), said) };
  const verdict = judgeChange(change, inFile, j.ttls, j.losesFile || j.later.has(key));
  // A zone of the API has to return whole, whatever its first file says.
  const isFirst = j.fileSerial === null && said !== "" && seen.length + unseen.length === 0;
  // Changes that later files have had stay theirs, even if the file of a rollback agrees with them.
  const isTaken = verdict.fate === "absorbed" && !(j.isCluster && j.known && areExported(changes));
  if ((isTaken || isFirst) && j.serial !== null && isChange(change)) {
    const rest = verdict.lostTtl === undefined ? change : withoutTtlChange(change, j.ttls);
    const isWhole = rest === change && verdict.fate === "absorbed" && unseen.length > 0;
    const added = isWhole ? takenApart(j, changes) : [takenUp(j, rest)];
    const taken = isChange(rest) ? [...seen, ...added] : seen;
    return { ...verdict, taken: withinLimit(taken, j.ttls) };
  }
  const isOlder = unseen.length > 0 || (j.losesFile && change.base !== "");
  // A row that has won against a staged file has that file as its base, and the earlier bases would conflict with it.
  const isOver = verdict.fate === "overridden" || (j.later.has(key) && change.base !== said);
  const ahead = isOlder && !isOver ? aheadOf(j, changes, verdict) : [];
  return { ...verdict, taken: [...withinLimit(seen, j.ttls), ...ahead] };
}

const areExported = ({ unseen, own }: Changes): boolean =>
  !(own && isChange(own)) && unseen.every(({ serial, isChance }) => serial !== null && !isChance);

/** A file agrees with the sum of these changes. Other files have seen only the first ones, which keep their bases. */
function takenApart(j: Judging, { unseen, own }: Changes): Taken[] {
  const all = own && isChange(own) ? [...unseen, { row: own, serial: null }] : unseen;
  return all.map(({ isAhead: _, result: __, isUndone: ___, ...one }: Taken, i) =>
    one.serial === null || i === all.length - 1 ? takenUp(j, one.row) : one,
  );
}

/** Each change keeps its own base, for the files that have seen those before it. */
function aheadOf(j: Judging, { unseen, own }: Changes, { row, fate }: Verdict): Taken[] {
  const open = unseen.filter(({ serial }) => serial === null);
  if (own && isChange(own)) open.push({ row: own, serial: null });
  const all = [...unseen.filter(({ serial }) => serial !== null), ...withinLimit(open, j.ttls)];
  const result = fate === "counts" ? baseOf(row) : null;
  return all.map((one, i) => ({
    ...one,
    isAhead: true,
    isUndone: undefined,
    result: i === all.length - 1 && result !== baseOf(one.row) ? result : undefined,
  }));
}

/** What is remembered beside a file that has seen all these changes, and says `said`. */
function withUndone(j: Judging, taken: readonly Taken[], said: string): readonly Taken[] {
  if (taken.length === 0) return taken;
  if (said === baseOf(taken.at(-1)!.row)) return taken.map(({ isUndone: _, ...one }) => one);
  if (areUndone(taken)) return j.takenSizes().undone > UNDONE_SIZE_MAX ? [] : taken;
  const isUndone = said === "" || taken.some(({ row }) => row.base === said);
  return isUndone ? taken.map((one) => ({ ...one, isUndone })) : taken;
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
