// SPDX-License-Identifier: Apache-2.0
/**
 * The job "replacedRows": which RRsets of a replaced store fit a zone as the cluster has it. An RRset is taken
 * if it merges with that of the cluster without a conflict. Otherwise the cluster keeps its own.
 */

import { hasError, mainFault } from "../../base/common/faults.ts";
import { mapValues } from "../../base/common/packed-map.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { equalRdata } from "../../dns/protocol/rdata.ts";
import { checkFittedZone } from "../../dns/zone/check.ts";
import { type RRset } from "../../dns/zone/records.ts";
import { refusesStrict } from "../../dns/zone/strict.ts";
import { isChallengeName } from "../../state/merge/records/export-line.ts";
import { isSignedFile, rrsetsAt, type ScannedFile } from "../../state/merge/records/judge.ts";
import { readZonePast } from "../../state/merge/records/past.ts";
import { mergeRRset } from "../../state/merge/records/rrset.ts";
import { openStoreReader, type StoreReader } from "../../state/store/reader.ts";
import {
  baseOf,
  decodeRRset,
  ownerKeys,
  type RRsetRow,
  readRRsetRows,
  rowKey,
  zoneScope,
} from "../../state/store/zone-rows.ts";
import { packedNames } from "../../steering/resource/steered-names.ts";
import type { Steering, Zone } from "../../steering/resource/types.ts";
import { steeredIndex } from "./steered-owners.ts";
import { readerOf, withRows } from "./stored-rows.ts";
import { readChangedZone } from "./zone.ts";

export interface ReplacedRowsJob {
  readonly stateFolder: string;
  /** Of the replaced store's file. */
  readonly name: string;
  readonly zone: Zone;
  readonly revision: number;
}

export interface ReplacedRows {
  /** The version of the store that they were compared with. */
  readonly base: number;
  /** As the cluster serves it; null if the zone is signed, and so takes no rows. */
  readonly served: { readonly digest: string; readonly serial: number } | null;
  /** The rows to write, by owner. */
  readonly owners: readonly (readonly RRsetRow[])[];
  readonly lost: readonly RRsetRow[];
}

/** Throws if the zone cannot be compared now. */
export function findReplacedRows(job: ReplacedRowsJob): ReplacedRows {
  const old = openStoreReader(job.stateFolder, job.name);
  const reader = readerOf(job.stateFolder);
  try {
    return reader.consistently(() => compare(job, old, reader));
  } finally {
    old.close();
  }
}

function compare(job: ReplacedRowsJob, old: StoreReader, reader: StoreReader): ReplacedRows {
  const { stateFolder, revision, zone } = job;
  const read = readChangedZone({ ...zone, updatable: true, store: { stateFolder, revision } });
  const { zone: present, basis } = read;
  if (present === null) throw new Error(`${zone.apex}: ${mainFault(read.faults)?.detail}`);
  const isSigned = isSignedFile(present);
  if (basis!.rebase !== undefined && !isSigned) {
    throw new Error(`${zone.apex}: its file has changed, and is not merged with the store yet`);
  }
  const scope = zoneScope(zone.apex);
  const hasCommonPast = old.head().position > 0;
  const { ttls } = readZonePast(old, scope);
  const lost: RRsetRow[] = [];
  const wishes: Wish[] = [];
  for (const own of readRRsetRows(old, scope)) {
    const stored = reader.get({ scope, key: rowKey(own) });
    const served = rrsetsAt(present, own.owner).find(({ type }) => type === own.type) ?? null;
    if (baseOf(served) === baseOf(own) || baseOf(own) === own.base) continue;
    // With a common past, a row of the cluster may be a later state of this one.
    const isClosed = isSigned || (hasCommonPast && stored !== null);
    const merged = isClosed ? null : mergedWith(own, served ?? { ...own, rdatas: [] }, ttls);
    const base = stored?.value ? decodeRRset({ ...stored, value: stored.value }).base : null;
    const row = merged && { ...merged, base: base ?? baseOf(served) };
    if (row === null) lost.push(own);
    else if (baseOf(row) !== baseOf(served)) wishes.push({ own, row });
  }
  const byOwner = [...Map.groupBy(wishes, ({ own }) => ownerKeys(own.owner)).values()];
  const taken = new Set(fitting(byOwner, [], (rows) => isValid(zone, present, rows)));
  for (const { own } of byOwner.filter((one) => !taken.has(one)).flat()) lost.push(own);
  return {
    base: reader.head().version,
    served: isSigned ? null : { digest: basis!.file!, serial: basis!.serial },
    owners: [...taken].map((one) => one.map(({ row }) => row)),
    lost,
  };
}

interface Wish {
  readonly own: RRsetRow;
  /** What the cluster is to get for it. */
  readonly row: RRsetRow;
}

type Owners = readonly (readonly Wish[])[];

/** Null if the two contradict each other. */
function mergedWith(own: RRsetRow, served: RRset, ttls: readonly number[]): RRset | null {
  const { owner, type } = own;
  const { rrset, conflict } = mergeRRset(own, served, ttls, "other");
  const copy = { owner, type, ttl: rrset.ttl, rdatas: rrset.rdatas.map((one) => one.slice()) };
  if (conflict === null) return copy;
  // Each challenge stands for itself, and its order still waits for it.
  const isChallenge = type === Type.TXT && isChallengeName(owner);
  if (!isChallenge || own.base !== "") return null;
  const more = own.rdatas.filter(
    (one) => !copy.rdatas.some((other) => equalRdata(type, one, other)),
  );
  return { ...copy, rdatas: [...copy.rdatas, ...more] };
}

/** Those of `owners` that are valid beside `taken`. A list that is not is halved. */
function fitting(owners: Owners, taken: Owners, fits: (rows: RRsetRow[]) => boolean): Owners {
  if (owners.length === 0 || fits([...taken, ...owners].flat().map(({ row }) => row)))
    return owners;
  if (owners.length === 1) return [];
  const first = fitting(owners.slice(0, owners.length >> 1), taken, fits);
  return [...first, ...fitting(owners.slice(owners.length >> 1), [...taken, ...first], fits)];
}

function isValid(zone: Zone, present: ScannedFile, rows: readonly RRsetRow[]): boolean {
  // Names of the API give way to records.
  const ofFiles = (steering: Steering) => steering.filter(({ isFromApi }) => !isFromApi);
  const steered = steeredIndex(mapValues(packedNames(zone.steered), ofFiles));
  const { value, index } = withRows({ ...present, apex: zone.apex, digest: "", steered }, rows, 1);
  const faults = checkFittedZone(value, index, steered);
  return !hasError(faults) && !(zone.strict && faults.some(refusesStrict));
}
