// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the names that lose their addresses in a change of steering: through their own policies,
 * through those of their CNAME or ALIAS targets, or because they begin or cease to be steered. The
 * callers supply the records of both versions, and show the resulting lines as warnings.
 */

import type { ChainEnd, Repointed } from "../../base/common/chain-end.ts";
import { Type, typeNumber } from "../../dns/protocol/iana.ts";
import type { AddressType, Answer, PresentHealth } from "../../steering/planning/answer-sources.ts";
import {
  findLostAddresses,
  findLostAnswers,
  listUnevenlySteered,
  type Version,
} from "../../steering/planning/lost-addresses.ts";
import {
  diffZones,
  findEnclosingZone,
  findZoneByApex,
  parentOf,
} from "../../steering/resource/changes.ts";
import { applyPeriods } from "../../steering/resource/periods.ts";
import { isSecondary } from "../../steering/resource/roles.ts";
import { diffSteeredNames, findSteeredRows } from "../../steering/resource/steered-names.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import { givesAddress, isPointer } from "./records.ts";

/** The types of the records of a name; null if they are not known. */
export type RecordTypes = (owner: string) => readonly number[] | null;

/** One version of what the server answers: its steering, and access to its records. */
export interface Answering {
  readonly state: DesiredState;
  readonly recordTypes: RecordTypes;
  /** Where the name's chain of CNAME and ALIAS records ends; undefined if that is not known. */
  endOf(owner: string): ChainEnd | undefined;
}

/**
 * Lists the names whose records `reviewAddresses` may look up, so that a caller can fetch them in
 * advance.
 */
export function listOwnersToLookUp(before: DesiredState, after: DesiredState): string[] {
  // An unevenly steered name has an address type that only one of the two versions steers.
  const owners = [...listUnevenlySteered(before, after), ...listNamesLosingWildcard(before, after)];
  return [...new Set(owners.flatMap((owner) => [owner, wildcardOf(owner)]))];
}

/**
 * Lists the names that may no longer match a wildcard. A newly steered name makes itself and its
 * ancestors exist (RFC 4592 §2.2.2). Those of them for which no policy gives addresses are
 * returned. For example, steering `a.b.example.` makes `b.example.` exist, so `*.example.` no
 * longer answers for it.
 */
function listNamesLosingWildcard(before: DesiredState, after: DesiredState): Set<string> {
  const names = new Set<string>();
  for (const zone of diffZones(before, after).put) {
    const old = findZoneByApex(before, zone.apex);
    for (const [owner] of diffSteeredNames(old?.steered ?? [], zone.steered)) {
      for (let name = owner; name.length > zone.apex.length; name = parentOf(name)) {
        // The ancestors of such a name are listed already, or have existed before.
        if (names.has(name) || listSteeredTypesAt(old, name).length > 0) break;

        const isServiceName = name.startsWith("_");
        if (!isServiceName && !listSteeredTypesAt(zone, name).some(givesAddress)) names.add(name);
      }
    }
  }
  return names;
}

/**
 * Returns a line for each loss of addresses. `findLostAddresses` judges the steered names, and asks
 * `answerOf` whether a name that one version does not steer has addresses there. Where records are
 * unknown, that is false before and true after, so nothing counts as lost. `nowMs` is UNIX time.
 *
 * Example: a steered name becomes a CNAME to a name without addresses. That is a loss only with
 * `followsChains`. Without it, the end of a chain can dismiss a loss, but cannot add one.
 */
export function reviewAddresses(
  before: Answering,
  after: Answering,
  health: PresentHealth,
  nowMs: number,
  { followsChains }: { readonly followsChains: boolean },
): string[] {
  const old: Version = {
    state: applyPeriods(before.state, nowMs).state,
    answerOf(owner, family) {
      if (before.recordTypes(owner) === null) return false;

      const seemsAnswered = hasTypeForFamily(before, owner, family);
      if (!followsChains && !seemsAnswered) return false;
      return findAnswerAtEnd(before.state, before.endOf(owner), family) ?? seemsAnswered;
    },
  };

  const newEmptyNames = new Set(followsChains ? listNewEmptyNames(before, after) : []);
  const next: Version = {
    state: applyPeriods(after.state, nowMs).state,
    answerOf(owner, family) {
      if (mayUncoverRecords(before.state, after.state, owner)) return true;
      if (newEmptyNames.has(owner)) return false;
      if (after.recordTypes(owner) === null) return true;

      const seemsAnswered = hasTypeForFamily(after, owner, family);
      if (!followsChains && seemsAnswered) return true;
      return findAnswerAtEnd(after.state, after.endOf(owner), family) ?? seemsAnswered;
    },
  };
  return findLostAddresses(old, next, health, newEmptyNames).map(({ text }) => text);
}

