// SPDX-License-Identifier: Apache-2.0
/**
 * Merges the rows of a zone with its next file. merge-rrset.ts merges each RRset, and this file then checks that the RRsets
 * of each name can coexist. The file wins such a clash, unless the row was written while that file was being rolled out.
 * A file that is signed takes no rows at all.
 */

import { excludes, hasBlockedAlias } from "../../../dns/zone/exclusion.ts";
import type { RRset } from "../../../dns/zone/records.ts";
import { type RRsetRow, rowKey } from "../../store/zone-rows.ts";
import { mergeRRset, type Verdict, type Winner } from "./merge-rrset.ts";
import { groupRowsByOwner, type OwnerRows, type RRsetRows } from "./owners.ts";
import { isSignedFile, listFileRRsetsAt, type ScannedFile } from "./zone-file.ts";
import { NO_ZONE_PAST, type ZonePast } from "./zone-past.ts";

/** Yields a verdict for each RRset that has been changed. For the order of `rows`, see `groupRowsByOwner`. */
export function* mergeZoneRows(
  file: ScannedFile,
  rows: Iterable<RRsetRow>,
  past = NO_ZONE_PAST,
): Generator<Verdict> {
  const isSigned = isSignedFile(file);
  // These RRsets were changed too, but may have no row any more.
  const otherKeys = [...past.deletedKeys, ...past.beforeRollout.keys()];
  for (const owner of groupRowsByOwner(rows, past.scan(), otherKeys))
    yield* mergeOwner(past, owner, listFileRRsetsAt(file, owner.owner), isSigned);
}

function mergeOwner(
  past: ZonePast,
  { owner, rrsets }: OwnerRows,
  inFile: readonly RRset[],
  isSigned: boolean,
): Iterable<Verdict> {
  const byType = new Map<number, Verdict>();
  const merge = (type: number, winner?: Winner): void => {
    const rows: RRsetRows = rrsets.find((rrset) => rrset.type === type) ?? {
      key: rowKey({ owner, type }),
      type,
      stored: undefined,
    };
    const { ttl = 0, rdatas = [] } = inFile.find((rrset) => rrset.type === type) ?? {};
    byType.set(type, mergeRRset(past, rows, { owner, type, ttl, rdatas }, winner));
  };
  for (const { type } of rrsets) merge(type, isSigned ? "file" : undefined);

  // A row from the rollout of this file deletes the file's RRsets that clash with it, as a CNAME does an A RRset.
  if (past.beforeRollout.size > 0) {
    for (const { key, row } of listWithRecords(byType)) {
      if (!past.beforeRollout.has(key)) continue;
      for (const { type } of listClashesInFile(row, inFile)) merge(type, "deletion");
    }
  }
  for (const { row } of listExcluded(byType, inFile)) merge(row.type, "file");
  return byType.values();
}

type WithRecords = Verdict & { readonly row: RRsetRow };

const listWithRecords = (byType: ReadonlyMap<number, Verdict>): WithRecords[] =>
  [...byType.values()].filter((verdict): verdict is WithRecords => !!verdict.row?.rdatas.length);

function listClashesInFile(row: RRset, inFile: readonly RRset[]): RRset[] {
  // An ALIAS clashes with A and AAAA. But its type number is private, so a file that has both uses it for other data.
  const blocksAlias = (rrset: RRset) => hasBlockedAlias([rrset, row]) && !hasBlockedAlias(inFile);
  return inFile.filter((rrset) => excludes(rrset.type, row.type) || blocksAlias(rrset));
}

/**
 * Lists the rows that lose a clash. Any row loses against an RRset of the file. One that a rollback brings back (no `stored`)
 * also loses against the stored rows, which were written while it was absent.
 */
function listExcluded(byType: ReadonlyMap<number, Verdict>, inFile: readonly RRset[]) {
  const served = listWithRecords(byType);
  const fromFile = inFile.filter(({ type }) => byType.get(type)?.row === undefined);
  return served.filter(({ row, stored }) => {
    const excludesRow = ({ type }: RRset): boolean => excludes(type, row.type);
    if (fromFile.some(excludesRow)) return true;
    return !stored && served.some((other) => other.stored && excludesRow(other.row));
  });
}
