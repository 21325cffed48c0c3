// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which run-time changes of a zone, its rows in the store, still apply when its zone file
 * changes. judge-rrset.ts merges each RRset. This file then checks that the RRsets of each name can
 * coexist.
 *
 * Each RRset gets a verdict, with one of three fates:
 *   counts       the row is served in place of the file's RRset. A row without records deletes it
 *   absorbed     the file contains the change, so no row is needed
 *   overridden   the file conflicts with the change, and wins
 *
 * A change that a file has contained is remembered (`taken`), so that it can be served again if an
 * older file returns. It is then "ahead" of that file. A "staged" file is one that a cluster is
 * rolling out.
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
import { judgeRRset } from "./judge-rrset.ts";
import { groupRowsByOwner, type OwnerRows } from "./owners.ts";
import { decodeTaken, NO_PAST } from "./past.ts";
import { isChange, type MergeContext, type Verdict, withoutAhead } from "./verdict.ts";

/** A parsed zone file: its records, and their index by owner. */
export interface ScannedFile {
  readonly value: ZoneValue;
  readonly index: ZoneIndex;
}

interface ZoneContext extends MergeContext {
  readonly file: ScannedFile;
  readonly isSigned: boolean;
}

/**
 * Yields a verdict for each changed RRset of the zone. `past` is the zone's history (past.ts). For
 * the required order of `rows`, see `groupRowsByOwner`.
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

  // `past.exported.later` has the RRsets that were changed after this file was exported, and
  // `past.later` those changed while it was being rolled out. Such a change may have deleted its
  // row, and must still be judged.
  const laterKeys = [...past.exported.later.keys(), ...past.later.keys()];
  for (const owner of groupRowsByOwner(rows, past.taken(), laterKeys))
    yield* judgeOwner(context, owner);
}

/**
 * Judges one name in three steps: merges each RRset with the file, lets changes from the rollout
 * delete what clashes with them, and lets the file win all other clashes.
 */
function judgeOwner(context: ZoneContext, { owner, rrsets }: OwnerRows): Verdict[] {
  const inFile = listFileRRsetsAt(context.file, owner);
  const merged: Verdict[] = rrsets.map(({ key, type, stored, takenText }) => {
    const { ttl = 0, rdatas = [] } = inFile.find((rrset) => rrset.type === type) ?? {};
    // `takenText` is the stored form of the RRset's remembered changes. `files[0]` is the file that
    // was in force so far. Its `lacks` lists the store versions of the changes that it is too old
    // to contain; those are decoded as ahead.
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
 * Lets the rows that were written during the rollout of this file win against it. Each RRset of the
 * file that cannot coexist with such a row gets a verdict that deletes it.
 */
function deleteStagedClashes(
  context: ZoneContext,
  verdicts: readonly Verdict[],
  inFile: readonly RRset[],
): Verdict[] {
  const byType = new Map(verdicts.map((verdict) => [verdict.row.type, verdict]));
  for (const { row, fate } of verdicts) {
    // Only a row that is served, has records and was written during the rollout can win.
    if (fate !== "counts" || row.rdatas.length === 0 || !context.later.has(rowKey(row))) continue;

    // Two RRsets clash if one is a CNAME that excludes the other, or if one is an ALIAS and the
    // other has addresses. The second rule is off if the file itself has both at this name: ALIAS
    // has a private type number, which that file then uses for data of its own.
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
    // Example: the API has deleted an A to add a CNAME. The new file lacks the A too, but overrides
    // the CNAME. Then the deletion of the A is not remembered. Otherwise a rollback would repeat
    // the deletion without the CNAME, and leave the name empty.
    if (fate === "absorbed" && verdicts.some((other) => hasMadeRoomFor(row, other)))
      return { ...verdict, taken: [] };
    if (fate !== "counts") return verdict;

    const clashes = (other: RRset): boolean =>
      row.rdatas.length > 0 && other.rdatas.length > 0 && excludes(other.type, row.type);
    // The change loses if the file is signed, or if it clashes with an RRset that is served from
    // the file. A remembered change that is served again (it has no `stored` row) also loses
    // against the stored rows, because those were written without regard to it.
    const isLost =
      isSigned || servedFromFile.some(clashes) || (!stored && servedFromStore.some(clashes));
    if (!isLost) return verdict;
    // A lost change must not be served again, so the remembered changes that are ahead are dropped.
    return { ...verdict, fate: "overridden", lostTtl: undefined, taken: withoutAhead(verdict) };
  });
}

/**
 * Whether `deletion` removed an RRset that could not coexist with the row of this verdict, and that
 * row is now overridden.
 */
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

  // The records of an owner are adjacent in the index. Each round takes those of one type.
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
 * Returns the serial with which a file is served. The first argument is the zone as the store has
 * it, and the second the file. An unchanged file keeps the zone's current serial. A changed one
 * gets its own serial or the current one plus 1, whichever is newer.
 */
export function computeServedSerial(
  { file, serial: currentSerial }: Pick<ZoneHead, "file" | "serial">,
  { digest, serial }: { readonly digest: string; readonly serial: number },
): number {
  if (file === null) return serial;
  // A flush writes the served zone into its file. `flushed` is the digest of that file, which is no
  // change if it has the current serial.
  const isSameFile =
    file.digest === digest || (file.flushed === digest && serial === currentSerial);
  return isSameFile ? currentSerial : laterSerial(serial, nextCount(currentSerial));
}

/** Returns `b` unless `a` is newer. */
export const laterSerial = (a: number, b: number): number => (serialNewer(a, b) ? a : b);
