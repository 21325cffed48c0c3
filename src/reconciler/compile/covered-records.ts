// SPDX-License-Identifier: Apache-2.0
/**
 * Drops the records of a secondary zone that are replaced by the answers of steered names.
 *
 * Example: www is steered here, and the primary sends `www A 192.0.2.1` for its other secondaries,
 * which cannot steer. In a zone file that would be a mistake; here the record is "covered".
 * The saved version keeps the record, so it is served again when the steering ends.
 */
import { listSuspectSteeredOwners } from "../../dns/zone/check-steered.ts";
import { isCoveredBySteering } from "../../dns/zone/exclusion.ts";
import { createFaultList } from "../../dns/zone/fault-list.ts";
import { filterZoneRecords, type ZoneIndex } from "../../dns/zone/owner-index.ts";
import { recordOwner, recordType } from "../../dns/zone/records.ts";
import { isSigned } from "../../dns/zone/signed.ts";
import { createSteeredTypes, type SteeredIndex, steeredName } from "../../dns/zone/steered.ts";
import type { ZoneValue } from "../../dns/zone/value.ts";
import { sharedBuffer } from "./zone-scan.ts";

interface IndexedZone {
  readonly zone: ZoneValue;
  readonly index: ZoneIndex;
}

/**
 * Returns `indexed` itself if no record is covered. A zone that is signed elsewhere cannot be
 * steered, and stays whole.
 */
export function dropCoveredRecords(indexed: IndexedZone, steered: SteeredIndex): IndexedZone {
  const { zone, index } = indexed;
  if (steered.count === 0 || isSigned(zone, index)) return indexed;

  const apex = index.find(zone.apex, 0, zone.apex.length);
  const check = { zone, index, apex, steered: createSteeredTypes([]), ...createFaultList() };
  const covered = new Set<number>();
  for (const owner of listSuspectSteeredOwners(check, steered)) {
    const name = steeredName(steered, owner);
    const id = index.find(name, 0, name.length);
    if (id < 0) continue;

    const policiesOfName = steered.kinds[steered.kindOf[owner]!]!;
    const types = policiesOfName.flatMap((policy) => policy.types);
    for (const record of index.order.subarray(index.start[id], index.start[id + 1])) {
      if (isCoveredBySteering(types, recordType(zone, record))) covered.add(record);
    }
  }
  if (covered.size === 0) return indexed;

  // The index does not list the duplicates of a record, which are covered with it.
  const { typesOf } = createSteeredTypes(steered);
  for (const copy of index.duplicates) {
    const types = typesOf(recordOwner(zone, copy));
    if (isCoveredBySteering(types, recordType(zone, copy))) covered.add(copy);
  }

  const isShared = zone.octets.buffer instanceof SharedArrayBuffer;
  return filterZoneRecords(zone, (record) => !covered.has(record), isShared ? sharedBuffer : null);
}
