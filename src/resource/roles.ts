// SPDX-License-Identifier: Apache-2.0
/** Where the data of a zone comes from. A reload may change that at any time. */
import type { Zone } from "./types.ts";

/** It is received from primaries, by its own row or as a member of a catalog. */
export function isSecondary({ transfer }: Pick<Zone, "transfer">): boolean {
  return transfer.primaries.length > 0;
}

/** It is read from the operator's file. Only such a zone has accepted updates on top. */
export function hasOwnFile(zone: Pick<Zone, "transfer" | "forward">): boolean {
  return !isSecondary(zone) && zone.forward === undefined;
}
