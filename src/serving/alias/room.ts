// SPDX-License-Identifier: Apache-2.0
/**
 * Enforces the limit on distinct ALIAS records in all zones together. The limit exists because each
 * change of steering processes all of them.
 */
import { ALIAS_TYPES, ALIASES_MAX } from "../../base/common/alias-id.ts";

export interface Room {
  has(apex: string): boolean;
  /** Records the hidden policy ids that a zone uses, whether they fit or not. */
  set(apex: string, ids: readonly string[]): void;
  /**
   * Like `set`, but only if the ids fit; ids already in use always do. Returns null, or the reason
   * for the refusal.
   */
  take(apex: string, ids: readonly string[]): string | null;
}

export function createAliasRoom(aliasesMax = ALIASES_MAX): Room {
  const idsByZone = new Map<string, readonly string[]>();
  const zoneCountById = new Map<string, number>();
  const set: Room["set"] = (apex, ids) => {
    for (const id of ids) zoneCountById.set(id, (zoneCountById.get(id) ?? 0) + 1);
    for (const id of idsByZone.get(apex) ?? []) {
      if (zoneCountById.get(id) === 1) zoneCountById.delete(id);
      else zoneCountById.set(id, zoneCountById.get(id)! - 1);
    }
    if (ids.length > 0) idsByZone.set(apex, ids);
    else idsByZone.delete(apex);
  };

  return {
    has: (apex) => idsByZone.has(apex),
    set,
    take(apex, ids) {
      const [before, size] = [idsByZone.get(apex) ?? [], zoneCountById.size];
      set(apex, ids);
      const count = zoneCountById.size / ALIAS_TYPES.length;
      if (count <= aliasesMax || zoneCountById.size <= size) return null;
      set(apex, before);
      return `with ${apex} all zones have ${count} different ALIAS records, but the maximum is ${aliasesMax}`;
    },
  };
}
