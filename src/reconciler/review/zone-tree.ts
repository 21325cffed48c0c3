// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the child zones of a zone. The list of zones is sorted by the first label, so it would have to be read as a
 * whole. This tree follows the changes of the list instead: only its first use reads all zones.
 */
import { parentOf, zoneAt, zoneChanges } from "../../steering/resource/changes.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";

type Zones = Pick<DesiredState, "zones">;

/** The zones below `apex` without another zone in between. */
export type ChildZones = (state: Zones, apex: string) => Zone[];

export function createZoneTree(): ChildZones {
  let known: Zones = { zones: [] };
  /** By name: the names one label below it that are zones, or have zones below them. */
  const below = new Map<string, Set<string>>();
  const add = (name: string): void => {
    if (name === ".") return;
    const parent = parentOf(name);
    if (!below.has(parent)) add(parent);
    below.set(parent, (below.get(parent) ?? new Set<string>()).add(name));
  };
  const prune = (name: string): void => {
    if (name === "." || below.has(name) || zoneAt(known, name)) return;
    const parent = parentOf(name);
    below.get(parent)?.delete(name);
    if (below.get(parent)?.size === 0 && below.delete(parent)) prune(parent);
  };
  const childrenOf = (name: string): Zone[] =>
    [...(below.get(name) ?? [])].sort().flatMap((one) => zoneAt(known, one) ?? childrenOf(one));
  return ({ zones }, apex) => {
    const { removed, put } = zoneChanges(known, { zones });
    known = { zones };
    for (const zone of put) add(zone.apex);
    for (const name of removed) prune(name);
    return childrenOf(apex);
  };
}
