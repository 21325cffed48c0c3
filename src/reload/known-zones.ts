// SPDX-License-Identifier: Apache-2.0
/**
 * Finds zones of the saved table that need no compilation at a start, because their files have not
 * changed (src/state/known-zones.ts).
 *
 * Large zones are compiled anyway, because their text must be in memory for quick edits.
 */
import { hash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { reasonOf } from "../base/reason.ts";
import { MANY_ZONES } from "../compile/batches.ts";
import { sizeOfStamp, stampOf } from "../compile/zone.ts";
import { SOURCE_SIZE_MIN, steeringKey } from "../compile/zone-source.ts";
import type { ZoneRecord } from "../control/state.ts";
import { takeTouched } from "../control/zone-table.ts";
import { nameFromText } from "../dns/names.ts";
import type { Zone } from "../resource/types.ts";
import {
  appendKnownZones,
  type KnownZone,
  readKnownZones,
  writeKnownZones,
} from "../state/known-zones.ts";
import { updatesFinder } from "../state/updates-file.ts";
import { findZone, type TableImage } from "../table/table-image.ts";
import type { Log } from "../telemetry/log.ts";
import type { Loop, UnchangedZones } from "./loop.ts";

export interface KnownZones extends UnchangedZones {
  /** Writes what the table was compiled from. To be called when it was saved; never rejects. */
  save(loop: Pick<Loop, "core" | "filesRead" | "last">): Promise<void>;
}

/** After so many rows the file is written anew. */
const APPENDED_MAX = 1000;

export function createKnownZones(
  stateFolder: string,
  compilerEntry: URL,
  image: () => TableImage,
  log: Log,
): KnownZones {
  let isTaken = false;
  let savedWith = 0;
  /** How many more rows may be appended to the file. */
  let room = -1;
  let program: string | null = null;
  const programNow = (): string => (program ??= programOf(compilerEntry));
  return {
    take(zones) {
      const isFirst = !isTaken && zones.length >= MANY_ZONES && image().zoneCount > 0;
      isTaken = true;
      if (!isFirst) return { known: [], other: zones };
      const rows = readKnownZones(stateFolder, programNow());
      const updatesOf = updatesFinder(stateFolder);
      const known: KnownZone[] = [];
      const other = zones.filter((zone) => {
        const row = rows.get(zone.apex);
        const isKnown =
          row !== undefined &&
          row.settings === settingsOf(zone) &&
          row.digest === digestOf(image(), zone.apex) &&
          updatesOf(zone) === null &&
          row.files.every(({ file, stamp }) => stampOf(file) === stamp);
        if (isKnown) known.push(row);
        return !isKnown;
      });
      return { known, other };
    },
    async save(loop) {
      const { core, last } = loop;
      if (core.zones.size < MANY_ZONES || last.publications === savedWith) return;
      savedWith = last.publications;
      const fresh = takeTouched(core.zones);
      const rows = (records: Iterable<ZoneRecord>) => rowsOf(records, loop, image, stateFolder);
      room -= fresh.length;
      if (room >= 0 && (await appendKnownZones(stateFolder, [...rows(fresh)]))) return;
      try {
        await writeKnownZones(stateFolder, programNow(), rows(core.zones.values()));
        room = APPENDED_MAX;
      } catch (error) {
        room = -1;
        log.warn({ reason: reasonOf(error) }, "the next start will compile all zones");
      }
    },
  };
}

/** Of zones that are served as their files say; others may change while these are written. */
function* rowsOf(
  records: Iterable<ZoneRecord>,
  { filesRead }: Pick<Loop, "filesRead">,
  image: () => TableImage,
  stateFolder: string,
): Generator<KnownZone> {
  const updatesOf = updatesFinder(stateFolder);
  for (const record of records) {
    const { zone, owners, faults } = record;
    const { apex } = zone;
    const isServed = record.phase === "loaded" && record.inForce;
    if (!isServed || record.compiling || record.waiting !== null) continue;
    const files = filesRead.zones.get(apex) ?? [];
    const digest = digestOf(image(), apex);
    if (digest === null || updatesOf(zone) !== null || !areSmall(files)) continue;
    yield { apex, digest, settings: settingsOf(zone), files, owners, faults };
  }
}

function areSmall(files: KnownZone["files"]): boolean {
  const sizes = files.map(({ stamp }) => sizeOfStamp(stamp));
  return files.length > 0 && sizes.reduce((sum, size) => sum + size, 0) < SOURCE_SIZE_MIN;
}

function settingsOf({ file, strict = false, steered }: Zone): string {
  return `${steeringKey(steered)} ${strict} ${file}`;
}

/** Null if the zone is not in the table. */
function digestOf(image: TableImage, apex: string): string | null {
  const name = nameFromText(apex);
  const entry = name === null ? null : findZone(image, name);
  return entry === null ? null : Buffer.from(entry.header.digest).toString("hex");
}

/**
 * Says which program compiles. The names of compiled files that an entry imports have a hash of what is in
 * them; sources are told apart by their stamps.
 */
function programOf(entry: URL): string {
  const file = fileURLToPath(entry);
  if (file.endsWith(".js")) return hash("sha256", readFileSync(file));
  const folder = join(dirname(dirname(file)), "src");
  const names = readdirSync(folder, { recursive: true, encoding: "utf8" }).sort();
  return hash("sha256", names.map((name) => name + stampOf(join(folder, name))).join());
}
