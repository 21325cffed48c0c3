// SPDX-License-Identifier: Apache-2.0
/**
 * Determines which names a server would sign. Commands without a server have no keys, so their
 * tables are unsigned. The kernel (the code that answers queries) still needs to know this, because
 * some policies answer differently in a signed zone: to need fewer signatures, they combine endpoints only in fixed groups.
 */

import { nameToText, parentName } from "../../dns/protocol/names.ts";
import type { Kernel } from "../../serving/answer/scratch.ts";
import { isToBeSigned } from "../../steering/resource/signing.ts";
import type { Zone } from "../../steering/resource/types.ts";

export type SigningZone = Pick<Zone, "apex" | "dnssec">;

export function createToBeSignedPredicate(zones: Iterable<SigningZone>): Kernel["isToBeSigned"] {
  let byApex: ReadonlyMap<string, boolean> | null = null;
  return (name) => {
    byApex ??= new Map(Array.from(zones, (zone) => [zone.apex, isToBeSigned(zone)]));
    // The closest enclosing zone decides.
    for (let apex: Uint8Array | null = name; apex !== null; apex = parentName(apex)) {
      const isSigned = byApex.get(nameToText(apex));
      if (isSigned !== undefined) return isSigned;
    }
    return false;
  };
}
