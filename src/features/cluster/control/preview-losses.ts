// SPDX-License-Identifier: Apache-2.0
/**
 * Finds what is lost by a proposed revision (preview.ts): addresses of names, targets of ALIAS
 * records, and records that were changed at run time.
 */
import type { RevisionZones } from "../../../reconciler/compile/revision-zones.ts";
import { reviewAliases } from "../../../reconciler/live-review/aliases.ts";
import { warnOfSteeredAwayRows } from "../../../reconciler/live-review/rows.ts";
import {
  type RecordTypes,
  reviewAddresses,
  reviewRepointed,
} from "../../../reconciler/review/addresses.ts";
import { mergeAliasEffects } from "../../../reconciler/review/aliases.ts";
import { readServedNames } from "../../../reconciler/review/served-names.ts";
import type { Host } from "../../../reconciler/service-host/service.ts";
import { hasRRsetRows } from "../../../state/store/zone-rows.ts";
import { readPresentHealth } from "../../../steering/planning/answer-sources.ts";
import { findEnclosingZone, findZoneByApex } from "../../../steering/resource/changes.ts";
import type { DesiredState } from "../../../steering/resource/types.ts";
import type { ChangedZone } from "./changed-zones.ts";
import type { Comparison, States } from "./preview-states.ts";

/** Adds the lost targets to `zones.aliases`, and returns the warnings about all affected aliases. */
export function reviewLostAliasTargets(
  host: Host,
  { lostAliases, after }: Comparison,
  zones: RevisionZones,
  typesAfter: RecordTypes,
) {
  mergeAliasEffects(zones.aliases, lostAliases.effects(typesAfter));
  const isServedAfter = (apex: string): boolean => findZoneByApex(after, apex) !== undefined;
  return reviewAliases(host, zones.aliases, isServedAfter);
}

/** Finds the records changed at run time whose zone loses its file, or whose name becomes steered. */
export function findOverriddenRows(
  host: Host,
  { changed, withApi, before, zoneDifferences }: Comparison,
): string[] {
  const { recordTypes: typesBefore } = readServedNames(host.memory);
  return [
    ...findLostRows(host, changed, withApi),
    ...warnOfSteeredAwayRows(host.store.reader, before, zoneDifferences.put, typesBefore),
  ];
}

/** The record types of a name after the revision: from its new file if that was read, or else from the table. */
export function createTypeLookup(
  host: Host,
  state: DesiredState,
  { types }: RevisionZones,
): RecordTypes {
  const { recordTypes } = readServedNames(host.memory);
  return (owner) => types.get(owner) ?? (findEnclosingZone(state, owner) ? recordTypes(owner) : []);
}

/**
 * Finds the names that lose addresses. In `losses` any CNAME counts as an address; a staged
 * revision is refused for these. `followed` has the further losses that appear when CNAMEs are
 * followed to their end; those are only harms. `repointed` lists the names whose CNAME or ALIAS
 * gets another target. `states` is null if the configuration is unchanged.
 *
 * Example: the steered name www becomes a CNAME to a name without addresses. That is in `followed`, not in `losses`.
 */
export function findAddressLosses(
  { memory, loop: { core } }: Host,
  states: States | null,
  recordTypes: RecordTypes,
  { ends, repointed }: RevisionZones,
): { readonly losses: readonly string[]; readonly followed: readonly string[] } {
  const [before, after] = states ?? [core.desired, core.desired];
  const getHealth = () => readPresentHealth(core);
  const repointedLosses = reviewRepointed(repointed, [before, after], getHealth, Date.now());
  if (states === null) return { losses: [], followed: repointedLosses };

  const oldNames = { ...readServedNames(memory), state: before };
  const newNames = { state: after, recordTypes, endOf: (owner: string) => ends.get(owner) };
  // With `true`, CNAME and ALIAS records are not followed.
  const losses = reviewAddresses(oldNames, newNames, getHealth(), Date.now(), true);

  // `ends` has the end of each chain of such records. This second pass follows them.
  const allLosses =
    ends.size === 0 ? [] : reviewAddresses(oldNames, newNames, getHealth(), Date.now());
  const furtherLosses = allLosses.filter((line) => !losses.includes(line));
  return { losses, followed: [...repointedLosses, ...furtherLosses] };
}

/** Records that were changed at run time are lost with the file of their zone, unless the API has the zone. */
function findLostRows(
  host: Host,
  changed: readonly ChangedZone[],
  after: DesiredState | null,
): string[] {
  const losesRows = ({ apex, path }: ChangedZone): boolean => {
    if (path !== null) return false;
    if (after && findZoneByApex(after, apex)?.isFromApi) return false;
    if (findZoneByApex(host.loop.core.desired, apex)?.isFromApi) return false;
    return hasRRsetRows(host.store.reader, apex);
  };

  return changed
    .filter(losesRows)
    .map(
      ({ apex }) =>
        `all changed records of ${apex} are dropped, because the zone has no file any more`,
    );
}
