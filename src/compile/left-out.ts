// SPDX-License-Identifier: Apache-2.0
/**
 * Leaves out the names that were steered by API and no longer fit their zone.
 *
 * Such a name did fit when it was steered, so the records are the later change. Were it an error, the
 * zone would have no data after the next start.
 */
import { type Fault, fault, hasError } from "../base/faults.ts";
import type { SteeredName } from "../resource/types.ts";
import { checkSteered } from "../zone/check-steered.ts";
import { createFaultList } from "../zone/fault-list.ts";
import type { Check } from "../zone/findings.ts";
import type { ZoneIndex } from "../zone/owner-index.ts";
import { isSigned } from "../zone/signed.ts";
import { createSteeredTypes } from "../zone/steered.ts";
import type { SteeredOwner, ZoneValue } from "../zone/value.ts";

/** `owners` are `names` in the form of the checks. Gives those that stay, and a warning for each other. */
export function withoutUnfit(
  { zone, index }: { readonly zone: ZoneValue; readonly index: ZoneIndex },
  names: readonly SteeredName[],
  owners: readonly SteeredOwner[],
): { readonly steered: readonly SteeredOwner[]; readonly faults: readonly Fault[] } {
  const faults: Fault[] = [];
  const apex = index.find(zone.apex, 0, zone.apex.length);
  const steered = owners.filter((owner, i) => {
    if (!names[i]!.isFromApi) return true;
    const own = createSteeredTypes([owner]);
    const c: Check = { zone, index, apex, steered: own, ...createFaultList() };
    checkSteered(c, [owner]);
    if (!hasError(c.faults) && !isSigned(zone, index)) return true;
    const detail = `${names[i]!.owner} is not steered: ${c.faults[0]?.detail ?? "the zone is signed"}`;
    faults.push(
      fault("ZONE_STEERED_LEFT_OUT", { file: zone.files[0]!, line: 0, column: 0 }, detail),
    );
    return false;
  });
  return { steered, faults };
}
