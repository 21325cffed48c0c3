// SPDX-License-Identifier: Apache-2.0
/** Which signed zones a change concerns, and what their check (signing.ts) needs of the configuration. */
import { sameValue } from "../../base/common/same-value.ts";
import type { ListChanges } from "../../base/common/sorted-list.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { parentOf, zoneAbove, zoneAt } from "../../steering/resource/changes.ts";
import { sameNames } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import type { ChildZones } from "./zone-tree.ts";

type Zones = Pick<DesiredState, "zones">;

export interface SignedZone {
  readonly zone: Zone;
  /** The apexes of the zones that need a delegation in it. */
  readonly children: readonly string[];
}

export const isSigned = (zone: Zone | undefined): zone is Zone => typeof zone?.dnssec === "object";

const CHECKED_TYPES: ReadonlySet<number> = new Set([
  Type.SOA,
  Type.NS,
  Type.SVCB,
  Type.HTTPS,
  Type.ALIAS,
  Type.ZONEMD,
  Type.REFLECT,
]);

/** Whether a change of such records may bring a finding about signing. An ALIAS makes the target of a hint steered. */
export const concernsSigning = ({ type }: { readonly type: number }): boolean =>
  CHECKED_TYPES.has(type);

export function withChildren(state: Zones, zone: Zone, childZones: ChildZones): SignedZone {
  // No resolver asks for a catalog.
  const asked = childZones(state, zone.apex).filter(
    ({ transfer }) => !transfer.catalog && !transfer.isProduced,
  );
  return { zone, children: asked.map(({ apex }) => apex) };
}

/** The apexes of the zones that are or were signed, and whose findings may differ after these changes. */
export function concernedZones(
  before: Zones,
  after: Zones,
  { removed, put }: ListChanges<Zone>,
): string[] {
  const signedAbove = (apex: string): string[] => {
    const parent = zoneAbove(after, parentOf(apex));
    return isSigned(parent) ? [parent.apex] : [];
  };
  const concerned = (apex: string, zone?: Zone): string[] => {
    const old = zoneAt(before, apex);
    const isOwn = (isSigned(old) || isSigned(zone)) && !(old && zone && isCheckedAlike(old, zone));
    return [...(isOwn ? [apex] : []), ...(old && zone ? [] : signedAbove(apex))];
  };
  return [
    ...put.flatMap((zone) => concerned(zone.apex, zone)),
    ...removed.flatMap((apex) => concerned(apex)),
  ];
}

const isCheckedAlike = (a: Zone, b: Zone): boolean =>
  sameValue(a.dnssec, b.dnssec) &&
  sameValue(a.transfer.allowTransfer, b.transfer.allowTransfer) &&
  sameNames(a.steered, b.steered);
