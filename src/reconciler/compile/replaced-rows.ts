// SPDX-License-Identifier: Apache-2.0
/**
 * The compiler job "replacedRows". After the store of a server was replaced by that of its cluster,
 * it finds the RRsets of the old store that can be carried over into a zone. An RRset is taken if
 * it merges with that of the cluster without a conflict. Otherwise the cluster keeps its own, and the
 * old row is "lost".
 */

import { hasError, mainFault } from "../../base/common/faults.ts";
import { mapValues } from "../../base/common/packed-map.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { equalRdata } from "../../dns/protocol/rdata.ts";
import { checkFittedZone } from "../../dns/zone/check.ts";
import { type RRset } from "../../dns/zone/records.ts";
import { refusesStrict } from "../../dns/zone/strict.ts";
import { mergeFields } from "../../state/merge/fields.ts";
import { isChallengeName } from "../../state/merge/records/export-line.ts";
import { RRsetValues } from "../../state/merge/records/rrset-values.ts";
import {
  isSignedFile,
  listFileRRsetsAt,
  type ScannedFile,
} from "../../state/merge/records/zone-file.ts";
import { openStoreReader, type StoreReader } from "../../state/store/reader.ts";
import {
  baseOf,
  decodeRRset,
  describeBase,
  ownerKeys,
  type RRsetRow,
  readRRsetRows,
  rowKey,
  zoneScope,
} from "../../state/store/zone-rows.ts";
import { toPackedNames } from "../../steering/resource/steered-names.ts";
import type { Steering, Zone } from "../../steering/resource/types.ts";
import { applyRowsAndSerial } from "./apply-rows.ts";
import { buildIndexOfSteeredNames } from "./steered-owners.ts";
import { getSharedStoreReader } from "./stored-rows.ts";
import { readChangedZone } from "./unbuilt-zone.ts";

export interface ReplacedRowsJob {
  readonly stateFolder: string;
  /** The file name of the replaced store. */
  readonly name: string;
  readonly zone: Zone;
  /** The cluster's revision of the configuration that this server has loaded. */
  readonly revision: number;
}

export interface ReplacedRows {
  /** The version of the cluster's store that the rows were compared with. */
  readonly base: number;
  /** The zone's file as the cluster serves it. Null if the zone is signed, and so takes no rows. */
  readonly served: { readonly digest: string; readonly serial: number } | null;
  /** The rows to write, by owner. */
  readonly owners: readonly (readonly RRsetRow[])[];
  readonly lost: readonly RRsetRow[];
}

/** Throws if the zone cannot be compared now. */
export function findReplacedRows(job: ReplacedRowsJob): ReplacedRows {
  const old = openStoreReader(job.stateFolder, job.name);
  const reader = getSharedStoreReader(job.stateFolder);
  try {
    return reader.consistently(() => compareStores(job, old, reader));
  } finally {
    old.close();
  }
}

function compareStores(
  job: ReplacedRowsJob,
  oldStore: StoreReader,
  reader: StoreReader,
): ReplacedRows {
  const { stateFolder, revision, zone } = job;
  // With `updatable` the result has a basis even if the cluster has no rows of the zone.
  const read = readChangedZone({ ...zone, updatable: true, store: { stateFolder, revision } });
  const { zone: present, basis } = read;
  if (present === null) throw new Error(`${zone.apex}: ${mainFault(read.faults)?.detail}`);

  const isSigned = isSignedFile(present);
  if (basis!.rebase !== undefined && !isSigned) {
    throw new Error(`${zone.apex}: its file has changed, and is not merged with the store yet`);
  }

  const servedZone = { apex: zone.apex, present, isSigned };
  const { candidates, lost } = mergeOldRows(oldStore, reader, servedZone);
  // The rows of one owner are carried over together or not at all, and only if the zone stays valid.
  const byOwner = [...Map.groupBy(candidates, ({ oldRow }) => ownerKeys(oldRow.owner)).values()];
  const taken = new Set(
    selectValidOwners(byOwner, [], (rows) => isZoneValidWithRows(zone, present, rows)),
  );
  for (const { oldRow } of byOwner.filter((ownerRows) => !taken.has(ownerRows)).flat())
    lost.push(oldRow);

  return {
    base: reader.head().version,
    served: isSigned ? null : { digest: basis!.file, serial: basis!.serial },
    owners: [...taken].map((ownerRows) => ownerRows.map(({ row }) => row)),
    lost,
  };
}

interface ServedZone {
  readonly apex: string;
  /** Its records, from the file and the cluster's rows. */
  readonly present: ScannedFile;
  readonly isSigned: boolean;
}

