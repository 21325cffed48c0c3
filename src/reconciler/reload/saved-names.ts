// SPDX-License-Identifier: Apache-2.0
/**
 * Lets last-good-packer.ts save a configuration with very many steered names as the changes to an earlier one.
 *
 * Such a configuration is loaded as a whole after each edit (src/state/config/steer-cut.ts), so its
 * equal rows are new objects, and would all count as changed. A changed zone would also carry all
 * its names. This file reuses the earlier objects, and replaces unchanged pages of names with
 * references.
 */
import type { Page } from "../../base/common/packed-map.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import {
  findResource,
  findZoneByApex,
  type StateChanges,
} from "../../steering/resource/changes.ts";
import { isPacked } from "../../steering/resource/steered-names.ts";
import type { PlainState, Steering, Zone } from "../../steering/resource/types.ts";

/** Returns `after`, with each part that is equal to one of `before` replaced by that object. */
export function withEqualParts(before: LastGood, after: LastGood): LastGood {
  const old = before.state;
  const next = after.state;
  // `nodes`, the count of YAML nodes, is absent if most of the text is steered names. A saved edit
  // cannot express the revision of a cluster, or a section that was removed.
  const isSuited = after.nodes === undefined && !after.node.cluster;
  if (!isSuited || Object.keys(old).join() !== Object.keys(next).join()) return after;

  const reuse = <T>(earlier: T | undefined, later: T): T =>
    sameValue(earlier, later) ? earlier! : later;
  const { zones, policies, ...others } = next;
  const lists = Object.entries(others).map(([key, later]) => [
    key,
    reuse<unknown>(old[key as "pops"], later),
  ]);
  const state: PlainState = {
    ...Object.fromEntries(lists),
    zones: zones.map((zone) => reuse(findZoneByApex(old, zone.apex), zone)),
    policies: policies.map((policy) => reuse(findResource(old.policies, policy.id), policy)),
  };

  const node = reuse(before.node, after.node);
  const files = reuse(before.files, after.files);
  return { ...after, state, node, files, folders: reuse(before.folders, after.folders) };
}

/** A number in `pages` refers to that page of the same zone in the earlier configuration. */
type SavedZone = Zone & { readonly pages?: readonly (number | Page<Steering>)[] };

/** With more changed pages, the whole configuration is saved again. */
const PAGES_MAX = 256;

/**
 * Replaces unchanged pages of steered names with their numbers. Returns null if the changes are
 * still too large.
 */
export function withoutEqualNames(before: PlainState, changes: StateChanges): StateChanges | null {
  let changedCount = 0;
  const put = changes.zones.put.map((zone): SavedZone => {
    // A zone with few steered names has a plain list, and no pages.
    if (!isPacked(zone.steered)) return zone;

    const names = findZoneByApex(before, zone.apex)?.steered ?? [];
    const old = isPacked(names) ? names : [];
    const numbers = new Map(old.map(({ keys }, i) => [keys, i]));
    const pages = zone.steered.map((page) => {
      const index = numbers.get(page.keys);
      return index !== undefined && sameValue(old[index], page) ? index : page;
    });
    changedCount += pages.filter((page) => typeof page !== "number").length;
    return { ...zone, steered: [], pages };
  });
  return changedCount > PAGES_MAX ? null : { ...changes, zones: { ...changes.zones, put } };
}

/** Undoes `withoutEqualNames`. */
export function withAllNames(before: PlainState, changes: StateChanges): StateChanges {
  const put = changes.zones.put.map(({ pages, ...zone }: SavedZone) => {
    if (pages === undefined) return zone;
    const old = (findZoneByApex(before, zone.apex)?.steered ?? []) as readonly Page<Steering>[];
    return {
      ...zone,
      steered: pages.map((page) => (typeof page === "number" ? old[page]! : page)),
    };
  });
  return { ...changes, zones: { ...changes.zones, put } };
}
