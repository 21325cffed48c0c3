// SPDX-License-Identifier: Apache-2.0
/**
 * Handles the entry `+defaults` in a zone's `allowTransfer` and `notify`. With it, the zone's list
 * adds to that of `zoneDefaults` instead of replacing it, and follows its changes.
 *
 * Invariant
 *   L1  Stored settings never contain DEFAULTS, which release 0.3.0 would take for an unknown
 *       remote. The complete list is stored beside them, in the row's `added`. That copy is used
 *       only while the settings agree with it, so a change made by 0.3.0 is kept.
 */
import { sameValue } from "../../base/common/same-value.ts";
import type { ZoneDefaultsFields } from "./schema/schema-transfer.ts";

/**
 * The placeholder for all entries of the same list in `zoneDefaults`. No id or address looks like
 * it.
 */
export const DEFAULTS = "+defaults";

const LISTS = ["allowTransfer", "notify"] as const;

type Lists = Pick<ZoneDefaultsFields, (typeof LISTS)[number]>;

const findListsWithDefaults = (settings: Lists) =>
  LISTS.filter((name) => settings[name]?.includes(DEFAULTS));

/** Replaces DEFAULTS in each list by the entries of `defaults`, or by nothing if there are none. */
export function expandDefaultEntries<T extends Lists>(settings: T, defaults: Lists = {}): T {
  const lists = findListsWithDefaults(settings).map((name) => {
    const zoneEntries = settings[name]!.filter((entry) => entry !== DEFAULTS);
    return [name, [...new Set([...zoneEntries, ...(defaults[name] ?? [])])]];
  });
  return lists.length === 0 ? settings : { ...settings, ...Object.fromEntries(lists) };
}

interface Row {
  readonly settings: Lists | null;
  readonly added?: Lists;
}

/**
 * Prepares a row for storage: removes DEFAULTS from its settings, and keeps the original lists in
 * `added` (L1).
 */
export function packLists<T extends Row>(row: T): T {
  const settings = row.settings ?? {};
  const lists = findListsWithDefaults(settings).map((name) => [name, settings[name]]);
  if (lists.length === 0) return row;
  return { ...row, settings: expandDefaultEntries(settings), added: Object.fromEntries(lists) };
}

/** Reverses `packLists`, for each list that was not changed in the meantime (L1). */
export function unpackLists<T extends Row>({ added, ...row }: T): T {
  const { settings } = row;
  if (added === undefined || settings === null) return row as T;

  const kept = findListsWithDefaults(added).filter((name) =>
    sameValue(expandDefaultEntries(added)[name], settings[name]),
  );
  const lists = Object.fromEntries(kept.map((name) => [name, added[name]]));
  return { ...row, settings: { ...settings, ...lists } } as T;
}
