// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the child zones of a zone. The list of zones is sorted by the first label, so a search
 * would have to read all of it. This tree of names is updated with the changes of the list instead,
 * and only its first use reads all zones.
 */
import { diffZones, findZoneByApex, parentOf } from "../../steering/resource/changes.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";

type Zones = Pick<DesiredState, "zones">;

/** Returns the zones below `apex` that have no other zone in between. */
export type ChildZones = (state: Zones, apex: string) => Zone[];

export function createZoneTree(): ChildZones {
  let known: Zones = { zones: [] };
  /** For each name, the names one label below it that are zones or have zones below them. */
  const below = new Map<string, Set<string>>();

  const add = (name: string): void => {
    if (name === ".") return;
    const parent = parentOf(name);
    if (!below.has(parent)) add(parent);
    below.set(parent, (below.get(parent) ?? new Set<string>()).add(name));
  };

  const prune = (name: string): void => {
    if (name === "." || below.has(name) || findZoneByApex(known, name)) return;
    const parent = parentOf(name);
    const siblings = below.get(parent);
    siblings?.delete(name);
    if (siblings?.size !== 0) return;
    below.delete(parent);
    prune(parent);
  };

  const listChildZones = (name: string): Zone[] =>
    [...(below.get(name) ?? [])]
      .sort()
      .flatMap((child) => findZoneByApex(known, child) ?? listChildZones(child));

  return ({ zones }, apex) => {
    const { removed, put } = diffZones(known, { zones });
    known = { zones };
    for (const zone of put) add(zone.apex);
    for (const name of removed) prune(name);
    return listChildZones(apex);
  };
}
