// SPDX-License-Identifier: Apache-2.0
/**
 * Finds rows in, and computes and applies changes to, the two sorted lists of the configuration
 * (`DesiredState`) that can be very long: zones and policies.
 *
 * After an edit of a few rows, all others are the same objects as before
 * (src/state/config/edit.ts). So the consumers of the configuration can skip them.
 */
import { indexById, remembered } from "../../base/common/remembered.ts";
import {
  arrayWithChanges,
  createFilter,
  diffSortedLists,
  findRow,
  type ListChanges,
  withChanges,
} from "../../base/common/sorted-list.ts";
import type { DesiredState, PlainState, Policy, WrittenRow, Zone } from "./types.ts";

export interface StateChanges {
  readonly zones: ListChanges<Zone>;
  readonly policies: ListChanges<Policy>;
  readonly written?: ListChanges<WrittenRow>;
  readonly fileDigest?: string | undefined;
}

type Zones = Pick<DesiredState, "zones">;
type Policies = Pick<DesiredState, "policies">;

export const apexOf = ({ apex }: { readonly apex: string }): string => apex;
const idOf = ({ id }: { readonly id: string }): string => id;

export function diffZones(before: Zones, after: Zones): ListChanges<Zone> {
  return diffSortedLists(before.zones, after.zones, apexOf);
}

export function diffPolicies(before: Policies, after: Policies): ListChanges<Policy> {
  return diffSortedLists(before.policies, after.policies, idOf);
}

/**
 * Returns a function that lists the policies that pass `test`, sorted by id. It tests only those
 * that were not in the previous list.
 */
export function createPolicyFilter(
  test: (policy: Policy) => boolean,
): (policies: readonly Policy[]) => readonly Policy[] {
  const filter = createFilter<Policy>(idOf, test);
  return remembered((policies) =>
    [...filter(policies).values()].sort((a, b) => (a.id < b.id ? -1 : 1)),
  );
}

/**
 * Returns the changes of zones, policies and written rows. Null if anything else is not the same
 * object as before.
 */
export function diffStates(before: DesiredState, after: DesiredState): StateChanges | null {
  const { zones: _zones, policies: _policies, written = [], fileDigest, ...others } = after;
  const isRestUnchanged = Object.entries(others).every(([name, list]) => {
    return list === before[name as keyof typeof others];
  });
  if (!isRestUnchanged) return null;

  const changes = {
    zones: diffZones(before, after),
    policies: diffPolicies(before, after),
    fileDigest,
  };
  if (before.written === after.written) return changes;
  return { ...changes, written: diffSortedLists(before.written ?? [], written, idOf) };
}

/** Applies changes. Returns the same object if there are none. */
export function changeState(state: PlainState, changes: Partial<StateChanges>): PlainState {
  const none = { removed: [], put: [] };
  const zones = arrayWithChanges(state.zones, changes.zones ?? none, apexOf);
  const policies = arrayWithChanges(state.policies, changes.policies ?? none, idOf);
  const written = state.written && arrayWithChanges(state.written, changes.written ?? none, idOf);

  const isSame = zones === state.zones && policies === state.policies && written === state.written;
  const { fileDigest = state.fileDigest } = changes;
  if (isSame && fileDigest === state.fileDigest) return state;
  return {
    ...state,
    zones,
    policies,
    ...(written && { written }),
    ...(fileDigest && { fileDigest }),
  };
}

export function withZones(state: DesiredState, put: readonly Zone[]): DesiredState {
  const zones = withChanges(state.zones, { removed: [], put }, apexOf);
  return zones === state.zones ? state : { ...state, zones };
}

export const plainState = (state: DesiredState): PlainState => ({
  ...state,
  zones: [...state.zones],
});

export function findZoneByApex({ zones }: Zones, apex: string): Zone | undefined {
  return findRow(zones, apex, apexOf);
}

/** Finds a policy, a pool or any other resource by its id, in a sorted list. */
export function findResource<T extends { readonly id: string }>(
  list: readonly T[],
  id: string,
): T | undefined {
  return findRow(list, id, idOf);
}

export type PolicyFinder = Pick<ReadonlyMap<string, Policy>, "get">;

/**
 * Uses binary search. It builds an index of all policies only if that fails, as the list may be
 * unsorted.
 */
export function createPolicyFinder(policies: readonly Policy[]): PolicyFinder {
  return { get: (id) => findResource(policies, id) ?? indexById(policies).get(id) };
}

/** Finds the closest zone that contains a name. */
export function findEnclosingZone(
  state: Pick<DesiredState, "zones">,
  name: string,
): Zone | undefined {
  return (
    findZoneByApex(state, name) ??
    (name === "." ? undefined : findEnclosingZone(state, parentOf(name)))
  );
}

/** Removes the first label of a name. The parent of the root is the root. */
export const parentOf = (name: string): string => name.replace(/^(?:\\.|[^.\\])*\./, "") || ".";

export const isRollback = ({ restores }: Pick<DesiredState, "restores">): boolean =>
  restores !== undefined;
