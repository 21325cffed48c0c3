// SPDX-License-Identifier: Apache-2.0
/**
 * The fast path for a small change of the configuration: decodes and checks only the edited rows of
 * `policies` or `zones`, against a state that has no errors.
 *
 * The result is null if the rows have a fault or a warning, or if the edit may affect the checks of
 * other rows. The caller must then check the whole configuration.
 */

import { sameValue } from "../../base/common/same-value.ts";
import { findRow, type ListChanges } from "../../base/common/sorted-list.ts";
import { listReferencedPolicyIds } from "./chain.ts";
import { findResource, findZoneByApex } from "./changes.ts";
import { checkRows } from "./check/check.ts";
import { type Decoded, type DecodeOptions, decodeState } from "./decode/decode.ts";
import { canonicalName } from "./decode/decode-rows.ts";
import type { FoundZone } from "./decode/decode-zones.ts";
import { CROSS_CHECKED_OPTIONS } from "./gen/policy-options.ts";
import { placeNowhere, valueAt } from "./place.ts";
import { hasShares } from "./shares.ts";
import { listSteeredPolicyIds, listSteeringRows } from "./steered-names.ts";
import type { PlainState, Policy, Zone } from "./types.ts";

/** Rows as they are written, by their keys. */
export type Rows = Readonly<Record<string, unknown>>;

export type EditOptions = Pick<DecodeOptions, "resolvePath" | "zonesFolder">;

/** The edited rows of `zones`, in their old and new form, and the edited files. */
export interface ZonesEdit {
  readonly before: Rows;
  readonly after: Rows;
  /** The files in zone folders: those removed and added, and in `all` the current ones, sorted. */
  readonly files: ListChanges<string> & {
    readonly all: readonly string[];
    /** The name of a file's zone, in any form. */
    readonly zoneOf: (file: string) => string;
  };
}

const NOWHERE = placeNowhere("");

/**
 * Handles edits of options only. Null if a policy was added or removed, or an option changed that
 * other checks read.
 */
export function editPolicies(
  state: PlainState,
  before: Rows,
  after: Rows,
  options: EditOptions,
): ListChanges<Policy> | null {
  const ids = Object.keys(after);
  const hasSameCrossCheckedOptions = (id: string): boolean =>
    Object.hasOwn(before, id) &&
    CROSS_CHECKED_OPTIONS.every((key) =>
      sameValue(valueAt(before, [id, key]), valueAt(after, [id, key])),
    );
  if (ids.length !== Object.keys(before).length || !ids.every(hasSameCrossCheckedOptions))
    return null;

  const changed = ids.filter((id) => !sameValue(before[id], after[id]));
  const raw = { policies: Object.fromEntries(changed.map((id) => [id, after[id]])) };
  const decoded = decodeRows(state, raw, [], options);
  if (decoded === null || !passChecks(state, decoded, raw)) return null;

  // `site` is the location of this server. It is added after decoding, so the old value is carried
  // over.
  const put = decoded.state.policies.map((policy) => {
    const { site } = findResource(state.policies, policy.id)!;
    return site === undefined ? policy : { ...policy, site };
  });
  return { removed: [], put };
}

/**
 * Handles zones whose rows or files were added, removed or changed. `shared` has the sections
 * `keys`, `remotes`, `signing` and `zoneDefaults`.
 */
