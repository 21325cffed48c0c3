// SPDX-License-Identifier: Apache-2.0
/**
 * Gives each publication the `allowQuery` lists of its zones, and publishes a changed list at once
 * (access-first of core.ts).
 */
import { sameValue } from "../../base/common/same-value.ts";
import { findQueryRules } from "../../steering/resource/query-rules.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { PublishEffect } from "./effect.ts";
import type { ControlCore, ZoneRecord } from "./state.ts";

/**
 * Records the zones whose `allowQuery` differs in `wanted`. It must be called before their records
 * are replaced.
 */
export function noteChangedAccess(core: ControlCore, wanted: Iterable<Zone>): void {
  for (const { apex, transfer } of wanted) {
    const old = core.zones.get(apex);
    // A zone that was removed and has come back is still in the table, and may be public there.
    const isChanged =
      old === undefined
        ? core.removed.has(apex) && findQueryRules(transfer) !== undefined
        : !sameValue(findQueryRules(old.zone.transfer), findQueryRules(transfer));
    if (isChanged) core.changedAccess.add(apex);
  }
}

/**
 * Lists the zones whose `allowQuery` a publication must carry: the private ones that get a new version
 * (`put`) or a placeholder, which would otherwise be public, and all whose list has changed.
 */
export function listAccess(
  core: ControlCore,
  put: readonly ZoneRecord[],
  placeholders: readonly string[],
): PublishEffect["access"] {
  // A retry passes the `put` of an earlier request, so the present settings are looked up by apex.
  const findZone = (apex: string): Zone[] => {
    const record = core.zones.get(apex);
    return record === undefined ? [] : [record.zone];
  };
  const isPrivate = ({ transfer }: Zone): boolean => findQueryRules(transfer) !== undefined;

  // A start may load a million public zones in bulk. `individual` lists all other zones, so this
  // test saves a million lookups of settings.
  const mayBePrivate = put
    .map(({ zone }) => zone.apex)
    .filter((apex) => core.zones.individual.has(apex));
  const placed = [...mayBePrivate, ...placeholders].flatMap(findZone);
  return [...placed.filter(isPrivate), ...core.changedAccess.values().flatMap(findZone)];
}
