// SPDX-License-Identifier: Apache-2.0
/** Where the data of a zone comes from. A reload may change that at any time. */
import type { Zone } from "./types.ts";

/** It is received from primaries, by its own row or as a member of a catalog. */
export function isSecondary({ transfer }: Pick<Zone, "transfer">): boolean {
  return transfer.primaries.length > 0;
}

/** Its records are made here. Only such a zone is served with the rows of the store. */
export function isPrimary(zone: Pick<Zone, "transfer" | "forward">): boolean {
  return !isSecondary(zone) && zone.forward === undefined;
}

/** It is read from the operator's file. */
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
