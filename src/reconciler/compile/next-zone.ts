// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the harms of the next version of a zone, before any server loads it. The file and the rows
 * are read, but not built, and compared with the version in the table. A "pointer" is a record such as
 * a CNAME that sends clients on to another name. The "end" of a name is where its chain of pointers leads.
 */

import type { ChainEnd } from "../../base/common/chain-end.ts";
import type { Fault } from "../../base/common/faults.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { nameFromText, nameToText, parentName } from "../../dns/protocol/names.ts";
import { checkDates } from "../../dns/zone/check-dates.ts";
import { ownerName, typesAt } from "../../dns/zone/owner-index.ts";
import { isSigned } from "../../dns/zone/signed.ts";
import { digest } from "../../runtime/keys/key-pair.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import { sourceZone } from "../../serving/table/zone-records.ts";
import { listFileRRsetsAt, type ScannedFile } from "../../state/merge/records/zone-file.ts";
import { iterateSteeredNames } from "../../steering/resource/steered-names.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { listSteeredTypesAt } from "../review/addresses.ts";
import { createAliasEffects } from "../review/aliases.ts";
import { createChildZoneView } from "../review/children.ts";
import { createHiddenNames } from "../review/hidden-names.ts";
import { type NameTypes, readTypesInTable } from "../review/name-types.ts";
import { findChainEnd, type RecordsAt, withZone, type Zones } from "../review/pointers.ts";
import { isDelegated, isPointer, type RecordHarms } from "../review/records.ts";
import { withReplacedSteering, zonesInTable } from "../review/served-names.ts";
import { refuseBogusFile, type ValidVersion } from "../review/valid-version.ts";
import { reviewVersion } from "../review/versions.ts";
import { readChangedZone } from "./unbuilt-zone.ts";
import type { ZoneJob } from "./zone-job.ts";

export interface ServedTable {
  readonly views: TableViews;
  /** The offset of the table's root in `views`; 0 without a table. */
  readonly root: number;
}

export interface NextZoneReview extends RecordHarms {
  readonly faults: readonly Fault[];
  /** The file overrides at least one row of the store. */
  readonly overrides: boolean;
  /**
   * The record types of each name that the caller has asked for (`owners`). A zone with errors
   * would not be loaded, so it has no types, ends or harms.
   */
  readonly types: ReadonlyMap<string, readonly number[]>;
  /** The end of each of `owners`, where it gets its addresses. */
  readonly ends: ReadonlyMap<string, ChainEnd>;
}

export interface NextZoneJob extends Omit<ZoneJob, "known" | "strict"> {
  /** The apexes of this server's zones directly below this one, after the change. */
  readonly children: readonly string[];
  /** Set if validators accept the served version. A file that they would reject is then refused. */
  readonly valid?: ValidVersion | null;
}

export interface ChangedZones {
  readonly served: ServedTable;
  /** The zones that are removed, or will get their records from elsewhere. */
  readonly unknown: ReadonlySet<string>;
  /** By apex: the zones with other steered names. */
  readonly steering: ReadonlyMap<string, Pick<Zone, "steered">>;
}

/** Looks up all zones as they will be after a change. The file of a zone in `jobs` is read at its first lookup. */
export function createZonesAfterChange(
  { served, unknown, steering }: ChangedZones,
  jobs?: ReadonlyMap<string, NextZoneJob>,
): Zones {
  const servedZones = withReplacedSteering(zonesInTable(served.views, served.root), (apex) =>
    steering.get(apex),
  );
  const filesRead = new Map<string, RecordsAt | null>();

  return (name) => {
    const apex = nameToText(name);
    if (unknown.has(apex)) return null;

    const job = jobs?.get(apex);
    if (job === undefined) return servedZones(name);

    if (!filesRead.has(apex)) {
      const { zone } = readChangedZone(job);
      // The entry is null if the file has errors.
      filesRead.set(apex, zone && createFileTypeLookup(zone, job));
    }
    return filesRead.get(apex);
  };
}

export function addChainEnds(
  ends: Map<string, ChainEnd>,
  owners: readonly string[],
  zones: Zones,
): void {
  for (const owner of owners)
    if (!ends.has(owner)) ends.set(owner, findChainEnd(nameFromText(owner)!, zones));
}

/**
 * Reads the next version of a zone, and compares it name by name with the served one. `owners`
 * lists the names whose types and ends the caller needs. `zonesAfter` looks up all zones after the
 * change.
 */
