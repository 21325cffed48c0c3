// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the signed zones that must be checked again after a change, and collects what that check
 * (signing.ts) needs from the configuration.
 */
import { sameValue } from "../../base/common/same-value.ts";
import type { ListChanges } from "../../base/common/sorted-list.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { findEnclosingZone, findZoneByApex, parentOf } from "../../steering/resource/changes.ts";
import { sameNames } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import { type ChildZone, needsDelegation } from "./delegations.ts";
import type { ChildZones } from "./zone-tree.ts";

type Zones = Pick<DesiredState, "zones">;

export interface SignedZone {
  readonly zone: Zone;
  /** The zones that need a delegation in it. */
  readonly children: readonly ChildZone[];
}

/** Whether the zone has a signing policy. Otherwise `dnssec` is "off" or absent. */
export const isSigned = (zone: Zone | undefined): zone is Zone => typeof zone?.dnssec === "object";

const CHECKED_TYPES: ReadonlySet<number> = new Set([
  Type.NS,
  Type.SVCB,
  Type.HTTPS,
  Type.ALIAS,
  Type.ZONEMD,
  Type.REFLECT,
]);

/**
 * Whether a change of records of this type may cause a finding about signing: a missing delegation
 * (NS), missing address hints (SVCB, HTTPS, or an ALIAS at their target), or a record that a signed
 * zone does not serve as written (ZONEMD, REFLECT).
 */
export const concernsSigning = ({ type }: { readonly type: number }): boolean =>
  CHECKED_TYPES.has(type);

export function withChildren(state: Zones, zone: Zone, childZones: ChildZones): SignedZone {
  const children = childZones(state, zone.apex).filter(needsDelegation);
  return { zone, children: children.map(({ apex, transfer }) => ({ apex, transfer })) };
}

/** The apexes of the zones that are or were signed, and whose findings may differ after these changes. */
export function listSignedZonesToCheck(
  before: Zones,
  after: Zones,
  { removed, put }: ListChanges<Zone>,
): string[] {
  const apexes: string[] = [];
  // A signed parent needs a delegation for each child, so it is affected when one comes or goes.
  const addSignedParent = (apex: string): void => {
    const parent = findEnclosingZone(after, parentOf(apex));
    if (isSigned(parent)) apexes.push(parent.apex);
  };

  for (const zone of put) {
    const { apex } = zone;
    const old = findZoneByApex(before, apex);
    const isNew = old === undefined;
    const isOrWasSigned = isSigned(old) || isSigned(zone);
    if (isOrWasSigned && (isNew || !hasSameCheckInput(old, zone))) apexes.push(apex);
    if (isNew) addSignedParent(apex);
  }
  for (const apex of removed) {
    if (isSigned(findZoneByApex(before, apex))) apexes.push(apex);
    addSignedParent(apex);
  }
  return apexes;
}

const hasSameCheckInput = (a: Zone, b: Zone): boolean =>
  sameValue(a.dnssec, b.dnssec) && sameNames(a.steered, b.steered);
