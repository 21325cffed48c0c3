// SPDX-License-Identifier: Apache-2.0
/**
 * Records in `serials.json` the serials with which a server outside a cluster serves edited zone
 * files, until the store has them. Each is a "floor" for the zone's next serial. It is on disk
 * before it is served, so no later start uses the same serial for other records.
 */

import type { ZoneBasis } from "../../runtime/dataplane/zone-change.ts";
import { defineStateFile, parseRows } from "../../state/files/state-file.ts";
import { UNKNOWN_FILE } from "../../state/store/zone-rows.ts";
import type { SerialFloor } from "../compile/stored-rows.ts";

const floorsFile = defineStateFile("serials.json", {
  sizeMax: 64 * 1024 * 1024,
  parse: (document) =>
    parseRows(document, "zones", ({ apex, file, counter, serial }) =>
      typeof apex === "string" && Number.isInteger(serial)
        ? ([apex, { file, counter, serial } as SerialFloor] as const)
        : null,
    ),
});

export interface SerialFloors {
  get(apex: string): SerialFloor | undefined;
  /** Records the serial of a version that is about to be published. */
  note(apex: string, basis: ZoneBasis): void;
  /**
   * Makes the next build of the zone take a serial above this one. False if that was requested
   * already, so that the caller does not build again for ever.
   */
  exceed(apex: string, serial: number): boolean;
  /** Drops the floor, because the store has the served serial. */
  drop(apex: string): void;
  /** Writes the floors to disk synchronously, if they have changed. A failure is ignored. */
  save(): void;
}

export function openSerialFloors(stateFolder: string): SerialFloors {
  let floors: Map<string, SerialFloor> | undefined;
  const loadFloors = () => (floors ??= new Map(floorsFile.read(stateFolder).value));
  let isChanged = false;

  return {
    get: (apex) => loadFloors().get(apex),
    note(apex, { file, counter, serial }) {
      loadFloors().set(apex, { file, counter, serial });
      isChanged = true;
    },
    exceed(apex, serial) {
      // A build keeps the floor's serial only for the floor's file. No file has the digest UNKNOWN_FILE.
      const floor = loadFloors().get(apex);
      if (floor?.file === UNKNOWN_FILE && floor.serial === serial) return false;
      loadFloors().set(apex, { file: UNKNOWN_FILE, counter: null, serial });
      return true;
    },
    drop(apex) {
      // A floor that the store has reached does no harm, so the file is rewritten only when none is
      // left.
      if (floors?.delete(apex) && floors.size === 0) isChanged = true;
    },
    save() {
      if (!isChanged) return;
      try {
        const zones = [...loadFloors()].map(([apex, floor]) => ({ apex, ...floor }));
        if (zones.length === 0) floorsFile.remove(stateFolder);
        else floorsFile.write(stateFolder, { zones });
      } catch {
        // The store is on the same disk, and its failure is reported. Edits must still be served.
      }
      isChanged = false;
    },
  };
}