export function reviewNextZone(
  { views, root }: ServedTable,
  job: NextZoneJob,
  owners: readonly string[],
  zonesAfter: Zones,
): NextZoneReview {
  const { zone, faults, overridden = [] } = readChangedZone(job);
  const types = new Map<string, readonly number[]>();
  const ends = new Map<string, ChainEnd>();
  const overrides = overridden.length > 0;
  const result = { aliases: createAliasEffects(), repointed: [], faults, overrides, types, ends };
  if (zone === null) return { ...result, harms: [] };

  const { value, index } = zone;
  if (job.valid) {
    const findings = [...faults, ...checkDates(value, index, Math.floor(Date.now() / 1000))];
    const refusal = refuseBogusFile(job, job.valid, isSigned(value, index), findings);
    if (refusal !== null) return { ...result, faults: [refusal, ...findings], harms: [] };
  }

  const nextAt = createFileTypeLookup(zone, job);
  const nextTypesAt = (name: Uint8Array) => typesAt(zone, name);
  for (const owner of owners) types.set(owner, nextTypesAt(nameFromText(owner)!));
  addChainEnds(ends, owners, withZone(zonesAfter, value.apex, nextAt));

  // A name at or below the apex of a child zone is hidden: the child answers for it. `hidden`
  // collects the new records of that kind, also for a zone that is not served yet.
  const served = root === 0 ? null : sourceZone(views, root, value.apex);
  const childApexes = new Set(job.children);
  const hidden = createHiddenNames(job.apex, (name) => childApexes.has(name));
  const servedAt = (owner: Uint8Array) => readTypesInTable(views, served, owner);
  const servedTypesAt = (name: Uint8Array) => servedAt(name).records;
  if (childApexes.size > 0)
    for (const owner of listOwners(zone)) hidden.addRecords(owner, servedTypesAt, nextTypesAt);
  if (served === null) return { ...result, harms: hidden.harms() };

  const shards = Array.from(served.shardRefs, (ref) => ({ views, ref }));
  const before = { apex: served.apex, shards, policies: served.aliases, recordsAt: servedAt };
  const children = createChildZoneView(views, () => root, value.apex, digest);
  const otherZones = [zonesInTable(views, root), zonesAfter] as const;
  const found = runToEnd(reviewVersion(before, nextAt, [listOwners(zone)], children, otherZones));
  return { ...result, ...found, harms: [...found.harms, ...hidden.harms()] };
}

/** Runs a review without pausing where it yields, since no other work waits for this thread. */
function runToEnd<T>(work: Generator<void, T>): T {
  let step = work.next();
  while (!step.done) step = work.next();
  return step.value;
}

/**
 * Returns a lookup of the types and pointers at a name, for a zone that is not built.
 * `readTypesInTable` does the same for the table.
 */
function createFileTypeLookup(
  zone: ScannedFile,
  job: NextZoneJob,
): (owner: Uint8Array) => NameTypes {
  let parents: ReadonlySet<string> | undefined;
  return (owner) => {
    const records = typesAt(zone, owner);
    // The default 0 is no record type. It applies if the name has no pointer, and gives no data.
    const findRdatas = (type = 0) =>
      records.includes(type)
        ? listFileRRsetsAt(zone, owner).find((set) => set.type === type)!.rdatas
        : [];
    return {
      records,
      steered: job.steered.length === 0 ? [] : listSteeredTypesAt(job, nameToText(owner)),
      target: findRdatas(records.find(isPointer))[0] ?? null,
      dname: findRdatas(Type.DNAME)[0] ?? null,
      ds: findRdatas(Type.DS),
      txt: findRdatas(Type.TXT),
      isDelegated: isDelegated(owner, zone.value.apex, (name) => typesAt(zone, name)),
      hasNamesBelow() {
        parents ??= collectParents(zone, job);
        return parents.has(nameToText(owner));
      },
    };
  };
}

function* listOwners({ value, index }: ScannedFile): Generator<Uint8Array> {
  for (let i = 0; i < index.ownerCount; i += 1) yield ownerName(value, index, i);
}

function collectParents(zone: ScannedFile, { steered }: NextZoneJob): Set<string> {
  const parents = new Set<string>();
  const addParents = (owner: Uint8Array): void => {
    let name = parentName(owner);
    while (name && name.length > zone.value.apex.length) {
      parents.add(nameToText(name));
      name = parentName(name);
    }
  };

  for (const owner of listOwners(zone)) addParents(owner);
  for (const { owner } of iterateSteeredNames(steered)) addParents(nameFromText(owner)!);
  return parents;
}
