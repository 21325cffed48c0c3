// SPDX-License-Identifier: Apache-2.0
/** A change of records that is being evaluated: the zone before and after it, seen without changing the zone. */

import { Type } from "../../../dns/protocol/iana.ts";
import { lowerName, nameToText } from "../../../dns/protocol/names.ts";
import type { ZoneDiff } from "../../../dns/zone/diff.ts";
import { isSteeredAway } from "../../../dns/zone/exclusion.ts";
import { type RRset } from "../../../dns/zone/records.ts";
import { type SteeredTypes, typesOfKind } from "../../../dns/zone/steered.ts";
import type { SteeredOwner } from "../../../dns/zone/value.ts";
import { steeredKind, steeredOwner } from "../../../reconciler/compile/steered-owners.ts";
import { type Children, filterChildren } from "../../../reconciler/review/children.ts";
import { filterZones, type Zones } from "../../../reconciler/review/pointers.ts";
import type { WantedZone } from "../../../runtime/dataplane/transfer-wanted.ts";
import type { Log } from "../../../runtime/telemetry/log.ts";
import { type UpdateView } from "../../../serving/transfer/update.ts";
import { baseOf } from "../../../state/store/zone-rows.ts";
import { evaluateZoneRights } from "../../../steering/resource/rights.ts";
import { findSteeredRows, listOwnersBelow } from "../../../steering/resource/steered-names.ts";
import type { Rights, SteeredNames } from "../../../steering/resource/types.ts";
import type { StoredZone } from "./stored-zone.ts";

export interface ChangeContext {
  readonly zone: WantedZone;
  /** The records have the signatures of another signer. */
  readonly isSigned: boolean;
  /** The zones directly or further below this one that this server also serves. */
  readonly children: Children;
  /** Reads the names of all served zones, to follow CNAME and ALIAS targets. */
  readonly served: Zones;
  readonly log: Log;
  /**
   * Returns why the table has no room for the difference, or null. With `isKept`, the room is no
   * longer free for later changes of the transaction.
   */
  readonly takeRoom: (diff: ZoneDiff, isKept: boolean) => string | null;
  /**
   * Returns the memory that a build of the zone needs after this difference and the earlier ones of
   * the transaction. It is 0 if the difference does not enlarge the zone.
   */
  readonly measureRebuild: (diff: ZoneDiff) => number;
}

/** The context as if the zones outside `rights` did not exist, so that no refusal or warning reveals them. */
export function hideForeignZones(
  context: ChangeContext,
  rights: Rights,
  apex: Uint8Array,
): ChangeContext {
  const { children, served } = context;
  const isShown = (name: Uint8Array): boolean => evaluateZoneRights(rights, name).mayRead;
  return {
    ...context,
    children: filterChildren(children, apex, isShown),
    served: filterZones(served, isShown),
  };
}

/** A change whose difference is known, but not yet applied to `stored`. */
export interface PendingChange {
  readonly stored: StoredZone;
  readonly before: ZoneVersion;
  readonly after: ZoneVersion;
  readonly diff: ZoneDiff;
  /** `diff` without a SOA that only has a new serial, and the owners in that. */
  readonly changed: ZoneDiff;
  readonly owners: readonly Uint8Array[];
}

export interface ZoneVersion {
  readonly view: UpdateView;
  readonly steering: Steering;
}

export interface Steering extends Pick<SteeredTypes, "typesOf"> {
  readonly names: SteeredNames;
}

export function createSteering(names: SteeredNames = []): Steering {
  const typesOf = (owner: Uint8Array): readonly number[] =>
    names.length === 0 ? [] : typesOfKind(steeredKind(findSteeredRows(names, nameToText(owner))));
  return { names, typesOf };
}

/** Hides the stored RRsets that are not served, because a policy answers them before and after the change. */
export function withoutSteeredRows(
  view: UpdateView,
  before: Steering,
  after: Steering,
): UpdateView {
  if (before.names.length === 0) return view;

  const isSteered = (owner: Uint8Array, type: number): boolean =>
    [before, after].every(({ typesOf }) => isSteeredAway(typesOf(owner), type));
  return {
    apex: view.apex,
    below: view.below,
    rrset: (owner, type) => (isSteered(owner, type) ? null : view.rrset(owner, type)),
    types: (owner) => view.types(owner).filter((type) => !isSteered(owner, type)),
  };
}

/** Shows the zone as it is after a difference, without changing it. */
export function withDiff(view: UpdateView, { removed, added }: ZoneDiff): UpdateView {
  /** By owner and type; null for a removed RRset. */
  const changed = new Map<string, Map<number, RRset | null>>();
  const change = ({ owner, type }: RRset, rrset: RRset | null): void => {
    const name = nameToText(owner);
    changed.set(name, (changed.get(name) ?? new Map<number, RRset | null>()).set(type, rrset));
  };
  for (const rrset of removed) change(rrset, null);
  for (const rrset of added) change(rrset, rrset);

  const rrset = (owner: Uint8Array, type: number): RRset | null => {
    const replacement = changed.get(nameToText(owner))?.get(type);
    return replacement === undefined ? view.rrset(owner, type) : replacement;
  };
  const types = (owner: Uint8Array): number[] => {
    const all = new Set([...view.types(owner), ...(changed.get(nameToText(owner))?.keys() ?? [])]);
    return [...all].filter((type) => rrset(owner, type) !== null);
  };
  return { apex: view.apex, below: view.below, rrset, types };
}

/** Leaves the SOA out of a difference if only its serial has changed, which the requester has not asked for. */
export function withoutSerial({ removed, added }: ZoneDiff): ZoneDiff {
  const findSoa = (sets: readonly RRset[]) => sets.find(({ type }) => type === Type.SOA) ?? null;
  // `baseOf` is a digest that ignores the serial of a SOA.
  if (baseOf(findSoa(removed)) !== baseOf(findSoa(added))) return { removed, added };

  const dropSoa = (sets: readonly RRset[]) => sets.filter(({ type }) => type !== Type.SOA);
  return { removed: dropSoa(removed), added: dropSoa(added) };
}

/** Lists each changed owner once. */
export function listChangedOwners({ removed, added }: ZoneDiff): Uint8Array[] {
  return [
    ...new Map([...removed, ...added].map(({ owner }) => [nameToText(owner), owner])).values(),
  ];
}

/** Lists the steered names at these owners, and those that a delegation or DNAME at one of them hides. */
export function listSteeredNear(
  { view, steering: { names } }: ZoneVersion,
  owners: readonly Uint8Array[],
): readonly SteeredOwner[] {
  if (names.length === 0) return [];

  const hidesNames = (owner: Uint8Array): boolean =>
    view.rrset(owner, Type.DNAME) !== null ||
    (owner.length > view.apex.length && view.rrset(owner, Type.NS) !== null);
  const ownerNames = owners.map((owner) => nameToText(lowerName(owner)));
  const below = owners
    .filter(hidesNames)
    .flatMap((owner) => listOwnersBelow(names, nameToText(lowerName(owner))));
  return [...new Set([...ownerNames, ...below])]
    .flatMap((name) => findSteeredRows(names, name))
    .map(steeredOwner);
}
