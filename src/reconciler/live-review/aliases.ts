// SPDX-License-Identifier: Apache-2.0
/**
 * Searches the table of a running server for ALIAS and CNAME records whose targets lose their
 * addresses in a change. Each function returns warnings for the operator.
 */

import type { AliasEffects } from "../../base/common/alias-id.ts";
import type { ListChanges } from "../../base/common/sorted-list.ts";
import type { Memory } from "../../runtime/dataplane/memory.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { iterateSteeredNames } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import { findLostAliasTargets } from "../review/addresses.ts";
import { warnOfStrandedAliases } from "../review/aliases.ts";
import { findDanglingCnames } from "../review/cnames.ts";
import { readServedNames } from "../review/served-names.ts";

export interface AliasSources {
  readonly memory: Memory;
  /** `aliasTargets` maps each ALIAS target to the apexes of the zones that point to it. */
  readonly services: { aliasTargets(): ReadonlyMap<string, ReadonlySet<string>> };
}

/**
 * Warns of ALIAS records whose target has lost its addresses. `includesZone` can leave out zones,
 * such as those that the caller may not read.
 */
export function reviewAliases(
  { memory, services }: AliasSources,
  effects: AliasEffects,
  includesZone: (apex: string) => boolean = () => true,
): string[] {
  const byTarget = services.aliasTargets();
  const findZonesPointingTo = (lost: ReadonlySet<string>) =>
    new Set(lost.values().flatMap((target) => byTarget.get(target) ?? []))
      .values()
      .filter(includesZone);
  const table = { views: memory.table, root: currentRoot(memory.control) };
  return warnOfStrandedAliases(table, findZonesPointingTo, effects);
}

/** Like `reviewAliases`, for a change of zones or steered names that changes no served record. */
export function reviewAliasesOfZones(
  sources: AliasSources,
  before: Pick<DesiredState, "zones">,
  changes: ListChanges<Zone>,
  includesZone: (apex: string) => boolean = () => true,
): string[] {
  // `lost` has the targets that lose their zone or their steering. `effects` leaves out those that
  // have ordinary records in the table.
  const lost = findLostAliasTargets(before, changes, () => sources.services.aliasTargets().keys());
  const effects = lost.effects(readServedNames(sources.memory).recordTypes);
  return reviewAliases(
    sources,
    effects,
    (apex) => !changes.removed.includes(apex) && includesZone(apex),
  );
}

/**
 * Warns of CNAME records that point to removed steered names. `put` are the new versions of the
 * changed zones, and `owners` the names that they may have lost. The changed zones are searched
 * first.
 */
export function reviewCnames(
  memory: Memory,
  { zones }: Pick<DesiredState, "zones">,
  put: readonly Zone[],
  owners: readonly string[],
): string[] {
  const lost = findLostAliasTargets({ zones }, { removed: [], put }, () => owners);
  // `ended` has the names that had addresses, and give none afterwards.
  const { ended } = lost.effects(readServedNames(memory).recordTypes);
  if (ended.size === 0) return [];

  const changedApexes = new Set(put.map(({ apex }) => apex));
  function* listApexes(): Generator<string> {
    yield* changedApexes;
    for (const { apex } of zones) if (!changedApexes.has(apex)) yield apex;
  }
  return findDanglingCnames(memory.table, currentRoot(memory.control), listApexes(), ended);
}

/**
 * Warns of CNAME records in other zones that point to the steered names of a removed zone.
 * `includesZone` can leave out zones.
 */
export function reviewCnamesOfRemoval(
  memory: Memory,
  { zones }: Pick<DesiredState, "zones">,
  removed: Zone,
  includesZone: (apex: string) => boolean = () => true,
): string[] {
  const targets = new Set(Array.from(iterateSteeredNames(removed.steered), ({ owner }) => owner));
  if (targets.size === 0) return [];

  const apexes = Iterator.from(zones)
    .map(({ apex }) => apex)
    .filter((apex) => apex !== removed.apex && includesZone(apex));
  // The zone may be served elsewhere, so clients need not lose their addresses.
  const describeHarm = (target: string): string =>
    `the CNAME target ${target} is in a zone that is no longer served`;
  const root = currentRoot(memory.control);
  return findDanglingCnames(memory.table, root, apexes, targets, describeHarm);
}
