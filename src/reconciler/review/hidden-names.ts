// SPDX-License-Identifier: Apache-2.0
/** Names that a change adds to a zone in vain, because a zone below it answers for them. */
import { listText } from "../../base/common/list-text.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { parentOf } from "../../steering/resource/changes.ts";
import { isDelegated, type TypesAt } from "./records.ts";

/** After the change. */
export type IsZone = (name: string) => boolean;

/** Names in one line. */
const NAMED_MAX = 5;

export function createHiddenNames(apex: string, isZone: IsZone) {
  const byChild = new Map<string, Set<string>>();
  const add = (owner: string, isLost = (): boolean => true): void => {
    let top = owner;
    while (top.length > apex.length && !isZone(top)) top = parentOf(top);
    if (top.length > apex.length && isLost())
      byChild.set(top, (byChild.get(top) ?? new Set<string>()).add(owner));
  };
  return {
    addSteered: (owner: string): void => add(owner),
    /** Below a delegation they are glue, or a finding of the check. */
    addRecords(owner: Uint8Array, before: TypesAt, after: TypesAt): void {
      add(
        nameToText(owner),
        () =>
          after(owner).some((type) => !before(owner).includes(type)) &&
          !isDelegated(owner, nameFromText(apex)!, after),
      );
    },
    harms: (): string[] =>
      Array.from(
        byChild,
        ([child, names]) =>
          `${listText([...names].sort(), NAMED_MAX)}: hidden in ${apex} by the zone ${child}`,
      ).sort(),
  };
}

/** Whether this is such a harm, and its child zone is gone. A watcher may see one half of an edit first. */
export function isNoLongerHidden(harm: string, isZone: IsZone): boolean {
  const child = /: hidden in \S+ by the zone (\S+)$/.exec(harm)?.[1];
  return child !== undefined && !isZone(child);
}
