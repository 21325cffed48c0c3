// SPDX-License-Identifier: Apache-2.0
/** The zones to which a next revision gives another file. */
import { join, relative } from "node:path";
import type { RevisionConfig } from "../../../compile/revision-files.ts";
import type { Host } from "../../../reload/service.ts";
import { hasOwnFile } from "../../../resource/roles.ts";
import type { Zone } from "../../../resource/types.ts";
import { SHARED_FOLDER, type TreeChanges } from "../../../revision/revision.ts";

export interface ChangedZone {
  readonly apex: string;
  /** Of its file in the next revision; null if it has none there. */
  readonly path: string | null;
}

type Parts = Pick<Host, "stateFolder" | "configuration" | "loop">;

/** By apex: the paths of the zone files in the revision in force. */
export function presentPaths({ stateFolder, configuration }: Parts): ReadonlyMap<string, string> {
  const folder = join(stateFolder, SHARED_FOLDER);
  return pathsOf(configuration.state.loaded.state.zones, ({ file }) => relative(folder, file));
}

/** `next`: null if each zone keeps the name of its file. */
export function changedZones(
  host: Parts,
  changes: TreeChanges,
  next: RevisionConfig | null,
): readonly ChangedZone[] {
  const folder = join(host.stateFolder, SHARED_FOLDER);
  const before = presentPaths(host);
  const after = next === null ? before : pathsOf([...next.state.zones], next.pathOf);
  const includesChanged = (apex: string): boolean =>
    (host.loop.filesRead.zones.get(apex) ?? []).some(
      ({ file }, i) => i > 0 && changes.has(relative(folder, file)),
    );
  return [...new Set([...before.keys(), ...after.keys()])].flatMap((apex) => {
    const path = after.get(apex) ?? null;
    const isSame = path === before.get(apex) && !changes.has(path) && !includesChanged(apex);
    return isSame ? [] : { apex, path };
  });
}

function pathsOf(zones: readonly Zone[], pathOf: (zone: Zone) => string): Map<string, string> {
  return new Map(zones.filter(hasOwnFile).map((zone) => [zone.apex, pathOf(zone)]));
}
