// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the ALIAS and CNAME records whose target a change removes. These are warnings, because the loss of the target is
 * already a harm.
 */

import type { AliasEffects } from "../../base/common/alias-id.ts";
import { type ListChanges, NO_CHANGES } from "../../base/common/sorted-list.ts";
import { findEnclosingZone, findZoneByApex } from "../../steering/resource/changes.ts";
import { iterateSteeredNames } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import {
  listAnsweringTypes,
  listSteeredTypesAt,
  type RecordTypes,
  wildcardOf,
} from "./addresses.ts";
import { mergeAliasEffects, warnOfStrandedAliases } from "./aliases.ts";
import type { Candidate, CandidateRecords, Served } from "./candidate.ts";
import { findDanglingCnames } from "./cnames.ts";
import { givesAddress } from "./records.ts";

/** The targets that a change takes something from. */
interface AffectedTargets {
  /** Their zone is removed. */
  readonly unserved: ReadonlySet<string>;
  /** Their addresses are no longer steered, so they now depend on records. Each has its new zone. */
  readonly unsteered: ReadonlyMap<string, Zone>;
}

/** `resteered` are the names that may cease to be steered. `warn` needs the record types of these and of `owners`. */
export function findLostTargets(
  served: Served,
  candidate: Candidate,
  resteered: readonly string[],
) {
  const { before = served.state, zones = NO_CHANGES, isShown = () => true } = candidate;
  const aliasTargets = findAffectedTargets(before, zones, () => served.listAliasTargets().keys());
  // CNAME targets have no index, so each name that ceases to be steered may be one.
  const cnameTargets = findAffectedTargets(before, { ...zones, removed: [] }, () => resteered);
  const removed = new Set(zones.removed);
  const isSearched = (apex: string): boolean => !removed.has(apex) && isShown(apex);

  function warnOfAliases(recordTypes: RecordTypes, { aliases }: CandidateRecords): string[] {
    // These are the effects of changed steering and removed zones. `aliases` has those of changed records.
    const effects: AliasEffects = {
      ended: listTargetsWithoutAddress(aliasTargets, recordTypes),
      unserved: new Set(aliasTargets.unserved),
      targets: new Map(),
    };
    if (aliases) mergeAliasEffects(effects, aliases);

    const listZonesPointingTo = (targets: ReadonlySet<string>) => {
      const byTarget = served.listAliasTargets();
      const apexes = new Set(targets.values().flatMap((target) => byTarget.get(target) ?? []));
      return apexes.values().filter(isSearched);
    };
    return warnOfStrandedAliases(served.readTable(), listZonesPointingTo, effects);
  }

  function warnOfCnames(recordTypes: RecordTypes, { outdated }: CandidateRecords): string[] {
    const { views, root } = served.readTable();
    const search = (targets: ReadonlySet<string>, describe?: (target: string) => string) => {
      if (targets.size === 0) return [];
      const apexes = listApexesChangedFirst(served.state, zones.put).filter(
        (apex) => isSearched(apex) && !outdated?.has(apex),
      );
      return findDanglingCnames(views, root, apexes, targets, describe);
    };
    const listSteeredOwners = (apex: string) =>
      iterateSteeredNames(findZoneByApex(before, apex)?.steered ?? []).map(({ owner }) => owner);
    return [
      ...search(listTargetsWithoutAddress(cnameTargets, recordTypes)),
      // The zone may be served elsewhere, so clients need not lose their addresses.
      ...search(
        new Set(removed.values().flatMap(listSteeredOwners)),
        (target) => `the CNAME target ${target} is in a zone that is no longer served`,
      ),
    ];
  }

  return {
    owners: [...aliasTargets.unsteered.keys()].flatMap((target) => [target, wildcardOf(target)]),
    warn: (recordTypes: RecordTypes, records: CandidateRecords): string[] => [
      ...warnOfAliases(recordTypes, records),
      ...warnOfCnames(recordTypes, records),
    ],
  };
}

function findAffectedTargets(
  before: Pick<DesiredState, "zones">,
  { removed, put }: ListChanges<Zone>,
  listTargets: () => Iterable<string>,
): AffectedTargets {
  const removedApexes = new Set(removed);
  const resteeredZones = new Map<string, Zone>();
  for (const zone of put) {
    const { steered = [] } = findZoneByApex(before, zone.apex) ?? {};
    if (steered.length > 0 && steered !== zone.steered) resteeredZones.set(zone.apex, zone);
  }

  const unserved = new Set<string>();
  const unsteered = new Map<string, Zone>();
  if (removedApexes.size === 0 && resteeredZones.size === 0) return { unserved, unsteered };

  for (const target of listTargets()) {
    const old = findEnclosingZone(before, target);
    if (old === undefined) continue;
    if (removedApexes.has(old.apex)) unserved.add(target);

    const next = resteeredZones.get(old.apex);
    const isSteeredIn = (zone: Zone) => listSteeredTypesAt(zone, target).some(givesAddress);
    if (next && isSteeredIn(old) && !isSteeredIn(next)) unsteered.set(target, next);
  }
  return { unserved, unsteered };
}

function listTargetsWithoutAddress({ unsteered }: AffectedTargets, recordTypes: RecordTypes) {
  const ended = new Set<string>();
  for (const [target, zone] of unsteered)
    if (!listAnsweringTypes(target, recordTypes, () => zone).some(givesAddress)) ended.add(target);
  return ended;
}

/** The search for CNAME records is limited, so it begins with the likeliest zones. */
function* listApexesChangedFirst(state: DesiredState, put: readonly Zone[]): Generator<string> {
  const changed = new Set(put.map(({ apex }) => apex));
  yield* changed;
  for (const { apex } of state.zones) if (!changed.has(apex)) yield apex;
}
