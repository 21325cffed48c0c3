// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the ALIAS and CNAME records whose target a change removes. These are warnings, because the loss of the target is
 * already a harm.
 */

import { NO_CHANGES } from "../../base/common/sorted-list.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import { iterateSteeredNames } from "../../steering/resource/steered-names.ts";
import { findLostAliasTargets, type RecordTypes } from "./addresses.ts";
import { mergeAliasEffects, warnOfStrandedAliases } from "./aliases.ts";
import type { Candidate, CandidateRecords, Served } from "./candidate.ts";
import { findDanglingCnames } from "./cnames.ts";

/** `resteered` are the names that may cease to be steered. `warn` needs the record types of these and of `owners`. */
export function findLostTargets(
  served: Served,
  candidate: Candidate,
  resteered: readonly string[],
) {
  const { before = served.state, zones = NO_CHANGES, isShown = () => true } = candidate;
  const ofAliases = findLostAliasTargets(before, zones, () => served.listAliasTargets().keys());
  const ofCnames = findLostAliasTargets(before, { ...zones, removed: [] }, () => resteered);
  const removed = new Set(zones.removed);
  const isSearched = (apex: string): boolean => !removed.has(apex) && isShown(apex);

  const warnOfAliases = (recordTypes: RecordTypes, { aliases }: CandidateRecords): string[] => {
    const effects = ofAliases.effects(recordTypes);
    if (aliases) mergeAliasEffects(effects, aliases);

    const listZones = (lost: ReadonlySet<string>) => {
      const byTarget = served.listAliasTargets();
      return new Set(lost.values().flatMap((target) => byTarget.get(target) ?? []))
        .values()
        .filter(isSearched);
    };
    return warnOfStrandedAliases(served.readTable(), listZones, effects);
  };

  // The search is limited, so the changed zones come first.
  function* listApexes(): Generator<string> {
    const changed = new Set(zones.put.map(({ apex }) => apex));
    yield* changed;
    for (const { apex } of served.state.zones) if (!changed.has(apex)) yield apex;
  }

  const warnOfCnames = (recordTypes: RecordTypes, { outdated }: CandidateRecords): string[] => {
    const { views, root } = served.readTable();
    const search = (
      targets: ReadonlySet<string>,
      describe?: (target: string) => string,
    ): string[] => {
      const apexes = listApexes().filter((apex) => isSearched(apex) && !outdated?.has(apex));
      return targets.size === 0 ? [] : findDanglingCnames(views, root, apexes, targets, describe);
    };
    const unserved = removed
      .values()
      .flatMap((apex) =>
        iterateSteeredNames(findZoneByApex(before, apex)?.steered ?? []).map(({ owner }) => owner),
      );
    return [
      ...search(ofCnames.effects(recordTypes).ended),
      // The zone may be served elsewhere, so clients need not lose their addresses.
      ...search(
        new Set(unserved),
        (target) => `the CNAME target ${target} is in a zone that is no longer served`,
      ),
    ];
  };

  return {
    owners: ofAliases.owners,
    warn: (recordTypes: RecordTypes, records: CandidateRecords): string[] => [
      ...warnOfAliases(recordTypes, records),
      ...warnOfCnames(recordTypes, records),
    ],
  };
}
