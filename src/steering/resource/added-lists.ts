// SPDX-License-Identifier: Apache-2.0
/**
 * Handles the entry `+defaults` in a zone's `allowTransfer` and `notify`. With it, the zone's list
 * adds to that of `zoneDefaults` instead of replacing it, and follows its changes.
 */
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
