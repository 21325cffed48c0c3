// SPDX-License-Identifier: Apache-2.0
/**
 * Changes of the two lists of a desired state that can be very long: zones and policies.
 *
 * After an edit of a few rows all others are the same objects as before (src/state/config/edit.ts). So
 * whatever follows the configuration can skip them.
 */
import { indexById, remembered } from "../../base/common/remembered.ts";
import {
  arrayWithChanges,
  changesOf,
  createFilter,
  findRow,
  type ListChanges,
  withChanges,
} from "../../base/common/sorted-list.ts";
import type { DesiredState, PlainState, Policy, WrittenRow, Zone } from "./types.ts";

export interface StateChanges {
  readonly zones: ListChanges<Zone>;
  readonly policies: ListChanges<Policy>;
  readonly written?: ListChanges<WrittenRow>;
}

type Zones = Pick<DesiredState, "zones">;
type Policies = Pick<DesiredState, "policies">;

export const apexOf = ({ apex }: { readonly apex: string }): string => apex;
const idOf = ({ id }: { readonly id: string }): string => id;

export function zoneChanges(before: Zones, after: Zones): ListChanges<Zone> {
  return changesOf(before.zones, after.zones, apexOf);
}

export function policyChanges(before: Policies, after: Policies): ListChanges<Policy> {
  return changesOf(before.policies, after.policies, idOf);
}

/** Gives the policies that pass `test`, by their ids. Of each list it tests only those that the last one lacked. */
export function createPolicyFilter(
  test: (policy: Policy) => boolean,
): (policies: readonly Policy[]) => readonly Policy[] {
  const filter = createFilter<Policy>(idOf, test);
  return remembered((policies) =>
    [...filter(policies).values()].sort((a, b) => (a.id < b.id ? -1 : 1)),
  );
}

/** Null unless all other lists are the same objects. */
export function stateChanges(before: DesiredState, after: DesiredState): StateChanges | null {
  const { zones: _zones, policies: _policies, written = [], ...others } = after;
  const isSame = Object.entries(others).every(([name, list]) => {
    return list === before[name as keyof typeof others];
  });
  if (!isSame) return null;
  const changes = { zones: zoneChanges(before, after), policies: policyChanges(before, after) };
  if (before.written === after.written) return changes;
  return { ...changes, written: changesOf(before.written ?? [], written, idOf) };
}

/** The same state if there are no changes. */
export function changeState(state: PlainState, changes: Partial<StateChanges>): PlainState {
  const none = { removed: [], put: [] };
  const zones = arrayWithChanges(state.zones, changes.zones ?? none, apexOf);
  const policies = arrayWithChanges(state.policies, changes.policies ?? none, idOf);
  const written = state.written && arrayWithChanges(state.written, changes.written ?? none, idOf);
  const isSame = zones === state.zones && policies === state.policies && written === state.written;
  return isSame ? state : { ...state, zones, policies, ...(written && { written }) };
}

export function withZones(state: DesiredState, put: readonly Zone[]): DesiredState {
  const zones = withChanges(state.zones, { removed: [], put }, apexOf);
  return zones === state.zones ? state : { ...state, zones };
}

export const plainState = (state: DesiredState): PlainState => ({
  ...state,
  zones: [...state.zones],
});

export function zoneAt({ zones }: Zones, apex: string): Zone | undefined {
  return findRow(zones, apex, apexOf);
}

/** A policy, a pool or any other resource with an id. */
export function resourceOf<T extends { readonly id: string }>(
  list: readonly T[],
  id: string,
): T | undefined {
  return findRow(list, id, idOf);
}

export type PolicyFinder = Pick<ReadonlyMap<string, Policy>, "get">;

/** Needs no index of all policies, unless one is missing or the list is not sorted. */
export function createPolicyFinder(policies: readonly Policy[]): PolicyFinder {
  return { get: (id) => resourceOf(policies, id) ?? indexById(policies).get(id) };
}

/** The zone that answers for a name. */
export function zoneAbove(state: Pick<DesiredState, "zones">, name: string): Zone | undefined {
  return zoneAt(state, name) ?? (name === "." ? undefined : zoneAbove(state, parentOf(name)));
}

/** Of the root it is the root. */
export const parentOf = (name: string): string => name.replace(/^(?:\\.|[^.\\])*\./, "") || ".";

export const isRollback = ({ restores }: Pick<DesiredState, "restores">): boolean =>
  restores !== undefined;
