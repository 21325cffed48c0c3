// SPDX-License-Identifier: Apache-2.0
/**
 * Finds zones of the saved table that need no compilation at a start, because their files have not
 * changed, nor their rows in the store (src/state/known-zones.ts).
 *
 * Large zone files are compiled anyway, because their text must be in memory for quick edits.
 */
import { hash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { reasonOf } from "../base/reason.ts";
import type { SortedList } from "../base/sorted-list.ts";
import { MANY_ZONES } from "../compile/batches.ts";
import { sizeOfStamp, stampOf } from "../compile/zone.ts";
import { SOURCE_SIZE_MIN, steeringKey } from "../compile/zone-source.ts";
import type { ZoneRecord } from "../control/state.ts";
import { takeTouched } from "../control/zone-table.ts";
import type { ZoneBasis } from "../dataplane/transfer-link.ts";
import { nameFromText } from "../dns/names.ts";
import { isPrimary } from "../resource/roles.ts";
import type { Zone } from "../resource/types.ts";
import {
  appendKnownZones,
  type KnownZone,
  readKnownZones,
  writeKnownZones,
} from "../state/known-zones.ts";
import { updatesFinder } from "../state/updates-file.ts";
import type { LocalHead } from "../store/database.ts";
import { openStoreReader, type StoreReader } from "../store/reader.ts";
import { readZoneHead, zoneScope } from "../store/zone-rows.ts";
import { findZone, readZoneHeader, type TableImage } from "../table/table-image.ts";
import type { Log } from "../telemetry/log.ts";
import type { Loop, UnchangedZones } from "./loop.ts";

export interface KnownZones extends UnchangedZones {
  /** Writes what the table was compiled from. To be called when it was saved; never rejects. */
  save(loop: Pick<Loop, "core" | "filesRead" | "last" | "rows">): Promise<void>;
}

/** After so many rows the file is written anew; with many zones, after half their number. */
const APPENDED_MAX = 1000;
/** To read so many names from the store takes some tens of milliseconds. */
const MANY_STORED_NAMES = 5000;

export function createKnownZones(
  stateFolder: string,
  compilerEntry: URL,
  image: () => TableImage,
  log: Log,
  store: StoreReader = openStoreReader(stateFolder),
): KnownZones {
  let isTaken = false;
  let savedWith = 0;
  /** How many more rows may be appended to the file. */
  let room = -1;
  let program: string | null = null;
  const programNow = (): string => (program ??= programOf(compilerEntry));
  return {
    take(zones) {
      const isFirst = !isTaken && image().zoneCount > 0 && isWorthwhile(zones, image());
      isTaken = true;
      if (!isFirst) return { known: [], other: zones };
      const rows = readKnownZones(stateFolder, programNow());
      const updatesOf = updatesFinder(stateFolder);
      const isKnown = (zone: Zone, row: KnownZone, basis: ZoneBasis | undefined): boolean =>
        row.settings === settingsOf(zone, basis) &&
        row.digest === digestOf(image(), zone.apex) &&
        updatesOf(zone) === null &&
        row.files.every(({ file, stamp }) => stampOf(file) === stamp);
      const known: (KnownZone & { basis?: ZoneBasis })[] = [];
      const isOther = (zone: Zone, head: LocalHead): boolean => {
        const row = rows.get(zone.apex);
        const basis = row && storedBasis(store, head, zone);
        if (row === undefined || !isKnown(zone, row, basis)) return true;
        known.push(basis === undefined ? row : { ...row, basis });
        return false;
      };
      try {
        return store.consistently(() => {
          const head = store.head();
          return { known, other: zones.filter((zone) => isOther(zone, head)) };
        });
      } catch {
        // The compilations report that the store cannot be read.
        return { known: [], other: zones };
      }
    },
    async save(loop) {
      const { core, last } = loop;
      if (last.publications === savedWith || !isWorthwhile(core.desired.zones, image())) return;
      savedWith = last.publications;
      const fresh = takeTouched(core.zones);
      const rows = (records: Iterable<ZoneRecord>) => rowsOf(records, loop, image, stateFolder);
      room -= fresh.length;
      if (room >= 0 && (await appendKnownZones(stateFolder, [...rows(fresh)]))) return;
      try {
        await writeKnownZones(stateFolder, programNow(), rows(core.zones.values()));
        room = Math.max(APPENDED_MAX, core.zones.size / 2);
      } catch (error) {
        room = -1;
        log.warn({ reason: reasonOf(error) }, "the next start will compile all zones");
      }
    },
  };
}

/** Otherwise the zones are compiled sooner than it is found out whether they need to be. */
function isWorthwhile(zones: SortedList<Zone>, image: TableImage): boolean {
  const isLarge = ({ apex, isFromStore }: Zone): boolean => {
    const entry = isFromStore ? findZone(image, nameFromText(apex)!) : null;
    const names = entry === null ? 0 : readZoneHeader(image.views, entry.header.ref).ownerCount;
    return names >= MANY_STORED_NAMES;
  };
  return zones.length >= MANY_ZONES || [...zones].some(isLarge);
}

/** Of zones that are served as their files say; others may change while these are written. */
function* rowsOf(
  records: Iterable<ZoneRecord>,
  { filesRead, rows }: Pick<Loop, "filesRead" | "rows">,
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
    const basis = rows.served(apex) ?? undefined;
    if (digest === null || updatesOf(zone) !== null || basis?.rebase !== undefined) continue;
    if (!zone.isFromStore && !areSmall(files)) continue;
    yield { apex, digest, settings: settingsOf(zone, basis), files, owners, faults };
  }
}

function areSmall(files: KnownZone["files"]): boolean {
  const sizes = files.map(({ stamp }) => sizeOfStamp(stamp));
  return files.length > 0 && sizes.reduce((sum, size) => sum + size, 0) < SOURCE_SIZE_MIN;
}

function settingsOf({ file, strict = false, steered }: Zone, basis: ZoneBasis | undefined): string {
  const rows = basis?.version ? ` ${basis.resets} ${basis.version} ${basis.serial}` : "";
  return `${steeringKey(steered)} ${strict} ${file}${rows}`;
}

/** Of a version that has all rows of the zone, and the file that they belong to. */
function storedBasis(store: StoreReader, head: LocalHead, zone: Zone): ZoneBasis | undefined {
  if (head.version === 0 || !isPrimary(zone)) return undefined;
  const { file, serial, version } = readZoneHead(store, zoneScope(zone.apex));
  if (file === null) return undefined;
  return { file: file.digest, version, resets: head.resets, counter: serial, serial };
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
