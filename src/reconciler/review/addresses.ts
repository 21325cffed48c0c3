// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the names that lose their addresses in a change of steering: through their own policies,
 * through those of their CNAME or ALIAS targets, or because they begin or cease to be steered. The
 * callers supply the records of both versions, and show the resulting lines as warnings.
 */

import type { AliasEffects } from "../../base/common/alias-id.ts";
import type { ChainEnd, Repointed } from "../../base/common/chain-end.ts";
import type { ListChanges } from "../../base/common/sorted-list.ts";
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
import { createAliasEffects } from "./aliases.ts";
import { givesAddress, isPointer } from "./records.ts";

/** The types of the records of a name; null if they are not known. */
export type RecordTypes = (owner: string) => readonly number[] | null;

/** One version of what the server answers: its steering, and access to its records. */
export interface Answering {
  readonly state: DesiredState;
  readonly recordTypes: RecordTypes;
  /**
   * Returns where the name's chain of CNAME and ALIAS records ends. Without this, any such record
   * counts as addresses of both families.
   */
  endOf?(owner: string): ChainEnd | undefined;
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
      const shouldVisit = (name: string): boolean =>
        name.length > zone.apex.length &&
        !names.has(name) &&
        listSteeredTypesAt(old, name).length === 0;
      // Climbs from each changed owner towards the apex, up to a name that was steered before or is
      // already listed. Service names such as `_acme-challenge` are left out.
      for (let name = owner; shouldVisit(name); name = parentOf(name))
        if (!name.startsWith("_") && !listSteeredTypesAt(zone, name).some(givesAddress))
          names.add(name);
    }
  }
  return names;
}

/**
 * Returns a line for each loss of addresses. Where records are unknown, nothing counts as lost.
 * `nowMs` is UNIX time.
 *
 * `isPlainOnly` leaves out the losses that show only at the end of a chain, such as that of a name
 * which becomes a CNAME to a name without addresses.
 */
export function reviewAddresses(
  before: Answering,
  after: Answering,
  health: PresentHealth,
  nowMs: number,
  isPlainOnly = false,
): string[] {
  // `answerIfUnknown` is the answer that reports no loss: false before the change, and true after
  // it.
  const createVersion = (
    { state, recordTypes, endOf }: Answering,
    answerIfUnknown: boolean,
  ): Version => ({
    state: applyPeriods(state, nowMs).state,
    /**
     * Returns what answers a name that this version does not steer: the id of the policy at the end
     * of its chain, true for address records, or false for no address.
     */
    answerOf(owner, family) {
      if (recordTypes(owner) === null) return answerIfUnknown;

      const types = listAnsweringTypes(owner, recordTypes, (name) =>
        findEnclosingZone(state, name),
      );
      // This guess uses only the name's own types. The end of its chain, if known, overrules it.
      const seemsAnswered = types.some((type) => type === Type[family] || isPointer(type));
      // With `isPlainOnly`, the guesses "had no address" (before) and "has one" (after) are final.
      // So the end of a chain can dismiss a loss, but cannot add one.
      if (isPlainOnly && seemsAnswered === answerIfUnknown) return answerIfUnknown;
      return findAnswerAtEnd(state, endOf?.(owner), family) ?? seemsAnswered;
    },
  });
  const [old, next] = [createVersion(before, false), createVersion(after, true)];

  const isEmpty = (name: string): boolean =>
    [before, after].every(({ recordTypes }) => recordTypes(name)?.length === 0);
  // The names that have no records in either version, but begin to exist and so no longer match a
  // wildcard. Only `endOf` shows whether they matched one before: a name with records below it has
  // existed already.
  const unmatched = new Set(
    isPlainOnly || !before.endOf
      ? []
      : listNamesLosingWildcard(before.state, after.state).values().filter(isEmpty),
  );

  // Wraps `next.answerOf` with two exceptions. A name of a secondary zone that stops being steered
  // counts as answered (true), because the primary may have records for it that steering has
  // hidden. A name in `unmatched` has no answer (false).
  const answerOf: Version["answerOf"] = (owner, family) =>
    mayUncoverRecords(before.state, after.state, owner) ||
    (!unmatched.has(owner) && next.answerOf(owner, family));
  return findLostAddresses(old, { ...next, answerOf }, health, unmatched).map(({ text }) => text);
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

export interface LostTargets {
  /** The names whose records `effects` looks up. */
  readonly owners: readonly string[];
  effects(recordTypes: RecordTypes): AliasEffects;
}

/**
 * Finds the ALIAS `targets` that lose their zone, or lose their steering without getting records.
 * The latter depends on records, so the caller fetches those of `owners` and then calls `effects`.
 */
export function findLostAliasTargets(
  before: Pick<DesiredState, "zones">,
  { removed, put }: ListChanges<Zone>,
  targets: () => Iterable<string>,
): LostTargets {
  const removedApexes = new Set(removed);
  // By apex: the new version of each zone that had steered names, and whose steered names change.
  const resteered = new Map<string, Zone>();
  for (const zone of put) {
    const { steered = [] } = findZoneByApex(before, zone.apex) ?? {};
    if (steered.length > 0 && steered !== zone.steered) resteered.set(zone.apex, zone);
  }

  const unserved = new Set<string>();
  // By target whose addresses are no longer steered: its new zone.
  const unsteered = new Map<string, Zone>();
  const mayLoseTargets = removedApexes.size + resteered.size > 0;
  for (const target of mayLoseTargets ? targets() : []) {
    const old = findEnclosingZone(before, target);
    if (old !== undefined && removedApexes.has(old.apex)) unserved.add(target);
    const next = old && resteered.get(old.apex);
    const isSteered = (zone?: Zone): boolean => listSteeredTypesAt(zone, target).some(givesAddress);
    if (next && isSteered(old) && !isSteered(next)) unsteered.set(target, next);
  }

  return {
    owners: [...unsteered.keys()].flatMap((target) => [target, wildcardOf(target)]),
    effects(recordTypes) {
      const effects = { ...createAliasEffects(), unserved: new Set(unserved) };
      for (const [target, zone] of unsteered) {
        if (!listAnsweringTypes(target, recordTypes, () => zone).some(givesAddress))
          effects.ended.add(target);
      }
      return effects;
    },
  };
}

/**
 * Returns the types of the records and policies of a name, or those of its wildcard if it has none.
 */
function listAnsweringTypes(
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
const wildcardOf = (name: string): string => `*.${parentOf(name)}`.replace(/^\*\.\.$/, "*.");
