// SPDX-License-Identifier: Apache-2.0
/**
 * Compares a zone of the revision that is being rolled out, with its rows, to the served zone. It
 * finds the record types that the new version adds.
 */
import { nameToText } from "../../dns/protocol/names.ts";
import { ownerName, typesAt } from "../../dns/zone/owner-index.ts";
import { refusesZone } from "../../dns/zone/strict.ts";
import { sourceZone } from "../../serving/table/zone-records.ts";
import { isSignedFile } from "../../state/merge/records/zone-file.ts";
import { readTypesInTable } from "../review/name-types.ts";
import type { ServedTable } from "./next-zone.ts";
import { readChangedZone } from "./unbuilt-zone.ts";
import type { ZoneJob } from "./zone-job.ts";

export interface StagedZoneJob
  extends Pick<ZoneJob, "apex" | "file" | "aliases" | "steered" | "strict" | "bounds"> {
  readonly stateFolder: string;
  readonly served: ServedTable;
}

export interface StagedZone {
  /**
   * By name: the types that the new version has and the served one lacks. For a signed file, only
   * the apex is compared.
   */
  readonly added: ReadonlyMap<string, readonly number[]>;
  /** Why the zone would not be loaded. */
  readonly error?: string | undefined;
}

export function compareStagedZone({
  stateFolder,
  served,
  strict,
  ...job
}: StagedZoneJob): StagedZone {
  const { zone, faults } = readChangedZone({ ...job, store: { stateFolder } });
  const added = new Map<string, readonly number[]>();
  const error = faults.find((fault) => refusesZone(fault, strict));
  const hasTable = served.root !== 0;
  if (zone === null || error || !hasTable) return { added, error: error?.detail };

  const { value, index } = zone;
  const before = sourceZone(served.views, served.root, value.apex);
  const noteAddedTypes = (owner: Uint8Array): void => {
    const { records } = readTypesInTable(served.views, before, owner);
    const types = typesAt(zone, owner).filter((type) => !records.includes(type));
    if (types.length > 0) added.set(nameToText(owner), types);
  };

  // A signed file takes no change by API at all, and the RRSIG at its apex shows that to the caller.
  if (isSignedFile(zone)) noteAddedTypes(value.apex);
  else for (let i = 0; i < index.ownerCount; i += 1) noteAddedTypes(ownerName(value, index, i));
  return { added };
}
