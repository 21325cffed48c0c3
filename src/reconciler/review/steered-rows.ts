// SPDX-License-Identifier: Apache-2.0
/**
 * Warns of records that were set through the API and will no longer be served, because the
 * configuration files begin to steer their names.
 */
import { typeText } from "../../dns/protocol/iana.ts";
import { isSteeredAway } from "../../dns/zone/exclusion.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import { diffSteeredNames, sameNames } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import { listSteeredTypesAt, type RecordTypes } from "./addresses.ts";

/** Returns a test for the RRsets of this zone that were set at run time; null if there are none. */
export type FindRows = (apex: string) => ((name: string, type: number) => boolean) | null;

/**
 * Yields one warning for each such RRset. `zones` are the zones after the change. `servedTypes`
 * gives the record types of a name before it.
 */
export function* warnOfSteeredAwayRows(
  findRows: FindRows,
  before: Pick<DesiredState, "zones">,
  zones: readonly Zone[],
  servedTypes: RecordTypes,
): Generator<string> {
  for (const zone of zones) {
    const old = findZoneByApex(before, zone.apex);
    if (old === undefined || sameNames(old.steered, zone.steered)) continue;
    const hasRow = findRows(zone.apex);
    if (!hasRow) continue;

    for (const [name] of diffSteeredNames(old.steered, zone.steered)) {
      const steered = listSteeredTypesAt(zone, name);
      for (const type of servedTypes(name) ?? []) {
        if (isSteeredAway(steered, type) && hasRow(name, type))
          yield `${name} ${typeText(type)}, set at run time, is not served while the files steer that name`;
      }
    }
  }
}
