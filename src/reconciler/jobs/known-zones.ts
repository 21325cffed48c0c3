// SPDX-License-Identifier: Apache-2.0
/**
 * Finds zones of the saved table that need no compilation at a start, because their files have not
 * changed, nor their rows in the store (src/state/files/known-zones.ts).
 *
 * Large zone files are compiled anyway, because their text must be in memory for quick edits.
 */
import { hash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { reasonOf } from "../../base/common/reason.ts";
import { placeOf, type SortedList } from "../../base/common/sorted-list.ts";
import { SEGMENT_DIGEST } from "../../base/layout/gen/table.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import type { ZoneBasis } from "../../runtime/dataplane/transfer-link.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import {
  findZone,
  headerOf,
  readZoneHeader,
  type TableImage,
} from "../../serving/table/table-image.ts";
import {
  appendKnownZones,
  type KnownZone,
  readKnownZones,
  writeKnownZones,
} from "../../state/files/known-zones.ts";
import { updatesFinder } from "../../state/files/updates-file.ts";
import { openStoreReader, type StoreReader } from "../../state/store/reader.ts";
import { readZoneHeads, type ZoneHead, zoneScope } from "../../state/store/zone-rows.ts";
import { apexOf } from "../../steering/resource/changes.ts";
import { isPrimary } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { MANY_ZONES } from "../compile/batches.ts";
import { stampOf, stampsOf } from "../compile/stamps.ts";
import { type FileStamp, sizeOfStamp } from "../compile/zone.ts";
import { SOURCE_SIZE_MIN, steeringKey } from "../compile/zone-source.ts";
import type { ZoneRecord } from "../core/state.ts";
import { takeTouched } from "../core/zone-table.ts";
import type { Loop, UnchangedZone, UnchangedZones } from "./loop.ts";

export interface KnownZones extends UnchangedZones {
  /** Writes what the table was compiled from. To be called when it was saved; never rejects. */
  save(loop: Pick<Loop, "core" | "filesRead" | "last" | "rows">): Promise<void>;
}

/** After so many rows the file is written anew; with many zones, after half their number. */
const APPENDED_MAX = 1000;
/** The API needs this thread too. Milliseconds. */
const SLICE_MS = 50;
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
  let isSearching = false;
  let savedWith = 0;
  /** How many more rows may be appended to the file. */
  let room = -1;
  let program: string | null = null;
  const programNow = (): string => (program ??= programOf(compilerEntry));
  return {
    take(zones, onKnown, onOthers) {
      const isFirst = !isTaken && image().zoneCount > 0 && isWorthwhile(zones, image());
      isTaken = true;
      if (!isFirst) return onOthers(zones);
      const portions = readKnownZones(stateFolder, programNow());
      const search = {
        zones,
        found: new Uint32Array(zones.length),
        next: 0,
        stateFolder,
        store,
        image,
      };
      const step = (): void => {
        const until = performance.now() + SLICE_MS;
        for (let rows = portions.next(); !rows.done; rows = portions.next()) {
          onKnown(findUnchanged(search, rows.value));
          if (performance.now() > until) return void setImmediate(step);
        }
        isSearching = false;
        onOthers(zones.filter((_, i) => search.found[i] === 0));
      };
      isSearching = true;
      step();
    },
    async save(loop) {
      const { core, last } = loop;
      // The file would lose the rows that are not read yet.
      if (isSearching) return;
      if (last.publications === savedWith || !isWorthwhile(core.desired.zones, image())) return;
      savedWith = last.publications;
      const rows = (records: Iterable<ZoneRecord>) => rowsOf(records, loop, image, stateFolder);
      room -= core.zones.touched.size;
      const fresh = takeTouched(core.zones);
      if (room >= 0 && (await appendKnownZones(stateFolder, [...rows(fresh)]))) return;
      fresh.forEach(() => {});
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

/** The zones of a start, while the rows are compared with them. */
interface Search {
  /** Sorted by apex. */
  readonly zones: readonly Zone[];
  /** By index of `zones`: its valid rows so far. */
  readonly found: Uint32Array;
  /** Most rows are in the order of the zones. */
  next: number;
  readonly stateFolder: string;
  readonly store: StoreReader;
  readonly image: () => TableImage;
}

function findUnchanged(search: Search, rows: readonly KnownZone[]): readonly UnchangedZone[] {
  const { zones, store, image } = search;
  const updatesOf = updatesFinder(search.stateFolder);
  const candidateOf = (row: KnownZone, resets: number, head?: ZoneHead) => {
    const at =
      zones[search.next]?.apex === row.apex ? search.next : placeOf(zones, row.apex, apexOf);
    const zone = zones[at];
    search.next = at + 1;
    if (zone?.apex !== row.apex || row.digest !== digestOf(image(), zone.apex)) return [];
    const basis = head && isPrimary(zone) ? storedBasis(head, resets) : undefined;
    if (row.settings !== settingsOf(zone, basis, row) || updatesOf(zone) !== null) return [];
    const files = row.files.map((one) => renamed(one, "", zone.file));
    return [{ at, zone, files, basis, owners: row.owners, faults: row.faults }];
  };
  try {
    const candidates = store.consistently(() => {
      const { version, resets } = store.head();
      const scopes = version === 0 ? [] : rows.map(({ apex }) => zoneScope(apex));
      const heads = readZoneHeads(store, scopes);
      return rows.flatMap((row, i) => candidateOf(row, resets, heads[i]));
    });
    const stamps = stampsOf(candidates.flatMap(({ files }) => files.map(({ file }) => file)));
    let next = 0;
    const unchanged = candidates.filter(
      ({ files }) => files.filter(({ stamp }) => stamp !== stamps[next++]).length === 0,
    );
    // A zone that was compiled twice from the same files has two rows.
    return unchanged.filter(({ at }) => search.found[at]!++ === 0);
  } catch {
    // The compilations report that the store cannot be read.
    return [];
  }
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
    const own = files.map((one) => renamed(one, zone.file, ""));
    const settings = settingsOf(zone, basis, { files, faults });
    yield { apex, digest, settings, files: own, owners, faults };
  }
}

const renamed = (one: FileStamp, from: string, file: string): FileStamp =>
  one.file === from ? { file, stamp: one.stamp, endsLine: one.endsLine } : one;

function areSmall(files: KnownZone["files"]): boolean {
  const size = files.reduce((sum, { stamp }) => sum + sizeOfStamp(stamp), 0);
  return files.length > 0 && size < SOURCE_SIZE_MIN;
}

/** A stamp identifies its file. The path matters only for included files, and for the places of warnings. */
function settingsOf(
  { file, strict = false, steered, aliases, transfer }: Zone,
  basis: ZoneBasis | undefined,
  { files, faults }: Pick<KnownZone, "files" | "faults">,
): string {
  const rows = basis?.version ? ` ${basis.resets} ${basis.version} ${basis.serial}` : "";
  const path = files.length === 1 && faults.length === 0 ? "" : ` ${file}`;
  const zonemd = transfer.zonemd === undefined ? "" : ` zonemd ${transfer.zonemd}`;
  const regions = aliases === undefined ? "" : JSON.stringify(aliases);
  return `${steered.length === 0 ? "" : steeringKey(steered)}${regions}${strict ? " strict" : ""}${zonemd}${path}${rows}`;
}

/** Of a version that has all rows of the zone, and the file that they belong to. */
function storedBasis({ file, serial, version }: ZoneHead, resets: number): ZoneBasis | undefined {
  if (file === null) return undefined;
  return { file: file.digest, version, resets, counter: serial, serial };
}

/** Null if the zone is not in the table. */
function digestOf(image: TableImage, apex: string): number | null {
  const name = nameFromText(apex);
  const zone = name === null ? 0 : headerOf(image, name);
  if (zone === 0) return null;
  const { u32 } = image.views;
  const word = (zone + SEGMENT_DIGEST) >> 2;
  return u32[word]! * 2 ** 21 + (u32[word + 1]! >>> 11);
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
