// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the ALIAS records that a change leaves without addresses. They may be in any zone, so the
 * review of one zone only collects its `AliasEffects`, which are evaluated here. The resulting
 * lines are warnings and never refuse a change, because the loss of the target is already reported
 * as a harm.
 */
import { type AliasEffects, aliasOf } from "../../base/common/alias-id.ts";
import { type Fault, fault } from "../../base/common/faults.ts";
import { listText } from "../../base/common/list-text.ts";
import { getOrCompute } from "../../base/common/remembered.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { isAliasTarget } from "../../dns/zone/exclusion.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { listAliasOwners } from "../../serving/table/alias-nodes.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import { sourceZone } from "../../serving/table/zone-records.ts";
import type { ZoneStatus } from "../../state/documents/documents.ts";
import type { Zone } from "../../steering/resource/types.ts";

/** The most owner names that one line lists. */
const NAMED_MAX = 5;

interface Table {
  readonly views: TableViews;
  /** The place of the table's root in `views`. */
  readonly root: number;
}

export const createAliasEffects = (): AliasEffects => {
  return { ended: new Set(), unserved: new Set(), targets: new Map() };
};

export function mergeAliasEffects(
  total: AliasEffects,
  { ended, unserved, targets }: AliasEffects,
): void {
  for (const name of unserved) total.unserved.add(name);
  for (const name of ended) total.ended.add(name);
  for (const [owner, target] of targets) total.targets.set(owner, target);
}

/**
 * Warns of ALIAS records whose target is lost, directly or through other ALIAS records. `zonesOf`
 * returns the apexes of the zones that may have an ALIAS to one of the given targets, and only
 * those are read. The table may be that from before or after the change.
 */
export function warnOfStrandedAliases(
  table: Table,
  zonesOf: (targets: ReadonlySet<string>) => Iterable<string>,
  { ended, unserved, targets }: AliasEffects,
): string[] {
  const ownersByTarget = new Map<string, Set<string>>();
  // The first round takes the names that lose their addresses (`ended`) or their zone (`unserved`).
  // The owners that one round finds are the lost targets of the next.
  let lost = new Set([...ended, ...unserved]);
  while (lost.size > 0) {
    const next = new Set<string>();
    for (const apex of zonesOf(lost)) {
      for (const { owner, policy } of listAliasesIfAnyIsLost(table, apex, lost)) {
        const { target } = aliasOf(policy)!;
        // An owner in `targets` gets another target in this change, so its old one does not matter.
        if (!lost.has(target) || targets.has(owner)) continue;
        getOrCompute(ownersByTarget, target, () => new Set()).add(owner);
        // A removed zone may be served elsewhere, so the loss does not propagate.
        if (!unserved.has(target)) next.add(owner);
      }
    }
    // Names that were already handled as targets are dropped, so a loop of ALIAS records ends.
    lost = new Set(next.values().filter((name) => !ownersByTarget.has(name)));
  }

  return Array.from(ownersByTarget, ([target, names]) => {
    const harm = unserved.has(target)
      ? `the ALIAS target ${target} is in a zone that is no longer served`
      : `all clients get no address, because the ALIAS target ${target} has none left`;
    return `${listText([...names].sort(), NAMED_MAX)}: ${harm}`;
  }).sort();
}

/** `zone.aliases` has the ids of the zone's hidden policies. Each id contains its target, so a zone without a match is not read. */
function listAliasesIfAnyIsLost({ views, root }: Table, apex: string, lost: ReadonlySet<string>) {
  const zone = sourceZone(views, root, nameFromText(apex)!);
  if (!zone?.aliases?.some((id) => lost.has(aliasOf(id)?.target ?? ""))) return [];
  return listAliasOwners(views, zone, zone.aliases);
}

/** Maps each ALIAS target of these zones to the apexes that point to it. A running server has such an index already. */
export function indexAliasTargets(
  { views, root }: Table,
  apexes: Iterable<string>,
): Map<string, Set<string>> {
  const byTarget = new Map<string, Set<string>>();
  for (const apex of apexes)
    for (const id of sourceZone(views, root, nameFromText(apex)!)?.aliases ?? []) {
      const alias = aliasOf(id);
      if (alias !== null) getOrCompute(byTarget, alias.target, () => new Set()).add(apex);
    }
  return byTarget;
}

export type AliasTargets = readonly (readonly [owner: string, target: string])[];

export function listAliasTargets(sets: readonly RRset[]): AliasTargets {
  return sets
    .filter(
      ({ type, rdatas }) => type === Type.ALIAS && rdatas.length > 0 && isAliasTarget(rdatas[0]!),
    )
    .map(({ owner, rdatas }) => [nameToText(owner), nameToText(lowerName(rdatas[0]!))]);
}

/**
 * Returns the faults that `azimuth check` reports for ALIAS records that are answered with
 * SERVFAIL.
 */
export function findBrokenAliases(
  { apex, file }: Pick<Zone, "apex" | "file">,
  statuses: ZoneStatus["aliases"] = [],
): Fault[] {
  const details = statuses
    .filter(({ kind }) => kind === "broken")
    .map(({ target, notes }) => `ALIAS ${target} in ${apex}: ${notes[0]}`);
  return [...new Set(details)].map((detail) =>
    fault("ZONE_ALIAS_TARGET", { file, line: 0, column: 0 }, detail),
  );
}

/**
 * Warns of ALIAS records whose new target gives no address. `statuses` are those of their zone,
 * which is served only after the first lookups have ended.
 */
export function warnOfFailingAliases(
  targets: Iterable<readonly [owner: string, target: string | null]>,
  statuses: ZoneStatus["aliases"] = [],
): string[] {
  const byTarget = Map.groupBy(statuses, ({ target }) => target);
  return [...targets].flatMap(([owner, target]) => {
    // A target has one status for each address family, with a `policy` if this server steers it.
    const families = byTarget.get(target ?? "") ?? [];
    const isAnswered = families.some(
      ({ policy, regions }) =>
        policy !== null || regions.some(({ addresses }) => addresses.length > 0),
    );
    const [reason] = families.flatMap(({ notes }) => notes);
    return isAnswered || reason === undefined
      ? []
      : `${owner}: all clients get no address: ${reason}`;
  });
}
