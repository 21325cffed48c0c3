// SPDX-License-Identifier: Apache-2.0
/** Finds the ALIAS and CNAME records of a running server whose targets a change ends. */

import type { AliasEffects } from "../../base/common/alias-id.ts";
import type { ListChanges } from "../../base/common/sorted-list.ts";
import type { Memory } from "../../runtime/dataplane/memory.ts";
import { currentRoot } from "../../serving/table/publish.ts";
import { namesIn } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import { lostTargets } from "../review/addresses.ts";
import { strandedAliases } from "../review/aliases.ts";
import { findDanglingCnames } from "../review/cnames.ts";
import { servedNames } from "../review/served-names.ts";

export interface AliasSources {
  readonly memory: Memory;
  readonly services: { aliasTargets(): ReadonlyMap<string, ReadonlySet<string>> };
}

/** `counts` leaves out zones, such as those that the caller may not read. */
export function reviewAliases(
  { memory, services }: AliasSources,
  effects: AliasEffects,
  counts: (apex: string) => boolean = () => true,
): string[] {
  const byTarget = services.aliasTargets();
  const zonesOf = (lost: ReadonlySet<string>) =>
    new Set(lost.values().flatMap((target) => byTarget.get(target) ?? [])).values().filter(counts);
  const table = { views: memory.table, root: currentRoot(memory.control) };
  return strandedAliases(table, zonesOf, effects);
}

/** The same for a change of zones or steered names that leaves all records as they are served. */
export function reviewAliasesOfZones(
  sources: AliasSources,
  before: Pick<DesiredState, "zones">,
  changes: ListChanges<Zone>,
  counts: (apex: string) => boolean = () => true,
): string[] {
  const lost = lostTargets(before, changes, () => sources.services.aliasTargets().keys());
  const effects = lost.effects(servedNames(sources.memory).recordTypes);
  return reviewAliases(sources, effects, (apex) => !changes.removed.includes(apex) && counts(apex));
}

/** `owners`: the steered names that `put` may have removed. Their own zones are searched first. */
export function reviewCnames(
  memory: Memory,
  { zones }: Pick<DesiredState, "zones">,
  put: readonly Zone[],
  owners: readonly string[],
): string[] {
  const lost = lostTargets({ zones }, { removed: [], put }, () => owners);
  const { ended } = lost.effects(servedNames(memory).recordTypes);
  if (ended.size === 0) return [];

  const own = new Set(put.map(({ apex }) => apex));
  function* listApexes(): Generator<string> {
    yield* own;
    for (const { apex } of zones) if (!own.has(apex)) yield apex;
  }
  return findDanglingCnames(memory.table, currentRoot(memory.control), listApexes(), ended);
}

/** CNAME records of other zones that point to the steered names of a removed zone. `counts` leaves out zones. */
export function reviewCnamesOfRemoval(
  memory: Memory,
  { zones }: Pick<DesiredState, "zones">,
  removed: Zone,
  counts: (apex: string) => boolean = () => true,
): string[] {
  const targets = new Set(Array.from(namesIn(removed.steered), ({ owner }) => owner));
  if (targets.size === 0) return [];

  const apexes = Iterator.from(zones)
    .map(({ apex }) => apex)
    .filter((apex) => apex !== removed.apex && counts(apex));
  // The zone may be served elsewhere, so clients need not lose their addresses.
  const describeHarm = (target: string): string =>
    `the CNAME target ${target} is in a zone that is no longer served`;
  const root = currentRoot(memory.control);
  return findDanglingCnames(memory.table, root, apexes, targets, describeHarm);
}
