// SPDX-License-Identifier: Apache-2.0
/** Adds zones to a draft, within the limits that azimuth.yaml sets for their lists. */
import { LIST_MAX } from "../../steering/resource/schema/schema-transfer.ts";
import { type Draft, type DraftMembers, type DraftZone, limitList, type Place } from "./draft.ts";

const LIST_LIMITS = [
  ["primaries", LIST_MAX.primaries],
  ["notify", LIST_MAX.notify],
  ["allowQuery", LIST_MAX.access],
  ["allowTransfer", LIST_MAX.access],
  ["allowNotify", LIST_MAX.access],
  ["allowUpdate", LIST_MAX.access],
  ["allowUpdateForwarding", LIST_MAX.access],
  ["allowForward", LIST_MAX.access],
  ["forward", LIST_MAX.forward],
] as const;

/**
 * Azimuth's catalog members inherit these settings from `outer` (the catalog zone, or for a group
 * the general member settings). On the other servers they do not. So each one that only `outer` has
 * is reset to its default.
 */
function preventInheritance(members: DraftMembers, outer: DraftZone): DraftMembers {
  const resets = { allowQuery: ["any"], allowUpdateForwarding: [], zonemd: "off" } as const;
  const inherited = (Object.keys(resets) as (keyof typeof resets)[])
    .filter((key) => members[key] === undefined && outer[key] !== undefined)
    .map((key) => [key, resets[key]]);
  return { ...members, ...Object.fromEntries(inherited) };
}

/** Adds or replaces a zone. Its lists, and those of its members, are cut to the lengths that we allow. */
export function putZone(draft: Draft, at: Place, apex: string, zone: DraftZone): void {
  const limitLists = (row: DraftZone): DraftZone => {
    const lists = LIST_LIMITS.flatMap(([key, maxLength]) => {
      const list: readonly unknown[] | undefined = row[key];
      return list === undefined
        ? []
        : [[key, limitList(draft, { ...at, zone: apex }, `zone ${apex}: ${key}`, list, maxLength)]];
    });
    return { ...row, ...Object.fromEntries(lists) };
  };

  if (zone.catalog === undefined) {
    draft.zones.set(apex, limitLists(zone));
    return;
  }

  const members = limitLists(preventInheritance(zone.catalog.members, zone));
  const groups = Object.entries(zone.catalog.groups ?? {}).map(([id, row]) => [
    id,
    limitLists(preventInheritance(row, members)),
  ]);
  const catalog =
    groups.length === 0 ? { members } : { members, groups: Object.fromEntries(groups) };
  draft.zones.set(apex, { ...limitLists(zone), catalog });
}

/** Returns the given lists of a zone without the empty ones. */
export function omitEmptyZoneLists(
  lists: Pick<
    DraftZone,
    "notify" | "allowTransfer" | "allowNotify" | "allowUpdate" | "allowUpdateForwarding"
  >,
): DraftZone {
  return Object.fromEntries(
    Object.entries(lists).filter(([, list]) => list !== undefined && list.length > 0),
  );
}
