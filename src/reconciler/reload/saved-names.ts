// SPDX-License-Identifier: Apache-2.0
/**
 * Lets last-good.ts save a configuration with very many steered names as the changes to an earlier one.
 *
 * Such a configuration is loaded as a whole after each edit (src/state/config/steer-cut.ts), so its equal rows are
 * other objects. And a changed zone would bring all its names along.
 */
import { type Page, sizeOf } from "../../base/common/packed-map.ts";
import { sameValue } from "../../base/common/same-value.ts";
import type { LastGood } from "../../runtime/threads/messages.ts";
import { resourceOf, type StateChanges, zoneAt } from "../../steering/resource/changes.ts";
import {
  isPacked,
  RELEASED_NAMES_MAX,
  unpackedZones,
} from "../../steering/resource/steered-names.ts";
import type { PlainState, Steering, Zone } from "../../steering/resource/types.ts";

/** `after` with the objects of `before` in the place of equal ones. */
export function withEqualParts(before: LastGood, after: LastGood): LastGood {
  const [old, next] = [before.state, after.state];
  // The revision of a cluster is no part of a saved edit, nor is a section that goes.
  const isSuited = after.nodes === undefined && !after.node.cluster;
  if (!isSuited || `${Object.keys(old)}` !== `${Object.keys(next)}`) return after;
  const kept = <T>(was: T | undefined, is: T): T => (sameValue(was, is) ? was! : is);
  const { zones, policies, ...others } = next;
  const lists = Object.entries(others).map(([key, is]) => [
    key,
    kept<unknown>(old[key as "pops"], is),
  ]);
  const state: PlainState = {
    ...Object.fromEntries(lists),
    zones: zones.map((zone) => kept(zoneAt(old, zone.apex), zone)),
    policies: policies.map((policy) => kept(resourceOf(old.policies, policy.id), policy)),
  };
  const [node, files] = [kept(before.node, after.node), kept(before.files, after.files)];
  return { ...after, state, node, files, folders: kept(before.folders, after.folders) };
}

/** A number stands for that page of the same zone in the earlier configuration. */
type SavedZone = Zone & { readonly pages?: readonly (number | Page<Steering>)[] };

/** With more changed pages of a zone, the whole configuration is saved again. */
const PAGES_MAX = 256;

/** The changes as they are saved; null if they are too large. */
export function withoutEqualNames(before: PlainState, changes: StateChanges): StateChanges | null {
  const shortened = (zone: Zone): SavedZone => {
    const old = zoneAt(before, zone.apex)?.steered ?? [];
    // Earlier releases ignore a configuration with so many names, and so they ignore its edits too.
    if (!isPacked(old) || !isPacked(zone.steered) || sizeOf(old) <= RELEASED_NAMES_MAX) return zone;
    const numbers = new Map(old.map(({ keys }, i) => [keys, i]));
    const pages = zone.steered.map((page) => {
      const at = numbers.get(page.keys);
      return at !== undefined && sameValue(old[at], page) ? at : page;
    });
    const changed = pages.filter((page) => typeof page !== "number");
    return changed.length > PAGES_MAX ? zone : { ...zone, steered: [], pages };
  };
  const put = unpackedZones(changes.zones.put.map(shortened));
  return put && { ...changes, zones: { ...changes.zones, put } };
}

/** The reverse. */
export function withAllNames(before: PlainState, changes: StateChanges): StateChanges {
  const put = changes.zones.put.map(({ pages, ...zone }: SavedZone) => {
    if (pages === undefined) return zone;
    const old = zoneAt(before, zone.apex)!.steered as readonly Page<Steering>[];
    return {
      ...zone,
      steered: pages.map((page) => (typeof page === "number" ? old[page]! : page)),
    };
  });
  return { ...changes, zones: { ...changes.zones, put } };
}
