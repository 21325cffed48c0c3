// SPDX-License-Identifier: Apache-2.0
/**
 * ALIAS records that a change leaves without addresses. They may be in any zone, so the review of one zone only
 * collects its `AliasEffects`. The lines are warnings and refuse nothing: the end of the target is the harm.
 */
import { type AliasEffects, aliasOf } from "../../base/common/alias-id.ts";
import { type Fault, fault } from "../../base/common/faults.ts";
import { listText } from "../../base/common/list-text.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { lowerName, nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { isAliasTarget } from "../../dns/zone/exclusion.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { aliasOwners } from "../../serving/table/alias-nodes.ts";
import type { TableViews } from "../../serving/table/reader.ts";
import { sourceZone } from "../../serving/table/zone-records.ts";
import type { ZoneStatus } from "../../state/documents/documents.ts";
import type { Zone } from "../../steering/resource/types.ts";

/** Owners in one line. */
const NAMED_MAX = 5;

interface Table {
  readonly views: TableViews;
  readonly root: number;
}

export const noEffects = (): AliasEffects => {
  return { ended: new Set(), unserved: new Set(), targets: new Map() };
};

export function addEffects(all: AliasEffects, { ended, unserved, targets }: AliasEffects): void {
  for (const name of unserved) all.unserved.add(name);
  for (const name of ended) all.ended.add(name);
  for (const [owner, target] of targets) all.targets.set(owner, target);
}

/**
 * Those whose target ends, or is one of them. Only the zones that `zonesOf` gives for these targets are read, from the
 * table before or after the change.
 */
export function strandedAliases(
  { views, root }: Table,
  zonesOf: (targets: ReadonlySet<string>) => Iterable<string>,
  { ended, unserved, targets }: AliasEffects,
): string[] {
  const owners = new Map<string, Set<string>>();
  for (let lost = new Set([...ended, ...unserved]); lost.size > 0; ) {
    const next = new Set<string>();
    for (const apex of zonesOf(lost)) {
      const zone = sourceZone(views, root, nameFromText(apex)!);
      if (!zone?.aliases?.some((id) => lost.has(aliasOf(id)?.target ?? ""))) continue;
      for (const { owner, policy } of aliasOwners(views, zone, zone.aliases)) {
        const { target } = aliasOf(policy)!;
        if (!lost.has(target) || targets.has(owner)) continue;
        owners.set(target, (owners.get(target) ?? new Set<string>()).add(owner));
        // A zone that leaves may be served elsewhere.
        if (!unserved.has(target)) next.add(owner);
      }
    }
    lost = new Set(next.values().filter((name) => !owners.has(name)));
  }
  return Array.from(owners, ([target, names]) => {
    const harm = unserved.has(target)
      ? `the ALIAS target ${target} is in a zone that is no longer served`
      : `all clients get no address, because the ALIAS target ${target} has none left`;
    return `${listText([...names].sort(), NAMED_MAX)}: ${harm}`;
  }).sort();
}

/** The targets of these zones, where no server runs that has an index of them. */
export function* targetsIn({ views, root }: Table, apexes: Iterable<string>): Generator<string> {
  for (const apex of apexes)
    for (const id of sourceZone(views, root, nameFromText(apex)!)?.aliases ?? []) {
      const alias = aliasOf(id);
      if (alias !== null) yield alias.target;
    }
}

export type AliasTargets = readonly (readonly [owner: string, target: string])[];

export function listAliasTargets(sets: readonly RRset[]): AliasTargets {
  return sets
    .filter(
      ({ type, rdatas }) => type === Type.ALIAS && rdatas.length > 0 && isAliasTarget(rdatas[0]!),
    )
    .map(({ owner, rdatas }) => [nameToText(owner), nameToText(lowerName(rdatas[0]!))]);
}

/** As `check` reports the ALIAS records of a zone that are answered with SERVFAIL. */
export function findBrokenAliases(
  { apex, file }: Pick<Zone, "apex" | "file">,
  known: ZoneStatus["aliases"] = [],
): Fault[] {
  const details = known
    .filter(({ kind }) => kind === "broken")
    .map(({ target, notes }) => `ALIAS ${target} in ${apex}: ${notes[0]}`);
  return [...new Set(details)].map((detail) =>
    fault("ZONE_ALIAS_TARGET", { file, line: 0, column: 0 }, detail),
  );
}

/** Those whose new target gives nothing. `known`: of their zone, which is served only after the first lookups. */
export function failingAliases(
  targets: Iterable<readonly [owner: string, target: string | null]>,
  known: ZoneStatus["aliases"] = [],
): string[] {
  const byTarget = Map.groupBy(known, ({ target }) => target);
  return [...targets].flatMap(([owner, target]) => {
    const families = byTarget.get(target ?? "") ?? [];
    const isAnswered = families.some(
      ({ policy, regions }) =>
        policy !== null || regions.some(({ addresses }) => addresses.length > 0),
    );
    const [why] = families.flatMap(({ notes }) => notes);
    return isAnswered || why === undefined ? [] : `${owner}: all clients get no address: ${why}`;
  });
}
