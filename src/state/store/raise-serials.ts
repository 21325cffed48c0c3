// SPDX-License-Identifier: Apache-2.0
/** Raises the serials of zones in a store that no thread is writing: after a restore or a recovery. */
import { serialNewer } from "../../dns/zone/serial.ts";
import { openStoreReader } from "./reader.ts";
import { openStoreWriter } from "./writer.ts";
import { type FileRow, putFile, putSerial, readZoneHead, zoneScope } from "./zone-rows.ts";

export interface RaisedSerial {
  readonly apex: string;
  /** The zone is served with this serial, unless it already has a later one. */
  readonly serial: number;
  /** Used if the zone has no rows yet. */
  readonly file: FileRow;
}

/** Throws errors of SQLite, and changes nothing then. */
export function raiseSerials(stateFolder: string, raises: readonly RaisedSerial[]): void {
  const reader = openStoreReader(stateFolder);
  const writer = openStoreWriter(stateFolder, true);
  try {
    const writes = raises.flatMap(({ apex, serial, file }) => {
      const scope = zoneScope(apex);
      const head = readZoneHead(reader, scope);
      if (head.file === null) return [putFile(scope, file), putSerial(scope, serial)];
      return serialNewer(serial, head.serial) ? [putSerial(scope, serial)] : [];
    });
    if (writes.length > 0) writer.apply([{ base: reader.head().version, reads: [], writes }]);
  } finally {
    reader.close();
    writer.close();
  }
}
