// SPDX-License-Identifier: Apache-2.0
/** The names that lose addresses by their policies, or because they begin or cease to be steered. */
import {
  lostAddresses,
  type PresentHealth,
  unevenlySteered,
  type Version,
} from "../control/lost-addresses.ts";
import { Type, typeNumber } from "../dns/iana.ts";
import { parentOf, zoneAbove } from "../resource/changes.ts";
import { applyPeriods } from "../resource/periods.ts";
import { namesAt } from "../resource/steered-names.ts";
import type { DesiredState, Zone } from "../resource/types.ts";
import { isPointer } from "./records.ts";

/** The types of the records of a name; null if they are not known. */
export type RecordTypes = (owner: string) => readonly number[] | null;

export interface Answering {
  readonly state: DesiredState;
  readonly recordTypes: RecordTypes;
}

/** The names whose records `reviewAddresses` may ask for. */
export function ownersToKnow(before: DesiredState, after: DesiredState): string[] {
  return [...new Set(unevenlySteered(before, after).flatMap((one) => [one, wildcardOf(one)]))];
}

/** Where records are not known, nothing counts as lost. `nowMs` is UNIX time. */
export function reviewAddresses(
  before: Answering,
  after: Answering,
  health: PresentHealth,
  nowMs: number,
): string[] {
  const [old, next] = [versionOf(before, false, nowMs), versionOf(after, true, nowMs)];
  return lostAddresses(old, next, health).map(({ text }) => text);
}

function versionOf({ state, recordTypes }: Answering, assumed: boolean, nowMs: number): Version {
  const typesOf = (owner: string): readonly number[] => [
    ...(recordTypes(owner) ?? []),
    ...steeredTypes(zoneAbove(state, owner), owner),
  ];
  return {
    state: applyPeriods(state, nowMs).state,
    hasRecords(owner, family) {
      if (recordTypes(owner) === null) return assumed;
      const own = typesOf(owner);
      const types = own.length > 0 ? own : typesOf(wildcardOf(owner));
      return types.some((type) => type === Type[family] || isPointer(type));
    },
  };
}

export function steeredTypes(zone: Pick<Zone, "steered"> | undefined, owner: string): number[] {
  return namesAt(zone?.steered ?? [], owner).flatMap(({ types }) => types.map(typeNumber));
}

const wildcardOf = (name: string): string => `*.${parentOf(name)}`.replace(/^\*\.\.$/, "*.");
