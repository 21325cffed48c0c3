// SPDX-License-Identifier: Apache-2.0
/**
 * Lists of a zone that add to those of `zoneDefaults`, and follow their changes.
 *
 * Invariant
 *   L1  Stored settings never have the entry DEFAULTS, which release 0.3.0 would take for a missing
 *       remote. The row has such a list once more beside them. That copy counts only while the
 *       settings agree with it, so a change by 0.3.0 stands.
 */
import { sameValue } from "../../base/common/same-value.ts";
import type { ZoneDefaultsFields } from "./schema/schema-transfer.ts";

/** Stands for all entries of the same list in `zoneDefaults`. No id or address looks like it. */
export const DEFAULTS = "+defaults";

const LISTS = ["allowTransfer", "notify"] as const;

type Lists = Pick<ZoneDefaultsFields, (typeof LISTS)[number]>;

const addingLists = (settings: Lists) => LISTS.filter((name) => settings[name]?.includes(DEFAULTS));

/** The settings with the entries that DEFAULTS stands for. */
export function withDefaults<T extends Lists>(settings: T, defaults: Lists = {}): T {
  const lists = addingLists(settings).map((name) => {
    const own = settings[name]!.filter((entry) => entry !== DEFAULTS);
    return [name, [...new Set([...own, ...(defaults[name] ?? [])])]];
  });
  return lists.length === 0 ? settings : { ...settings, ...Object.fromEntries(lists) };
}

interface Row {
  readonly settings: Lists | null;
  readonly added?: Lists;
}

/** L1 */
export function packLists<T extends Row>(row: T): T {
  const settings = row.settings ?? {};
  const lists = addingLists(settings).map((name) => [name, settings[name]]);
  if (lists.length === 0) return row;
  return { ...row, settings: withDefaults(settings), added: Object.fromEntries(lists) };
}

/** L1 */
export function unpackLists<T extends Row>({ added, ...row }: T): T {
  const { settings } = row;
  if (added === undefined || settings === null) return row as T;
  const kept = addingLists(added).filter((name) =>
    sameValue(withDefaults(added)[name], settings[name]),
  );
  const lists = Object.fromEntries(kept.map((name) => [name, added[name]]));
  return { ...row, settings: { ...settings, ...lists } } as T;
}
