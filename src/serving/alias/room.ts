// SPDX-License-Identifier: Apache-2.0
/** Counts the different ALIAS records of all zones, since each change of steering works on all of them. */
import { ALIAS_TYPES, ALIASES_MAX } from "../../base/common/alias-id.ts";

export interface Room {
  has(apex: string): boolean;
  /** The hidden ids that a zone has, whether they fit or not. */
  set(apex: string, ids: readonly string[]): void;
  /** Like `set` if they fit, which ids in use always do. Otherwise it says why not. */
  take(apex: string, ids: readonly string[]): string | null;
}

export function createRoom(most = ALIASES_MAX): Room {
  const zones = new Map<string, readonly string[]>();
  const users = new Map<string, number>();
  const set: Room["set"] = (apex, ids) => {
    for (const id of ids) users.set(id, (users.get(id) ?? 0) + 1);
    for (const id of zones.get(apex) ?? []) {
      if (users.get(id) === 1) users.delete(id);
      else users.set(id, users.get(id)! - 1);
    }
    if (ids.length > 0) zones.set(apex, ids);
    else zones.delete(apex);
  };
  return {
    has: (apex) => zones.has(apex),
    set,
    take(apex, ids) {
      const [before, size] = [zones.get(apex) ?? [], users.size];
      set(apex, ids);
      const count = users.size / ALIAS_TYPES.length;
      if (count <= most || users.size <= size) return null;
      set(apex, before);
      return `with ${apex} all zones have ${count} different ALIAS records, but the maximum is ${most}`;
    },
  };
}
