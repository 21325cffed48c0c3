// SPDX-License-Identifier: Apache-2.0
/**
 * Commands without a server have no keys, so their tables are not signed. Their kernel is told which
 * names a server would sign, because that changes the answers of bundled policies.
 */

import { nameToText, parentName } from "../../dns/protocol/names.ts";
import type { Kernel } from "../../serving/answer/scratch.ts";
import { isToBeSigned } from "../../steering/resource/signing.ts";
import type { Zone } from "../../steering/resource/types.ts";

export type SigningZone = Pick<Zone, "apex" | "dnssec">;

/** A steered name is in one of `zones`. */
export function namesToBeSigned(zones: Iterable<SigningZone>): Kernel["isToBeSigned"] {
  let byApex: ReadonlyMap<string, boolean> | null = null;
  return (name) => {
    byApex ??= new Map(Array.from(zones, (zone) => [zone.apex, isToBeSigned(zone)]));
    for (let apex: Uint8Array | null = name; apex !== null; apex = parentName(apex)) {
      const found = byApex.get(nameToText(apex));
      if (found !== undefined) return found;
    }
    return false;
  };
}