/** Whether the name has this address type, or a CNAME or ALIAS, wherever that leads. */
function hasTypeForFamily({ state, recordTypes }: Answering, owner: string, family: AddressType) {
  const types = listAnsweringTypes(owner, recordTypes, (name) => findEnclosingZone(state, name));
  return types.some((type) => type === Type[family] || isPointer(type));
}

/**
 * Lists the names without records in either version that may no longer match a wildcard. One with
 * records below it never did, which only `endOf` shows. So the list is used only with `followsChains`.
 */
function listNewEmptyNames(before: Answering, after: Answering): Iterable<string> {
  const isEmpty = (name: string): boolean =>
    before.recordTypes(name)?.length === 0 && after.recordTypes(name)?.length === 0;
  return listNamesLosingWildcard(before.state, after.state).values().filter(isEmpty);
}

/** Like `reviewAddresses`, for the names that are steered afterwards. `hadRecords` tells whether one had addresses before that. */
export function reviewSteeredNames(
  states: readonly [DesiredState, DesiredState],
  health: PresentHealth,
  nowMs: number,
  hadRecords: Version["answerOf"] = () => false,
): string[] {
  const [before, after] = states.map((state) => applyPeriods(state, nowMs).state);
  const losses = findLostAddresses(
    { state: before!, answerOf: hadRecords },
    { state: after!, answerOf: () => true },
    health,
  );
  return losses.map(({ text }) => text);
}

/**
 * Whether a name in a secondary zone stops being steered. The table lacks the primary's records
 * that steering covers, so it is unknown which of them return.
 */
function mayUncoverRecords(before: DesiredState, after: DesiredState, owner: string): boolean {
  const zone = findEnclosingZone(before, owner);
  if (zone === undefined || !isSecondary(zone)) return false;

  const isSteered = (version?: Zone): boolean => listSteeredTypesAt(version, owner).length > 0;
  return isSteered(zone) && !isSteered(findZoneByApex(after, zone.apex));
}

/** Like `reviewAddresses`, for names whose CNAME or ALIAS target has changed. */
export function reviewRepointed(
  repointed: readonly Repointed[],
  [before, after]: readonly [DesiredState, DesiredState],
  health: () => PresentHealth,
  nowMs: number,
): string[] {
  if (repointed.length === 0) return [];
  const states = [applyPeriods(before, nowMs).state, applyPeriods(after, nowMs).state] as const;
  const sorted = repointed.toSorted((a, b) => (a.owners[0]! < b.owners[0]! ? -1 : 1));
  // An unknown end counts as unanswered before and as answered after, so it reports no loss.
  return findLostAnswers(states, health(), sorted, ({ ends }, family) => [
    findAnswerAtEnd(before, ends[0], family) ?? false,
    findAnswerAtEnd(after, ends[1], family) ?? true,
  ]).map(({ text }) => text);
}

/**
 * Returns what the end of a chain answers in one family: the id of a policy, or whether it has
 * addresses. Null means unknown.
 */
function findAnswerAtEnd(
  state: DesiredState,
  end: ChainEnd | undefined,
  family: AddressType,
): Answer | null {
  if (end === undefined || "unknown" in end) return null;
  const { types, steered } = end;
  if (steered === undefined) return types.includes(Type[family]);

  const rows = findSteeredRows(findZoneByApex(state, steered.apex)?.steered ?? [], steered.owner);
  // The table and the state may be one change apart.
  if (rows.length === 0) return null;
  // The policy for this family answers. If only the other family is steered, the records do.
  return rows.find((row) => row.types.includes(family))?.policy ?? types.includes(Type[family]);
}

/**
 * Returns the types of the records and policies of a name, or those of its wildcard if it has none.
 */
export function listAnsweringTypes(
  name: string,
  recordTypes: RecordTypes,
  zoneOf: (owner: string) => Zone | undefined,
): readonly number[] {
  const typesOf = (owner: string) => [
    ...(recordTypes(owner) ?? []),
    ...listSteeredTypesAt(zoneOf(owner), owner),
  ];
  const ownTypes = typesOf(name);
  return ownTypes.length > 0 ? ownTypes : typesOf(wildcardOf(name));
}

export function listSteeredTypesAt(
  zone: Pick<Zone, "steered"> | undefined,
  owner: string,
): number[] {
  return findSteeredRows(zone?.steered ?? [], owner).flatMap(({ types }) => types.map(typeNumber));
}

/**
 * Returns the wildcard beside a name: `*.example.` for `www.example.`. The replacement turns `*..`
 * into `*.` below the root.
 */
export const wildcardOf = (name: string): string => `*.${parentOf(name)}`.replace(/^\*\.\.$/, "*.");
