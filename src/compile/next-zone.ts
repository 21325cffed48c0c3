// SPDX-License-Identifier: Apache-2.0
/** Compares the file that a zone is to have, and its rows, with what a table serves of it. */

import type { ChainEnd } from "../base/chain-end.ts";
import type { Fault } from "../base/faults.ts";
import { Type } from "../dns/iana.ts";
import { nameFromText, nameToText, parentName } from "../dns/names.ts";
import { digest } from "../keys/key-pair.ts";
import { rrsetsAt, type ScannedFile } from "../merge/records/judge.ts";
import { namesIn } from "../resource/steered-names.ts";
import type { Zone } from "../resource/types.ts";
import { steeredTypes } from "../review/addresses.ts";
import { noEffects } from "../review/aliases.ts";
import { childrenOf } from "../review/children.ts";
import { createHiddenNames } from "../review/hidden-names.ts";
import { chainEnd, type RecordsAt, withZone, type Zones } from "../review/pointers.ts";
import { isDelegated, isPointer, type RecordHarms } from "../review/records.ts";
import { resteered, zonesInTable } from "../review/served-names.ts";
import { type NameTypes, reviewVersion, typesInTable } from "../review/versions.ts";
import type { TableViews } from "../table/reader.ts";
import { sourceZone } from "../table/zone-records.ts";
import { ownerName, typesAt } from "../zone/owner-index.ts";
import { readChangedZone, type ZoneJob } from "./zone.ts";

export interface ServedTable {
  readonly views: TableViews;
  /** 0 without a table. */
  readonly root: number;
}

export interface NextZoneReview extends RecordHarms {
  readonly faults: readonly Fault[];
  /** The file wins against some row. */
  readonly overrides: boolean;
  /** Of the records of `owners`. A zone with errors is not loaded, and has no harms and none of these. */
  readonly types: ReadonlyMap<string, readonly number[]>;
  readonly ends: ReadonlyMap<string, ChainEnd>;
}

export interface NextZoneJob extends Omit<ZoneJob, "known" | "strict"> {
  /** The apexes of the zones below it. */
  readonly children: readonly string[];
}

export interface ChangedZones {
  readonly served: ServedTable;
  /** The zones that end, or get their records from elsewhere. */
  readonly unknown: ReadonlySet<string>;
  /** By apex: the zones with other steered names. */
  readonly steering: ReadonlyMap<string, Pick<Zone, "steered">>;
}

/** All zones after a change. The file of one of `jobs` is read only if a name leads into it. */
export function zonesAfter(
  { served, unknown, steering }: ChangedZones,
  jobs?: ReadonlyMap<string, NextZoneJob>,
): Zones {
  const kept = resteered(zonesInTable(served.views, served.root), (apex) => steering.get(apex));
  const read = new Map<string, RecordsAt | null>();
  return (name) => {
    const apex = nameToText(name);
    if (unknown.has(apex)) return null;
    const job = jobs?.get(apex);
    if (job === undefined) return kept(name);
    if (!read.has(apex)) {
      const { zone } = readChangedZone(job);
      read.set(apex, zone && typesInFile(zone, job));
    }
    return read.get(apex);
  };
}

export function addEnds(
  ends: Map<string, ChainEnd>,
  owners: readonly string[],
  zones: Zones,
): void {
  for (const owner of owners)
    if (!ends.has(owner)) ends.set(owner, chainEnd(nameFromText(owner)!, zones));
}

export function reviewNextZone(
  { views, root }: ServedTable,
  job: NextZoneJob,
  owners: readonly string[],
  others: Zones,
): NextZoneReview {
  const { zone, faults, overridden = [] } = readChangedZone(job);
  const [types, ends] = [new Map<string, readonly number[]>(), new Map<string, ChainEnd>()];
  const overrides = overridden.length > 0;
  const read = { aliases: noEffects(), repointed: [], faults, overrides, types, ends };
  if (zone === null) return { ...read, harms: [] };
  const { value } = zone;
  const children = childrenOf(views, () => root, value.apex, digest);
  const next = typesInFile(zone, job);
  const recordsAt = (name: Uint8Array) => typesAt(zone, name);
  for (const owner of owners) types.set(owner, recordsAt(nameFromText(owner)!));
  addEnds(ends, owners, withZone(others, value.apex, next));
  const served = root === 0 ? null : sourceZone(views, root, value.apex);
  const apexes = new Set(job.children);
  const hidden = createHiddenNames(job.apex, (name) => apexes.has(name));
  const servedAt = (owner: Uint8Array) => typesInTable(views, served, owner);
  for (const owner of apexes.size > 0 ? ownersOf(zone) : [])
    hidden.addRecords(owner, (name) => servedAt(name).records, recordsAt);
  if (served === null) return { ...read, harms: hidden.harms() };
  const shards = Array.from(served.shardRefs, (ref) => ({ views, ref }));
  const before = { apex: served.apex, shards, policies: served.aliases, recordsAt: servedAt };
  const work = reviewVersion(before, next, [ownersOf(zone)], children, [
    zonesInTable(views, root),
    others,
  ]);
  for (let step = work.next(); ; step = work.next()) {
    if (step.done)
      return { ...read, ...step.value, harms: [...step.value.harms, ...hidden.harms()] };
  }
}

function typesInFile(zone: ScannedFile, job: NextZoneJob): (owner: Uint8Array) => NameTypes {
  let parents: ReadonlySet<string> | undefined;
  return (owner) => {
    const records = typesAt(zone, owner);
    const rdatasOf = (type = 0) =>
      records.includes(type) ? rrsetsAt(zone, owner).find((set) => set.type === type)!.rdatas : [];
    return {
      records,
      steered: job.steered.length === 0 ? [] : steeredTypes(job, nameToText(owner)),
      target: rdatasOf(records.find(isPointer))[0] ?? null,
      dname: rdatasOf(Type.DNAME)[0] ?? null,
      ds: rdatasOf(Type.DS),
      isDelegated: isDelegated(owner, zone.value.apex, (name) => typesAt(zone, name)),
      hasNamesBelow() {
        parents ??= parentsIn(zone, job);
        return parents.has(nameToText(owner));
      },
    };
  };
}

function* ownersOf({ value, index }: ScannedFile): Generator<Uint8Array> {
  for (let i = 0; i < index.ownerCount; i += 1) yield ownerName(value, index, i);
}

/** The names between the apex and its owners. */
function parentsIn(zone: ScannedFile, { steered }: NextZoneJob): Set<string> {
  const parents = new Set<string>();
  const add = (owner: Uint8Array): void => {
    for (
      let name = parentName(owner);
      name && name.length > zone.value.apex.length;
      name = parentName(name)
    )
      parents.add(nameToText(name));
  };
  for (const owner of ownersOf(zone)) add(owner);
  for (const { owner } of namesIn(steered)) add(nameFromText(owner)!);
  return parents;
}
