// SPDX-License-Identifier: Apache-2.0
/**
 * Decodes and checks a few edited rows of `policies` or `zones`, against a state that has no errors.
 *
 * The result is null if the rows have a finding, or if the edit may change what is found in other rows.
 * Then the whole configuration has to be checked.
 */

import { sameValue } from "../../base/common/same-value.ts";
import { findRow, type ListChanges } from "../../base/common/sorted-list.ts";
import { namedBy } from "./chain.ts";
import { resourceOf, zoneAt } from "./changes.ts";
import { checkRows } from "./check/check.ts";
import { type Decoded, type DecodeOptions, decodeState } from "./decode/decode.ts";
import { canonicalName } from "./decode/decode-rows.ts";
import type { FoundZone } from "./decode/decode-zones.ts";
import { CROSS_CHECKED_OPTIONS } from "./gen/policy-options.ts";
import { placeNowhere, valueAt } from "./place.ts";
import { hasShares } from "./shares.ts";
import { policiesIn, steeringIn } from "./steered-names.ts";
import type { PlainState, Policy, Zone } from "./types.ts";

/** Rows as they are written, by their keys. */
export type Rows = Readonly<Record<string, unknown>>;

export type EditOptions = Pick<DecodeOptions, "resolvePath" | "zonesFolder">;

export interface ZonesEdit {
  readonly before: Rows;
  readonly after: Rows;
  /** Of zone folders: what has gone and come, and all that is there now, sorted. */
  readonly files: ListChanges<string> & {
    readonly all: readonly string[];
    /** The name of a file's zone, in any form. */
    readonly zoneOf: (file: string) => string;
  };
}

const NOWHERE = placeNowhere("");

/** Policies with other options. None may come or go. */
export function editPolicies(
  state: PlainState,
  before: Rows,
  after: Rows,
  options: EditOptions,
): ListChanges<Policy> | null {
  const ids = Object.keys(after);
  const isAlike = (id: string): boolean =>
    Object.hasOwn(before, id) &&
    CROSS_CHECKED_OPTIONS.every((key) =>
      sameValue(valueAt(before, [id, key]), valueAt(after, [id, key])),
    );
  if (ids.length !== Object.keys(before).length || !ids.every(isAlike)) return null;
  const changed = ids.filter((id) => !sameValue(before[id], after[id]));
  const raw = { policies: Object.fromEntries(changed.map((id) => [id, after[id]])) };
  const decoded = decodeRows(state, raw, [], options);
  if (decoded === null || !areSound(state, decoded, raw)) return null;
  const put = decoded.state.policies.map((policy) => {
    const { site } = resourceOf(state.policies, policy.id)!;
    return site === undefined ? policy : { ...policy, site };
  });
  return { removed: [], put };
}

/** Zones whose rows or files have come, gone or changed. `shared`: keys, remotes, signing and zoneDefaults. */
export function editZones(
  state: PlainState,
  { before, after, files }: ZonesEdit,
  shared: Rows,
  options: EditOptions,
): ListChanges<Zone> | null {
  const hadRow = new Set(Object.keys(before).map(canonicalName));
  const names = [...Object.keys(after), ...[...files.removed, ...files.put].map(files.zoneOf)];
  const apexes = new Set([...hadRow, ...names.map(canonicalName)]);
  const old = [...apexes].flatMap((apex) => zoneAt(state, apex) ?? []);
  // A row outside of the edit has a say in it.
  if (state.catalogs?.some(({ apex }) => apexes.has(apex))) return null;
  if (old.some(({ apex, isFromFolder }) => !isFromFolder && !hadRow.has(apex))) return null;

  const isListed = ({ apex, file }: Zone): boolean =>
    findRow(files.all, file, (one) => one) !== undefined &&
    canonicalName(files.zoneOf(file)) === apex;
  const found = [...old.filter(isListed).map(({ file }) => file), ...files.put].map((file) => {
    return { apex: files.zoneOf(file), file, place: NOWHERE([]) };
  });
  const raw = { ...shared, zones: after };
  const decoded = decodeRows(state, raw, found, options);
  if (decoded === null || !areSound(state, decoded, raw)) return null;
  const { zones } = decoded.state;
  if (!areSamePoliciesUsed(state, old, zones)) return null;
  // They use maps, which only the check of the whole configuration follows.
  if ([...old, ...zones].some(({ aliases }) => aliases !== undefined)) return null;
  return {
    removed: old.flatMap(({ apex }) => (zoneAt(decoded.state, apex) === undefined ? apex : [])),
    put: zones.filter((zone) => !sameValue(zone, zoneAt(state, zone.apex))),
  };
}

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

/** Checks the rows beside those resources of `state` that they name. Chains and shares are left out. */
function areSound(state: PlainState, decoded: Decoded, raw: Rows): boolean {
  const { policies: own } = decoded.state;
  const policies = [...own, ...pick(state.policies, policiesOf(decoded.state.zones))];
  if (policies.some((policy) => namedBy(policy).length > 0 || hasShares(policy))) return false;
  const rows = policies.flatMap(({ match }) => match);
  const pools = pick(state.pools, new Set(rows.flatMap((row) => row.pools)));
  return checkRows({ ...decoded, state: { ...state, policies, pools } }, own, raw).length === 0;
}

/** No policy gets its first name or loses its last one: there are warnings about unused ones. */
function areSamePoliciesUsed(
  { zones }: PlainState,
  before: readonly Zone[],
  after: readonly Zone[],
): boolean {
  const [was, is] = [policiesOf(before), policiesOf(after)];
  const edited = new Set(before);
  const isUsedElsewhere = (id: string): boolean =>
    zones.some(
      (zone) => steeringIn(zone.steered).some(({ policy }) => policy === id) && !edited.has(zone),
    );
  return [...was, ...is].every((id) => was.has(id) === is.has(id) || isUsedElsewhere(id));
}

function policiesOf(zones: readonly Zone[]): ReadonlySet<string> {
  return new Set(zones.flatMap(({ steered }) => policiesIn(steered)));
}

function pick<T extends { readonly id: string }>(list: readonly T[], ids: Iterable<string>): T[] {
  return [...ids].flatMap((id) => resourceOf(list, id) ?? []);
}
