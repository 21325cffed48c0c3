// SPDX-License-Identifier: Apache-2.0
/** Reads and writes the saved zones of a secondary, as a server does. */
import { join } from "node:path";
import { nameFromText } from "../../../src/dns/protocol/names.ts";
import {
  createWire,
  putWireValue,
  readWireZone,
  wireOf,
  wireZoneToText,
} from "../../../src/dns/zone/wire-zone.ts";
import {
  createZoneVersion,
  findSavedZone,
  readSavedVersion,
  writeSavedZones,
  type ZoneTimers,
  type ZoneVersion,
} from "../../../src/state/store/saved-zones.ts";
import { closeSavedZones } from "../../../src/state/store/saved-zones-file.ts";
import { buildSavedZonePath } from "../../../src/steering/resource/saved-path.ts";
import { zoneValue } from "../table/tables.ts";

export { findSavedZone };

export const savedPath = (stateFolder: string, apex = "example.org.", copy = ""): string =>
  buildSavedZonePath(join(stateFolder, "zones"), apex, copy);

export function versionOfText(text: string, apex = "example.org."): ZoneVersion {
  const sink = createWire();
  putWireValue(sink, zoneValue(apex, text));
  return createZoneVersion(wireOf(sink));
}

export function textOfVersion({ wire }: ZoneVersion): string {
  const zone = readWireZone(wire, { apex: nameFromText(".")!, file: "" })!;
  return Buffer.from(wireZoneToText(zone)).toString();
}

/** One line for each record; null if the zone is not saved. */
export function readSavedText(file: string): string | null {
  const version = readSavedVersion(file);
  return version && textOfVersion(version);
}

/** By default the zone expires in an hour. Without a `version`, only its timers change. */
export function saveZone(
  file: string,
  version: ZoneVersion | null,
  timers: Partial<ZoneTimers> = {},
): string {
  const times = { refreshSecs: 60, retrySecs: 60, expireSecs: 3600 };
  const usual = { serial: 1, times, confirmedAt: Date.now(), expiresAt: Date.now() + 3_600_000 };
  writeSavedZones([{ file, version, timers: { ...usual, ...timers } }]);
  closeSavedZones();
  return file;
}
