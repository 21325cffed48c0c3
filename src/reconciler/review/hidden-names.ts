// SPDX-License-Identifier: Apache-2.0
/**
 * Finds names that a change adds to a zone but that will not be served, because a child zone on
 * this server answers for them.
 */
import { listText } from "../../base/common/list-text.ts";
import { nameFromText, nameToText } from "../../dns/protocol/names.ts";
import { parentOf } from "../../steering/resource/changes.ts";
import { isDelegated, type TypesAt } from "./records.ts";

/** Whether a zone with this apex exists after the change. */
export type IsZone = (name: string) => boolean;

/** The most names that one line lists. */
const NAMED_MAX = 5;

export function createHiddenNames(apex: string, isZone: IsZone) {
  const byChild = new Map<string, Set<string>>();
  const findChildZone = (owner: string): string | null => {
    for (let name = owner; name.length > apex.length; name = parentOf(name))
      if (isZone(name)) return name;
    return null;
  };
  const add = (child: string, owner: string): void => {
    byChild.set(child, (byChild.get(child) ?? new Set<string>()).add(owner));
  };

  return {
    addSteered(owner: string): void {
      const child = findChildZone(owner);
      if (child !== null) add(child, owner);
    },
    /**
     * Records below a delegation are not reported here. They are glue, or the zone check reports
     * them.
     */
    addRecords(owner: Uint8Array, before: TypesAt, after: TypesAt): void {
      const ownerText = nameToText(owner);
      const child = findChildZone(ownerText);
      if (child === null) return;

      const gainsType = after(owner).some((type) => !before(owner).includes(type));
      if (gainsType && !isDelegated(owner, nameFromText(apex)!, after)) add(child, ownerText);
    },
    harms: (): string[] =>
      Array.from(
        byChild,
        ([child, names]) =>
          `${listText([...names].sort(), NAMED_MAX)}: hidden in ${apex} by the zone ${child}`,
      ).sort(),
  };
}

/**
 * Whether `harm` is a line of this file whose child zone no longer exists. That happens if the file
 * watcher loads one half of an edit first.
 */
export function isNoLongerHidden(harm: string, isZone: IsZone): boolean {
  const child = /: hidden in \S+ by the zone (\S+)$/.exec(harm)?.[1];
  return child !== undefined && !isZone(child);
}
