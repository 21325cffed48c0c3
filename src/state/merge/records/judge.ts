// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which run-time changes of a zone, its rows in the store, still apply when its zone file
 * changes. judge-rrset.ts merges each RRset. This file then checks that the RRsets of each name can
 * coexist.
 *
 * Invariant
 *   file-wins-conflicts  The file also wins if a row cannot coexist with a CNAME of the file, or is a CNAME at
 *       a name where the file has records. Only a row that was written during the rollout of that file wins.
 */
import { Type, typeText } from "../../../dns/protocol/iana.ts";
import { nameToText } from "../../../dns/protocol/names.ts";
import { displaces, excludes, hasBlockedAlias } from "../../../dns/zone/exclusion.ts";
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
import { groupRowsByOwner, type OwnerRows } from "./owners.ts";
import { decodeTaken, NO_PAST } from "./past.ts";

export interface ScannedFile {
  readonly value: ZoneValue;
  readonly index: ZoneIndex;
}

interface ZoneContext extends MergeContext {
  readonly file: ScannedFile;
  readonly isSigned: boolean;
}

/**
 * Yields a verdict for each change of the zone. For the required order of `rows`, see
 * `groupRowsByOwner`.
 */
export function* judgeRows(
  file: ScannedFile,
  rows: Iterable<RRsetRow>,
  past = NO_PAST,
): Generator<Verdict> {
  const context: ZoneContext = {
    ...past,
    file,
    isSigned: isSignedFile(file),
    serial: readFileSerial(file),
    exportedAt: past.exported.version,
  };

  // A change after the export, or during the rollout, may have deleted its row. It must still be
  // judged.
  const laterKeys = [...past.exported.later.keys(), ...past.later.keys()];
  for (const owner of groupRowsByOwner(rows, past.taken(), laterKeys))
    yield* judgeOwner(context, owner);
}

function judgeOwner(context: ZoneContext, { owner, rrsets }: OwnerRows): Verdict[] {
  const inFile = listFileRRsetsAt(context.file, owner);
  const merged: Verdict[] = rrsets.map(({ key, type, stored, takenText }) => {
    const { ttl = 0, rdatas = [] } = inFile.find((rrset) => rrset.type === type) ?? {};
    // `files[0]` is the file in force. Its `lacks` shows which changes are ahead of it.
    const remembered = decodeTaken(key, takenText, context.files[0]?.lacks ?? []);
    const verdict = judgeRRset(context, key, stored, remembered, { owner, type, ttl, rdatas });
    return Object.assign(verdict, { stored, takenText });
  });

  // `later` has the RRsets that were changed during the rollout of this file. Only they can win
  // against it.
  const mayBeatFile = context.later.size > 0 && !context.isSigned;
  const verdicts = mayBeatFile ? deleteStagedClashes(context, merged, inFile) : merged;
  return overrideClashes(context, verdicts, inFile);
}

/**
 * Deletes the records of a staged (rolled-out) file that cannot coexist with a row that wins
 * against it.
 */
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
      excludes(rrset.type, row.type) || (hasBlockedAlias([rrset, row]) && !hasBlockedAlias(inFile));
    for (const rrset of inFile.filter(clashes)) {
      const deletion = { ...rrset, rdatas: [], base: baseOf(rrset) };
      byType.set(rrset.type, { ...byType.get(rrset.type), row: deletion, fate: "counts" });
    }
  }
  return [...byType.values()];
}

/**
 * Overrides the rows that cannot coexist with the other RRsets of their name (file-wins-conflicts),
 * and all rows if the file is signed.
 */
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
    // The API has replaced an A by a CNAME, which the file overrides. The deletion of the A is
    // forgotten: if a rollback repeated only that, the name would be empty.
    if (fate === "absorbed" && verdicts.some((other) => hasMadeRoomFor(row, other)))
      return { ...verdict, taken: [] };
    if (fate !== "counts") return verdict;

    const clashes = (other: RRset): boolean =>
      row.rdatas.length > 0 && other.rdatas.length > 0 && excludes(other.type, row.type);
    // A remembered change that is served again has no row, and was not checked against the rows
    // that were written since.
    const isLost =
      isSigned || servedFromFile.some(clashes) || (!stored && servedFromStore.some(clashes));
    if (!isLost) return verdict;
    return { ...verdict, fate: "overridden", lostTtl: undefined, taken: withoutAhead(verdict) };
  });
}

/** Whether `deletion` has made room for a change that is overridden. */
const hasMadeRoomFor = (deletion: RRsetRow, { row, fate }: Verdict): boolean =>
  fate === "overridden" &&
  row.rdatas.length > 0 &&
  deletion.rdatas.length === 0 &&
  isChange(deletion) &&
  displaces(deletion.type, row.type);

/** Returns the serial in the file's SOA, or null if it has none. */
export function readFileSerial(file: ScannedFile): number | null {
  const soa = listFileRRsetsAt(file, file.value.apex).find(({ type }) => type === Type.SOA);
  return soa === undefined ? null : soaSerial(soa.rdatas[0]!);
}

/** A signed file takes no rows and keeps its serial, since either change would break its signatures. */
export function isSignedFile(file: ScannedFile): boolean {
  return listFileRRsetsAt(file, file.value.apex).some(({ type }) => type === Type.RRSIG);
}

export function listFileRRsetsAt({ value, index }: ScannedFile, owner: Uint8Array): RRset[] {
  const ownerIndex = index.find(owner, 0, owner.length);
  const rrsets: RRset[] = [];
  if (ownerIndex < 0) return rrsets;

  for (let from = index.start[ownerIndex]!; from < index.start[ownerIndex + 1]!; ) {
    const to = rrsetEnd(value, index, ownerIndex, from);
    rrsets.push(rrsetValue(value, index, from, to));
    from = to;
  }
  return rrsets;
}

/** Describes an overridden change as "name TYPE", with the TTL if only that is lost. */
export function describeOverride({ row, lostTtl }: Verdict): string {
  return lostTtl === undefined ? rrsetText(row) : `${rrsetText(row)} (only the TTL ${lostTtl})`;
}

export const rrsetText = ({ owner, type }: Pick<RRset, "owner" | "type">): string =>
  `${nameToText(owner)} ${typeText(type)}`;

/**
 * Returns the serial with which a file is served. An unchanged file keeps the zone's current
 * serial. A changed one gets its own serial or the next one, whichever is newer.
 */
export function computeServedSerial(
  { file, serial: currentSerial }: Pick<ZoneHead, "file" | "serial">,
  { digest, serial }: { readonly digest: string; readonly serial: number },
): number {
  if (file === null) return serial;
  const isSameFile =
    file.digest === digest || (file.flushed === digest && serial === currentSerial);
  return isSameFile ? currentSerial : laterSerial(serial, nextCount(currentSerial));
}

/** Returns `b` unless `a` is newer. */
export const laterSerial = (a: number, b: number): number => (serialNewer(a, b) ? a : b);
