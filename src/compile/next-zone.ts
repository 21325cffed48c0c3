// SPDX-License-Identifier: Apache-2.0
/** Compares the file that a zone is to have, and its rows, with what a table serves of it. */
import type { Fault } from "../base/faults.ts";
import { Type } from "../dns/iana.ts";
import { nameFromText, nameToText } from "../dns/names.ts";
import { digest } from "../keys/key-pair.ts";
import { steeredTypes } from "../review/addresses.ts";
import { noEffects } from "../review/aliases.ts";
import { childrenOf } from "../review/children.ts";
import { createHiddenNames } from "../review/hidden-names.ts";
import { reachedTypes } from "../review/pointers.ts";
import { isDelegated, isPointer, type RecordHarms } from "../review/records.ts";
import { type NameTypes, reviewVersion, typesInTable } from "../review/versions.ts";
import { rrsetsAt, type ScannedFile } from "../store/zone-rule.ts";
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
  /** For those of them with a CNAME or ALIAS that can be followed: the types at its end. */
  readonly reached: ReadonlyMap<string, readonly number[]>;
}

export interface NextZoneJob extends Omit<ZoneJob, "known" | "strict"> {
  /** The apexes of the zones below it. */
  readonly children: readonly string[];
}

export function reviewNextZone(
  { views, root }: ServedTable,
  job: NextZoneJob,
  owners: readonly string[],
): NextZoneReview {
  const { zone, faults, overridden = [] } = readChangedZone(job);
  const [types, reached] = [
    new Map<string, readonly number[]>(),
    new Map<string, readonly number[]>(),
  ];
  const read = { aliases: noEffects(), faults, overrides: overridden.length > 0, types, reached };
  if (zone === null) return { ...read, harms: [] };
  const { value, index } = zone;
  const children = childrenOf(views, () => root, value.apex, digest);
  const next = (owner: Uint8Array) => typesInFile(zone, job, owner);
  const recordsAt = (name: Uint8Array) => typesAt(zone, name);
  for (const text of owners) {
    const owner = nameFromText(text)!;
    types.set(text, recordsAt(owner));
    const atTarget =
      types.get(text)!.some(isPointer) && reachedTypes(owner, value.apex, next, children.has);
    if (atTarget) reached.set(text, atTarget);
  }
  const served = root === 0 ? null : sourceZone(views, root, value.apex);
  const apexes = new Set(job.children);
  const hidden = createHiddenNames(job.apex, (name) => apexes.has(name));
  const servedAt = (owner: Uint8Array) => typesInTable(views, served, owner);
  for (let i = 0; apexes.size > 0 && i < index.ownerCount; i += 1)
    hidden.addRecords(ownerName(value, index, i), (name) => servedAt(name).records, recordsAt);
  if (served === null) return { ...read, harms: hidden.harms() };
  const shards = Array.from(served.shardRefs, (ref) => ({ views, ref }));
  const before = { apex: served.apex, shards, policies: served.aliases, recordsAt: servedAt };
  const work = reviewVersion(before, next, children);
  for (let step = work.next(); ; step = work.next()) {
    if (step.done)
      return { ...read, ...step.value, harms: [...step.value.harms, ...hidden.harms()] };
  }
}

function typesInFile(zone: ScannedFile, job: NextZoneJob, owner: Uint8Array): NameTypes {
  const records = typesAt(zone, owner);
  const pointer = records.find(isPointer);
  const sets = pointer !== undefined || records.includes(Type.DS) ? rrsetsAt(zone, owner) : [];
  return {
    records,
    steered: job.steered.length === 0 ? [] : steeredTypes(job, nameToText(owner)),
    target: sets.find(({ type }) => type === pointer)?.rdatas[0] ?? null,
    ds: sets.find(({ type }) => type === Type.DS)?.rdatas ?? [],
    isDelegated: isDelegated(owner, zone.value.apex, (name) => typesAt(zone, name)),
  };
}
