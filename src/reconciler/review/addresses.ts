// SPDX-License-Identifier: Apache-2.0
/** The names that lose addresses by their policies or those of their targets, or because they begin or cease to be steered. */

import type { AliasEffects } from "../../base/common/alias-id.ts";
import type { ChainEnd, Repointed } from "../../base/common/chain-end.ts";
import type { ListChanges } from "../../base/common/sorted-list.ts";
import { Type, typeNumber } from "../../dns/protocol/iana.ts";
import {
  type AddressType,
  type Answer,
  lostAddresses,
  lostAnswers,
  type PresentHealth,
  unevenlySteered,
  type Version,
} from "../../steering/planning/lost-addresses.ts";
import { parentOf, zoneAbove, zoneAt, zoneChanges } from "../../steering/resource/changes.ts";
import { applyPeriods } from "../../steering/resource/periods.ts";
import { isSecondary } from "../../steering/resource/roles.ts";
import { changedNames, namesAt } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import { noEffects } from "./aliases.ts";
import { givesAddress, isPointer } from "./records.ts";

/** The types of the records of a name; null if they are not known. */
export type RecordTypes = (owner: string) => readonly number[] | null;

export interface Answering {
  readonly state: DesiredState;
  readonly recordTypes: RecordTypes;
  /** Without an end, any CNAME or ALIAS counts as addresses of both families. */
  endOf?(owner: string): ChainEnd | undefined;
}

/** The names whose records `reviewAddresses` may ask for. */
export function ownersToKnow(before: DesiredState, after: DesiredState): string[] {
  const owners = [...unevenlySteered(before, after), ...mayLoseWildcard(before, after)];
  return [...new Set(owners.flatMap((one) => [one, wildcardOf(one)]))];
}

/** The names at and above a newly steered one for which no policy gives addresses. It makes them exist. */
function mayLoseWildcard(before: DesiredState, after: DesiredState): Set<string> {
  const names = new Set<string>();
  for (const zone of zoneChanges(before, after).put) {
    const old = zoneAt(before, zone.apex);
    for (const [owner] of changedNames(old?.steered ?? [], zone.steered)) {
      const isNew = (name: string): boolean =>
        name.length > zone.apex.length && !names.has(name) && steeredTypes(old, name).length === 0;
      for (let name = owner; isNew(name); name = parentOf(name))
        if (!name.startsWith("_") && !steeredTypes(zone, name).some(givesAddress)) names.add(name);
    }
  }
  return names;
}

/**
 * Where records are not known, nothing counts as lost. `nowMs` is UNIX time. `isPlainOnly` leaves out the losses that
 * show only when names are followed.
 */
export function reviewAddresses(
  before: Answering,
  after: Answering,
  health: PresentHealth,
  nowMs: number,
  isPlainOnly = false,
): string[] {
  const versionOf = ({ state, recordTypes, endOf }: Answering, assumed: boolean): Version => ({
    state: applyPeriods(state, nowMs).state,
    answerOf(owner, family) {
      if (recordTypes(owner) === null) return assumed;
      const types = answeringTypes(owner, recordTypes, (name) => zoneAbove(state, name));
      const seems = types.some((type) => type === Type[family] || isPointer(type));
      if (isPlainOnly && seems === assumed) return assumed;
      return answerAt(state, endOf?.(owner), family) ?? seems;
    },
  });
  const [old, next] = [versionOf(before, false), versionOf(after, true)];
  const isEmpty = (name: string): boolean =>
    [before, after].every(({ recordTypes }) => recordTypes(name)?.length === 0);
  const emptied = new Set(
    isPlainOnly || !before.endOf
      ? []
      : mayLoseWildcard(before.state, after.state).values().filter(isEmpty),
  );
  const answerOf: Version["answerOf"] = (owner, family) =>
    mayUncoverRecords(before.state, after.state, owner) ||
    (!emptied.has(owner) && next.answerOf(owner, family));
  return lostAddresses(old, { ...next, answerOf }, health, emptied).map(({ text }) => text);
}

