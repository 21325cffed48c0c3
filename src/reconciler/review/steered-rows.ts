// SPDX-License-Identifier: Apache-2.0
/**
 * Warns of records that were set through the API and will no longer be served, because the
 * configuration files begin to steer their names.
 */
import { typeText } from "../../dns/protocol/iana.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import { isSteeredAway } from "../../dns/zone/exclusion.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import { hasRRsetRows, rowKey, zoneScope } from "../../state/store/zone-rows.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import { diffSteeredNames, sameNames } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import { listSteeredTypesAt, type RecordTypes } from "../review/addresses.ts";

/**
 * Yields one warning for each such RRset. `zones` are the zones after the change. `servedTypes`
 * gives the record types of a name before it.
 */
export function* warnOfSteeredAwayRows(
  reader: StoreReader,
  before: DesiredState,
  zones: readonly Zone[],
  servedTypes: RecordTypes,
): Generator<string> {
  for (const zone of zones) {
    const old = findZoneByApex(before, zone.apex);
    if (!old || sameNames(old.steered, zone.steered) || !hasRRsetRows(reader, zone.apex)) continue;

    for (const [name] of diffSteeredNames(old.steered, zone.steered)) {
      const steered = listSteeredTypesAt(zone, name);
      for (const type of servedTypes(name)?.filter((servedType) =>
        isSteeredAway(steered, servedType),
      ) ?? []) {
        const key = rowKey({ owner: nameFromText(name)!, type });
        if (reader.get({ scope: zoneScope(zone.apex), key })?.value)
          yield `${name} ${typeText(type)}, set at run time, is not served while the files steer that name`;
      }
    }
  }
}