function mergeOldRows(
  oldStore: StoreReader,
  reader: StoreReader,
  { apex, present, isSigned }: ServedZone,
): { candidates: Candidate[]; lost: RRsetRow[] } {
  const scope = zoneScope(apex);
  // Above position 0 the old store has applied a cluster's log, so the cluster may know its rows.
  const hasCommonPast = oldStore.head().position > 0;
  const lost: RRsetRow[] = [];
  const candidates: Candidate[] = [];
  for (const oldRow of readRRsetRows(oldStore, scope)) {
    const clusterRow = reader.get({ scope, key: rowKey(oldRow) });
    const served =
      listFileRRsetsAt(present, oldRow.owner).find(({ type }) => type === oldRow.type) ?? null;
    // `baseOf` is the digest of an RRset, and `base` that of the RRset before the change.
    const addsNothing = baseOf(served) === baseOf(oldRow) || baseOf(oldRow) === oldRow.base;
    if (addsNothing) continue;

    // A signed zone takes no rows. And with a common past, the cluster's row may be a later state
    // of this one, which must not be undone.
    const isUnmergeable = isSigned || (hasCommonPast && clusterRow !== null);
    const merged = isUnmergeable
      ? null
      : mergeWithServed(oldRow, served ?? { ...oldRow, rdatas: [] });
    // The new row needs the RRset of the cluster's file as its base. The cluster's row has that
    // base; without such a row, the served RRset is the file's.
    const { base, baseTtl } = clusterRow?.value
      ? decodeRRset({ ...clusterRow, value: clusterRow.value })
      : describeBase(served);
    const row = merged && { ...merged, base, baseTtl };
    if (row === null) lost.push(oldRow);
    else if (baseOf(row) !== baseOf(served)) candidates.push({ oldRow, row });
  }
  return { candidates, lost };
}

interface Candidate {
  readonly oldRow: RRsetRow;
  readonly row: RRsetRow;
}

type Owners = readonly (readonly Candidate[])[];

/** Merges a row of the replaced store with the served RRset. Returns null if they conflict. */
function mergeWithServed(oldRow: RRsetRow, served: RRset): RRset | null {
  const { owner, type } = oldRow;
  const values = new RRsetValues(oldRow);
  const inCluster = values.fromRRset(served);
  const after = values.fromRRset(oldRow);
  const { value, conflicts } = mergeFields(inCluster, { before: values.fromBase(oldRow), after });
  const { ttl, rdatas } = values.toRRset(value);
  const copy = { owner, type, ttl, rdatas: rdatas.map((rdata) => rdata.slice()) };
  if (conflicts.length === 0) return copy;

  // ACME challenges are independent of each other, and a certificate order may still wait for each.
  // So if the old row has created the RRset, the records of both sides are kept.
  const isChallenge = type === Type.TXT && isChallengeName(owner);
  if (!isChallenge || oldRow.base !== "") return null;
  const missingRdatas = oldRow.rdatas.filter(
    (rdata) => !copy.rdatas.some((other) => equalRdata(type, rdata, other)),
  );
  return { ...copy, rdatas: [...copy.rdatas, ...missingRdatas] };
}

/**
 * Selects those of `owners` whose rows leave the zone valid, on top of those already `taken`. If
 * all fit together, it takes all. Otherwise it tries the first half, and then the second half on
 * top of what the first gave. A single owner that does not fit is dropped.
 */
function selectValidOwners(
  owners: Owners,
  taken: Owners,
  fits: (rows: RRsetRow[]) => boolean,
): Owners {
  if (owners.length === 0) return owners;
  const rows = [...taken, ...owners].flat().map(({ row }) => row);
  if (fits(rows)) return owners;
  if (owners.length === 1) return [];

  const middle = Math.floor(owners.length / 2);
  const first = selectValidOwners(owners.slice(0, middle), taken, fits);
  const second = selectValidOwners(owners.slice(middle), [...taken, ...first], fits);
  return [...first, ...second];
}

function isZoneValidWithRows(zone: Zone, present: ScannedFile, rows: readonly RRsetRow[]): boolean {
  // Names that were steered by API give way to records, so they are left out of the check.
  const keepFileSteering = (steering: Steering) => steering.filter(({ isFromApi }) => !isFromApi);
  const steered = buildIndexOfSteeredNames(
    mapValues(toPackedNames(zone.steered), keepFileSteering),
  );
  // The digest and the serial do not matter for the check.
  const file = { ...present, apex: zone.apex, digest: "", steered };
  const anySerial = 1;
  const { value, index } = applyRowsAndSerial(file, rows, anySerial);
  const faults = checkFittedZone(value, index, steered);
  return !hasError(faults) && !(zone.strict && faults.some(refusesStrict));
}