/** The table lacks the records of a primary that steering covers, so it cannot tell what returns when that ends. */
function mayUncoverRecords(before: DesiredState, after: DesiredState, owner: string): boolean {
  const zone = zoneAbove(before, owner);
  if (zone === undefined || !isSecondary(zone)) return false;

  const isSteered = (version?: Zone): boolean => steeredTypes(version, owner).length > 0;
  return isSteered(zone) && !isSteered(zoneAt(after, zone.apex));
}

/** The same for names whose records now lead elsewhere. */
export function reviewRepointed(
  repointed: readonly Repointed[],
  [before, after]: readonly [DesiredState, DesiredState],
  health: () => PresentHealth,
  nowMs: number,
): string[] {
  if (repointed.length === 0) return [];
  const states = [applyPeriods(before, nowMs).state, applyPeriods(after, nowMs).state] as const;
  const sorted = repointed.toSorted((a, b) => (a.owners[0]! < b.owners[0]! ? -1 : 1));
  return lostAnswers(states, health(), sorted, ({ ends }, family) => [
    answerAt(before, ends[0], family) ?? false,
    answerAt(after, ends[1], family) ?? true,
  ]).map(({ text }) => text);
}

/** Null if it is not known. */
function answerAt(
  state: DesiredState,
  end: ChainEnd | undefined,
  family: AddressType,
): Answer | null {
  if (end === undefined || "unknown" in end) return null;
  const { types, steered } = end;
  if (steered === undefined) return types.includes(Type[family]);
  const rows = namesAt(zoneAt(state, steered.apex)?.steered ?? [], steered.owner);
  // The table and the state may be a change apart.
  if (rows.length === 0) return null;
  return rows.find((row) => row.types.includes(family))?.policy ?? types.includes(Type[family]);
}

export interface LostTargets {
  /** The names whose records `effects` asks for. */
  readonly owners: readonly string[];
  effects(recordTypes: RecordTypes): AliasEffects;
}

/** Of the `targets` of ALIAS records: those that lose their zone, or their steering without getting records. */
export function lostTargets(
  before: Pick<DesiredState, "zones">,
  { removed, put }: ListChanges<Zone>,
  targets: () => Iterable<string>,
): LostTargets {
  const gone = new Set(removed);
  const resteered = new Map<string, Zone>();
  for (const zone of put) {
    const { steered = [] } = zoneAt(before, zone.apex) ?? {};
    if (steered.length > 0 && steered !== zone.steered) resteered.set(zone.apex, zone);
  }
  const [unserved, unsteered] = [new Set<string>(), new Map<string, Zone>()];
  for (const target of gone.size + resteered.size === 0 ? [] : targets()) {
    const old = zoneAbove(before, target);
    if (old !== undefined && gone.has(old.apex)) unserved.add(target);
    const next = old && resteered.get(old.apex);
    const isSteered = (zone?: Zone): boolean => steeredTypes(zone, target).some(givesAddress);
    if (next && isSteered(old) && !isSteered(next)) unsteered.set(target, next);
  }
  return {
    owners: [...unsteered.keys()].flatMap((one) => [one, wildcardOf(one)]),
    effects(recordTypes) {
      const effects = { ...noEffects(), unserved };
      for (const [target, zone] of unsteered) {
        if (!answeringTypes(target, recordTypes, () => zone).some(givesAddress))
          effects.ended.add(target);
      }
      return effects;
    },
  };
}

/** Of the records and policies of a name, or else of its wildcard. */
function answeringTypes(
  name: string,
  recordTypes: RecordTypes,
  zoneOf: (owner: string) => Zone | undefined,
): readonly number[] {
  const typesOf = (owner: string) => [
    ...(recordTypes(owner) ?? []),
    ...steeredTypes(zoneOf(owner), owner),
  ];
  const own = typesOf(name);
  return own.length > 0 ? own : typesOf(wildcardOf(name));
}

export function steeredTypes(zone: Pick<Zone, "steered"> | undefined, owner: string): number[] {
  return namesAt(zone?.steered ?? [], owner).flatMap(({ types }) => types.map(typeNumber));
}

const wildcardOf = (name: string): string => `*.${parentOf(name)}`.replace(/^\*\.\.$/, "*.");
