// SPDX-License-Identifier: Apache-2.0
/**
 * Predicates for the role of a zone: primary or secondary, from a file or from the store, and its
 * use of ZONEMD. A reload may change the role at any time.
 */
import type { Zone, ZoneTransfer } from "./types.ts";

/** The zone is transferred from primaries, by its own configuration or as a member of a catalog. */
export function isSecondary({ transfer }: Pick<Zone, "transfer">): boolean {
  return transfer.primaries.length > 0;
}

/**
 * The zone's records originate here. Only such a zone is served with the changes from the store.
 */
export function isPrimary(zone: Pick<Zone, "transfer" | "forward">): boolean {
  return !isSecondary(zone) && zone.forward === undefined;
}

/** The zone is read from the operator's file. */
export function hasOwnFile(zone: Pick<Zone, "transfer" | "forward" | "isFromStore">): boolean {
  return isPrimary(zone) && zone.isFromStore !== true;
}

/** A zone without a file gets no records that could have a digest. */
export function verifiesZonemd({ file, transfer }: Pick<Zone, "file" | "transfer">): boolean {
  return file !== "" && (transfer.zonemd === "verify" || transfer.zonemd === "both");
}

export function generatesZonemd({ transfer }: Pick<Zone, "transfer">): boolean {
  return transfer.zonemd === "generate" || transfer.zonemd === "both";
}

export function notifiesServers({ notify, notifyNs }: ZoneTransfer): boolean {
  return notify.length > 0 || notifyNs !== undefined;
}
