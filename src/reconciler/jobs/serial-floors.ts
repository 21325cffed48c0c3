// SPDX-License-Identifier: Apache-2.0
/**
 * The serials with which a single server serves edited zone files, until the store has them. They are on
 * disk before they are served, so no start uses one of them for another file.
 */

import type { ZoneBasis } from "../../runtime/dataplane/transfer-link.ts";
import { parseRows, stateFile } from "../../state/files/state-file.ts";
import type { SerialFloor } from "../compile/stored-rows.ts";

const floorsFile = stateFile("serials.json", {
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
  /** This version of the zone is about to be published. */
  note(apex: string, basis: ZoneBasis): void;
  /** The store has the serial that is served. */
  drop(apex: string): void;
  /** Returns when they are on disk, or cannot be written. */
  save(): void;
}

export function openSerialFloors(stateFolder: string): SerialFloors {
  let floors: Map<string, SerialFloor> | undefined;
  const all = () => (floors ??= new Map(floorsFile.read(stateFolder).value));
  let isChanged = false;
  return {
    get: (apex) => all().get(apex),
    note(apex, { file, counter, serial }) {
      all().set(apex, { file, counter, serial });
      isChanged = true;
    },
    drop(apex) {
      // One that the store has reached does no harm, so the file is not written for each.
      if (floors?.delete(apex) && floors.size === 0) isChanged = true;
    },
    save() {
      if (!isChanged) return;
      try {
        const zones = [...all()].map(([apex, floor]) => ({ apex, ...floor }));
        if (zones.length === 0) floorsFile.remove(stateFolder);
        else floorsFile.write(stateFolder, { zones });
      } catch {
        // The store is on the same disk, and its failure is reported. Edits must still be served.
      }
      isChanged = false;
    },
  };
}
