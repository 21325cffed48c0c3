// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which rows of a zone count beside a changed file. judge-rrset.ts merges each RRset. This file then checks
 * that the RRsets of each name can stand together.
 *
 * Invariant
 *   file-wins-conflicts  Also if a row cannot stand beside a CNAME of the file, or is a CNAME beside its
 *       records. Only a row that was written during the rollout of that file wins.
 */
import { Type, typeText } from "../../../dns/protocol/iana.ts";
import { nameToText } from "../../../dns/protocol/names.ts";
import { blockAlias, displaces, excludes } from "../../../dns/zone/exclusion.ts";
import { rrsetEnd, rrsetValue, type ZoneIndex } from "../../../dns/zone/owner-index.ts";
import type { RRset } from "../../../dns/zone/records.ts";
import { serialNewer, soaSerial } from "../../../dns/zone/serial.ts";
import type { ZoneValue } from "../../../dns/zone/value.ts";
import { nextCount } from "../../store/transaction.ts";
import { baseOf, type RRsetRow, rowKey, type ZoneHead } from "../../store/zone-rows.ts";
import {
  isChange,
  judgeRRset,
  type MergeContext,
  type Verdict,
  withoutAhead,
} from "./judge-rrset.ts";
import { type OwnerRows, rowsByOwner } from "./owners.ts";
import { decodeTaken, NO_PAST } from "./past.ts";

export interface ScannedFile {
  readonly value: ZoneValue;
  readonly index: ZoneIndex;
}

interface ZoneContext extends MergeContext {
  readonly file: ScannedFile;
  readonly isSigned: boolean;
}

/** What becomes of each change beside a changed file. For the order of `rows`, see `rowsByOwner`. */
export function* judgeRows(
  file: ScannedFile,
  rows: Iterable<RRsetRow>,
  past = NO_PAST,
): Generator<Verdict> {
  const context: ZoneContext = {
    ...past,
    file,
    isSigned: isSignedFile(file),
    serial: serialIn(file),
    exportedAt: past.exported.version,
  };

  // A later change may have deleted its row, and has to be judged all the same.
  const laterKeys = [...past.exported.later.keys(), ...past.later.keys()];
  for (const owner of rowsByOwner(rows, past.taken(), laterKeys)) yield* judgeOwner(context, owner);
}

function judgeOwner(context: ZoneContext, { owner, rrsets }: OwnerRows): Verdict[] {
  const inFile = rrsetsAt(context.file, owner);
  const merged: Verdict[] = rrsets.map(({ key, type, stored, takenText }) => {
    const { ttl = 0, rdatas = [] } = inFile.find((rrset) => rrset.type === type) ?? {};
    const remembered = decodeTaken(key, takenText, context.files[0]?.lacks ?? []);
    const verdict = judgeRRset(context, key, stored, remembered, { owner, type, ttl, rdatas });
    return Object.assign(verdict, { stored, takenText });
  });

  const mayBeatFile = context.later.size > 0 && !context.isSigned;
  const verdicts = mayBeatFile ? deleteStagedClashes(context, merged, inFile) : merged;
  return overrideClashes(context, verdicts, inFile);
}

/** Deletes the records of a staged file that cannot stand beside a row that wins against it. */
function deleteStagedClashes(
  context: ZoneContext,
  verdicts: readonly Verdict[],
  inFile: readonly RRset[],
): Verdict[] {
  const byType = new Map(verdicts.map((verdict) => [verdict.row.type, verdict]));
  for (const { row, fate } of verdicts) {
    if (fate !== "counts" || row.rdatas.length === 0 || !context.later.has(rowKey(row))) continue;

    // A file that has both an ALIAS and what blocks it uses that type number for data of its own.
    const clashes = (rrset: RRset): boolean =>
      excludes(rrset.type, row.type) || (blockAlias([rrset, row]) && !blockAlias(inFile));
    for (const rrset of inFile.filter(clashes)) {
      const deletion = { ...rrset, rdatas: [], base: baseOf(rrset) };
      byType.set(rrset.type, { ...byType.get(rrset.type), row: deletion, fate: "counts" });
    }
  }
  return [...byType.values()];
}

/** file-wins-conflicts: ends the rows that cannot stand beside the other RRsets of their name. */
function overrideClashes(
  { isSigned }: ZoneContext,
  verdicts: readonly Verdict[],
  inFile: readonly RRset[],
): Verdict[] {
  const isReplaced = ({ type }: RRset): boolean =>
    verdicts.some(({ row, fate }) => fate === "counts" && row.type === type);
  const servedFromFile = inFile.filter((rrset) => !isReplaced(rrset));
  const servedFromStore = verdicts.flatMap(({ row, fate, stored }) =>
    stored && fate === "counts" ? row : [],
  );

  return verdicts.map((verdict): Verdict => {
    const { row, fate, stored } = verdict;
    // The API has replaced an A by a CNAME, which is overridden now. If a rollback repeated only the deletion of the
    // A, the name would be empty.
    if (fate === "absorbed" && verdicts.some((other) => hasMadeWay(row, other)))
      return { ...verdict, taken: [] };
    if (fate !== "counts") return verdict;

    const clashes = (other: RRset): boolean =>
      row.rdatas.length > 0 && other.rdatas.length > 0 && excludes(other.type, row.type);
    // A change that returns has no row, and was not checked against the rows that were written since.
    const isLost =
      isSigned || servedFromFile.some(clashes) || (!stored && servedFromStore.some(clashes));
    if (!isLost) return verdict;
    return { ...verdict, fate: "overridden", lostTtl: undefined, taken: withoutAhead(verdict) };
  });
}

/** Whether `deletion` has made room for a change that is overridden. */
const hasMadeWay = (deletion: RRsetRow, { row, fate }: Verdict): boolean =>
  fate === "overridden" &&
  row.rdatas.length > 0 &&
  deletion.rdatas.length === 0 &&
  isChange(deletion) &&
  displaces(deletion.type, row.type);

/** Null without a SOA. */
export function serialIn(file: ScannedFile): number | null {
  const soa = rrsetsAt(file, file.value.apex).find(({ type }) => type === Type.SOA);
  return soa === undefined ? null : soaSerial(soa.rdatas[0]!);
}

/** A signed file takes no rows and keeps its serial, since either change would break its signatures. */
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
