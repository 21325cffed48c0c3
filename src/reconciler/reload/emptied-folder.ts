// SPDX-License-Identifier: Apache-2.0
/** Keeps the zones of a folder that is emptied or not mounted, until an operator confirms their removal. */
import { dirname } from "node:path";
import { type Fault, fault } from "../../base/common/faults.ts";
import { formatApexes, HOW_TO_CONFIRM, listRemovedApexes, type Zones } from "../core/removals.ts";

/**
 * Returns the fault CONFIG_ZONES_REMOVED if a zone folder has lost all its files, however many other
 * zones remain. `faults` are the findings of the new configuration. A cluster is exempt,
 * because `apply` reviews its files. `findBefore` is called only if a folder is empty.
 */
export function refuseEmptiedFolder(
  findBefore: () => Zones | undefined,
  next: { readonly state: Zones; readonly node: { readonly cluster?: unknown } },
  faults: readonly Fault[],
): Fault | null {
  const empty = faults.find(({ key }) => key === "CONFIG_ZONE_FOLDER_EMPTY");
  if (empty === undefined || next.node.cluster) return null;
  const before = findBefore();
  if (before === undefined) return null;

  const removed = new Set(listRemovedApexes(before, next.state));
  const foldersWithZones = new Set(
    [...next.state.zones].filter((zone) => zone.isFromFolder).map(({ file }) => dirname(file)),
  );
  const gone = [...before.zones]
    .filter(
      ({ apex, file, isFromFolder }) =>
        isFromFolder && removed.has(apex) && !foldersWithZones.has(dirname(file)),
    )
    .map(({ apex }) => apex);
  if (gone.length === 0) return null;

  const detail = `${empty.detail}, which would remove ${formatApexes(gone)}. ${HOW_TO_CONFIRM}`;
  return fault("CONFIG_ZONES_REMOVED", empty.place, detail);
}