export function editZones(
  state: PlainState,
  { before, after, files }: ZonesEdit,
  shared: Rows,
  options: EditOptions,
): ListChanges<Zone> | null {
  // `apexes` gets all zones that the edit touches, by a row or by a file, and `oldZones` their
  // current forms.
  const hadRow = new Set(Object.keys(before).map(canonicalName));
  const names = [...Object.keys(after), ...[...files.removed, ...files.put].map(files.zoneOf)];
  const apexes = new Set([...hadRow, ...names.map(canonicalName)]);
  const oldZones = [...apexes].flatMap((apex) => findZoneByApex(state, apex) ?? []);
  // Give up if a catalog, or a row outside the edit, also defines one of these zones.
  if (state.catalogs?.some(({ apex }) => apexes.has(apex))) return null;
  if (oldZones.some(({ apex, isFromFolder }) => !isFromFolder && !hadRow.has(apex))) return null;

  // Whether the zone's file is still in a zone folder, under the zone's name.
  const isStillInFolder = ({ apex, file }: Zone): boolean =>
    findRow(files.all, file, (listed) => listed) !== undefined &&
    canonicalName(files.zoneOf(file)) === apex;
  const folderZones = [
    ...oldZones.filter(isStillInFolder).map(({ file }) => file),
    ...files.put,
  ].map((file) => {
    return { apex: files.zoneOf(file), file, place: NOWHERE([]) };
  });

  const raw = { ...shared, zones: after };
  const decoded = decodeRows(state, raw, folderZones, options);
  if (decoded === null || !passChecks(state, decoded, raw)) return null;

  const { zones } = decoded.state;
  if (!areSamePoliciesUsed(state, oldZones, zones)) return null;
  // Aliases refer to maps, which only the check of the whole configuration validates.
  if ([...oldZones, ...zones].some(({ aliases }) => aliases !== undefined)) return null;
  return {
    removed: oldZones.flatMap(({ apex }) =>
      findZoneByApex(decoded.state, apex) === undefined ? apex : [],
    ),
    put: zones.filter((zone) => !sameValue(zone, findZoneByApex(state, zone.apex))),
  };
}

/** Decodes a partial configuration. Null if it has any fault or warning. */
function decodeRows(
  { maps }: PlainState,
  raw: Rows,
  foundZones: readonly FoundZone[],
  options: EditOptions,
): Decoded | null {
  const { decoded, faults } = decodeState(raw, {
    ...options,
    foundZones,
    placeOf: NOWHERE,
    soleMap: maps.length === 1 ? maps[0]!.id : "",
    // Only maps need these.
    defaultCountryFile: "",
    learnedFolder: "",
  });
  return faults.length === 0 ? decoded : null;
}

/**
 * Checks the edited rows together with the resources of `state` that they refer to. False if a
 * policy has chains or shares, which need the full check.
 */
function passChecks(state: PlainState, decoded: Decoded, raw: Rows): boolean {
  const { policies: editedPolicies } = decoded.state;
  const policies = [
    ...editedPolicies,
    ...findAllById(state.policies, listUsedPolicyIds(decoded.state.zones)),
  ];
  if (policies.some((policy) => listReferencedPolicyIds(policy).length > 0 || hasShares(policy)))
    return false;

  const rows = policies.flatMap(({ match }) => match);
  const pools = findAllById(state.pools, new Set(rows.flatMap((row) => row.pools)));
  return (
    checkRows({ ...decoded, state: { ...state, policies, pools } }, editedPolicies, raw).length ===
    0
  );
}

/**
 * Whether the same policies are used as before. Otherwise the warnings about unused policies would
 * change.
 */
function areSamePoliciesUsed(
  { zones }: PlainState,
  before: readonly Zone[],
  after: readonly Zone[],
): boolean {
  const [usedBefore, usedAfter] = [listUsedPolicyIds(before), listUsedPolicyIds(after)];
  const edited = new Set(before);
  const isUsedElsewhere = (id: string): boolean =>
    zones.some(
      (zone) =>
        listSteeringRows(zone.steered).some(({ policy }) => policy === id) && !edited.has(zone),
    );
  // A policy that the edited zones begin or cease to use must be used by another zone too.
  return [...usedBefore, ...usedAfter].every(
    (id) => usedBefore.has(id) === usedAfter.has(id) || isUsedElsewhere(id),
  );
}

function listUsedPolicyIds(zones: readonly Zone[]): ReadonlySet<string> {
  return new Set(zones.flatMap(({ steered }) => listSteeredPolicyIds(steered)));
}

function findAllById<T extends { readonly id: string }>(
  list: readonly T[],
  ids: Iterable<string>,
): T[] {
  return [...ids].flatMap((id) => findResource(list, id) ?? []);
}
