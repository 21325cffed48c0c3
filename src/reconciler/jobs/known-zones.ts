// SPDX-License-Identifier: Apache-2.0
/**
 * Lets a start skip the compilation of unchanged zones. Whenever the table is saved, this file
 * records what each zone was compiled from, in a file of its own (src/state/files/known-zones.ts).
 * An entry of that file is called a "row" here, and is not a row of the store. At the next start, a
 * zone whose files, settings and changes in the store still match its row is served from the saved
 * table.
 *
 * Large zone files are compiled anyway, because their text must be in memory for quick edits.
 */
import { hash } from "node:crypto";
import { readdirSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { fileURLToPath } from "node:url";
import { reasonOf } from "../../base/common/reason.ts";
import { findLowerBound, type SortedList } from "../../base/common/sorted-list.ts";
import { readFileStamp } from "../../base/system/file-stamp.ts";
import { nameFromText } from "../../dns/protocol/names.ts";
import type { ZoneBasis } from "../../runtime/dataplane/zone-change.ts";
import type { Log } from "../../runtime/telemetry/log.ts";
import { readShortDigest } from "../../serving/table/find-zone.ts";
import {
  findHeaderRef,
  findZone,
  readZoneHeader,
  type TableImage,
} from "../../serving/table/table-image.ts";
import {
  appendKnownZones,
  type KnownColumns,
  type KnownZone,
  readKnownZones,
  writeKnownZones,
} from "../../state/files/known-zones.ts";
import { openStoreReader, type StoreReader } from "../../state/store/reader.ts";
import { readZoneHeads, type ZoneHead, zoneScope } from "../../state/store/zone-rows.ts";
import { apexOf } from "../../steering/resource/changes.ts";
import { isPrimary } from "../../steering/resource/roles.ts";
import type { Zone } from "../../steering/resource/types.ts";
import { MANY_ZONES } from "../compile/batches.ts";
import type { ZoneColumns } from "../compile/stamp-rows.ts";
import { type FileStamp, readFileStamps, sizeOfStamp } from "../compile/stamps.ts";
import { steeringKey } from "../compile/steering-diff.ts";
import { SOURCE_SIZE_MIN } from "../compile/zone-source.ts";
import type { ZoneRecord } from "../core/state.ts";
import { describeOptions } from "../core/zone-key.ts";
import { takeTouched } from "../core/zone-table.ts";
import type { Loop } from "./loop.ts";
import type { UnchangedZone, UnchangedZones } from "./loop-state.ts";

export interface KnownZones extends UnchangedZones {
  /**
   * Writes what the table was compiled from. Must be called after the table was saved. Never
   * rejects.
   */
  save(loop: Pick<Loop, "core" | "filesRead" | "last" | "rows">): Promise<void>;
}

/**
 * After this many appended rows the file is rewritten. With many zones, the limit is half their
 * number.
 */
const APPENDED_MAX = 1000;
/** The search yields after this time, because the API needs this thread too. */
const SLICE_MS = 50;
/** Reading this many names from the store takes some tens of milliseconds. */
const MANY_STORED_NAMES = 5000;

export function createKnownZones(
  stateFolder: string,
  compilerEntry: URL,
  image: () => TableImage,
  log: Log,
  store: StoreReader = openStoreReader(stateFolder),
): KnownZones {
  let wasTakeCalled = false;
  let isSearching = false;
  let publicationsAtLastSave = 0;
  /** How many more rows may be appended to the file. If negative, the next save rewrites it. */
  let appendableRows = -1;
  /** The zones of the start that are only rows. A later row of a changed zone makes up for its old one (K1). */
  const columns: ZoneColumns[] = [];
  let programId: string | null = null;
  const getProgramId = (): string => (programId ??= identifyProgram(compilerEntry));

  return {
    take(zones, onKnown, onOthers) {
      const shouldSearch = !wasTakeCalled && image().zoneCount > 0 && isWorthwhile(zones, image());
      wasTakeCalled = true;
      if (!shouldSearch) return onOthers(zones);

      const portions = readKnownZones(stateFolder, getProgramId());
      const search = {
        zones,
        found: new Uint32Array(zones.length),
        next: 0,
        store,
        image,
      };

      // Compares the saved rows portion by portion, and pauses after SLICE_MS. At the end, the
      // zones without a matching row go to `onOthers`.
      const searchSlice = (): void => {
        const until = performance.now() + SLICE_MS;
        for (let rows = portions.next(); !rows.done; rows = portions.next()) {
          onKnown(findUnchanged(search, rows.value));
          if (performance.now() > until) return void setImmediate(searchSlice);
        }
        isSearching = false;
        onOthers(zones.filter((_, i) => search.found[i] === 0));
      };

      isSearching = true;
      searchSlice();
    },
    keep(added) {
      columns.push(added);
      appendableRows = -1;
    },
    async save(loop) {
      const { core, last } = loop;
      // The file would lose the rows that are not read yet.
      if (isSearching) return;
      if (
        last.publications === publicationsAtLastSave ||
        !isWorthwhile(core.desired.zones, image())
      )
        return;

      publicationsAtLastSave = last.publications;
      const listRows = (records: Iterable<ZoneRecord>) => listKnownZoneRows(records, loop, image);
      // Only the zones whose record has changed (`touched`) are appended. If they are too many, or
      // that fails, the file is rewritten.
      appendableRows -= core.zones.touched.size;
      const touched = takeTouched(core.zones);
      if (appendableRows >= 0 && (await appendKnownZones(stateFolder, [...listRows(touched)])))
        return;

      // Draining the generator empties the list of touched zones.
      touched.forEach(() => {});
      try {
        appendableRows = Math.max(APPENDED_MAX, core.zones.size / 2);
        const rows = listRows(core.zones.individual.values());
        await writeKnownZones(
          stateFolder,
          getProgramId(),
          rows,
          columns.values().map(describeColumns),
        );
      } catch (error) {
        appendableRows = -1;
        log.warn({ reason: reasonOf(error) }, "the next start will compile all zones");
      }
    },
  };
}

/** The state of comparing the saved rows with the zones of a start. */
interface Search {
  /** Sorted by apex. */
  readonly zones: readonly Zone[];
  /** By index of `zones`: the number of valid rows that were found for it so far. */
  readonly found: Uint32Array;
  /** The index to try first, since most rows are in the order of the zones. */
  next: number;
  readonly store: StoreReader;
  readonly image: () => TableImage;
}

/**
 * Returns the zones of these rows that need no compiling: the zone in the table, its settings, its
 * state in the store and the stamps of its files all match the row.
 */
function findUnchanged(search: Search, rows: readonly KnownZone[]): readonly UnchangedZone[] {
  const { zones, store, image } = search;

  // Returns a list of one candidate, or an empty list if the row does not match its zone. `head` is
  // the zone's state in the store, and `resets` counts how often the store was replaced by a copy.
  // The stamps are checked afterwards, all at once.
  const matchRow = (row: KnownZone, resets: number, head?: ZoneHead) => {
    const zoneIndex =
      zones[search.next]?.apex === row.apex ? search.next : findLowerBound(zones, row.apex, apexOf);
    const zone = zones[zoneIndex];
    search.next = zoneIndex + 1;
    if (zone?.apex !== row.apex || row.digest !== readZoneDigest(image(), zone.apex)) return [];

    const basis = head && isPrimary(zone) ? storedBasis(head, resets) : undefined;
    if (row.settings !== formatKey(zone, basis, row)) return [];

    const files = row.files.map((stamp) => replacePath(stamp, "", zone.file));
    return [
      {
        at: zoneIndex,
        zone,
        files,
        basis,
        digest: row.digest,
        owners: row.owners,
        faults: row.faults,
      },
    ];
  };

  try {
    const candidates = store.consistently(() => {
      const { version, resets } = store.head();
      const isStoreEmpty = version === 0;
      const scopes = isStoreEmpty ? [] : rows.map(({ apex }) => zoneScope(apex));
      const heads = readZoneHeads(store, scopes);
      return rows.flatMap((row, i) => matchRow(row, resets, heads[i]));
    });

    const stamps = readFileStamps(candidates.flatMap(({ files }) => files.map(({ file }) => file)));
    let stampIndex = 0;
    // `stamps` is one flat list. The inner `filter` visits every file, so that `stampIndex` stays
    // in step.
    const unchanged = candidates.filter(
      ({ files }) => files.filter(({ stamp }) => stamp !== stamps[stampIndex++]).length === 0,
    );

    // Counts each row in `found`, and keeps only the first of a zone. A zone that was compiled
    // twice from the same files has two rows.
    return unchanged.filter(({ at }) => search.found[at]!++ === 0);
  } catch {
    // The compilations report that the store cannot be read.
    return [];
  }
}

/**
 * Whether there are many zones, or a large one in the store. Otherwise compiling is quicker than
 * checking.
 */
function isWorthwhile(zones: SortedList<Zone>, image: TableImage): boolean {
  const isLarge = ({ apex, isFromStore }: Zone): boolean => {
    const entry = isFromStore ? findZone(image, nameFromText(apex)!) : null;
    const names = entry === null ? 0 : readZoneHeader(image.views, entry.header.ref).ownerCount;
    return names >= MANY_STORED_NAMES;
  };
  return zones.length >= MANY_ZONES || [...zones].some(isLarge);
}

/**
 * Yields a row for each zone that is served in its latest version. Other zones may change while the
 * rows are written.
 */
function* listKnownZoneRows(
  records: Iterable<ZoneRecord>,
  { filesRead, rows }: Pick<Loop, "filesRead" | "rows">,
  image: () => TableImage,
): Generator<KnownZone> {
  for (const record of records) {
    const { zone, owners, faults } = record;
    const { apex } = zone;
    const isServed = record.phase === "loaded" && record.inForce;
    if (!isServed || record.compiling || record.waiting !== null) continue;

    const files = filesRead.zones.get(apex) ?? [];
    const digest = readZoneDigest(image(), apex);
    const basis = rows.served(apex) ?? undefined;
    // With a `rebase`, the zone's rows are still to be rewritten for a new file.
    if (digest === null || basis?.rebase !== undefined) continue;
    // Large files get no row, since a start must read their text anyway.
    if (!zone.isFromStore && !areSmall(files)) continue;

    const storedFiles = files.map((stamp) => replacePath(stamp, zone.file, ""));
    const settings = formatKey(zone, basis, { files, faults });
    yield { apex, digest, settings, files: storedFiles, owners, faults };
  }
}

const ONE_FILE = { files: [{ file: "", stamp: "" }], faults: [] };

function describeColumns({ zones, ...columns }: ZoneColumns): KnownColumns {
  const settings = zones.map((zone) => formatKey(zone, undefined, ONE_FILE));
  return { apexes: zones.map(apexOf), settings, ...columns };
}

/** Replaces the path `from` in a stamp. The saved rows have "" for the zone's own file. */
const replacePath = (stamp: FileStamp, from: string, file: string): FileStamp =>
  stamp.file === from ? { file, stamp: stamp.stamp, endsLine: stamp.endsLine } : stamp;

function areSmall(files: KnownZone["files"]): boolean {
  const size = files.reduce((sum, { stamp }) => sum + sizeOfStamp(stamp), 0);
  return files.length > 0 && size < SOURCE_SIZE_MIN;
}

/**
 * The zone's key (zone-key.ts) as text, apart from the stamps. A stamp identifies its file, so the path matters only for
 * included files, and for the places of warnings.
 */
function formatKey(
  zone: Zone,
  basis: ZoneBasis | undefined,
  { files, faults }: Pick<KnownZone, "files" | "faults">,
): string {
  const names = zone.steered.length === 0 ? "" : steeringKey(zone.steered);
  const path = files.length === 1 && faults.length === 0 ? "" : ` ${zone.file}`;
  const rows = basis?.version ? ` ${basis.resets} ${basis.version} ${basis.serial}` : "";
  return `${names}${describeOptions(zone)}${path}${rows}`;
}

/** The basis of a version that has all rows of the zone, and the file that they belong to. */
function storedBasis({ file, serial, version }: ZoneHead, resets: number): ZoneBasis | undefined {
  if (file === null) return undefined;
  return { file: file.digest, version, resets, counter: serial, serial };
}

/**
 * Returns 53 bits of the digest of the zone's header in the table, or null if the table lacks the
 * zone.
 */
function readZoneDigest(image: TableImage, apex: string): number | null {
  const name = nameFromText(apex);
  const headerRef = name === null ? 0 : findHeaderRef(image, name);
  return headerRef === 0 ? null : readShortDigest(image.views, headerRef);
}

/**
 * Returns a hash that identifies the version of the compiler. For a bundled program the entry file
 * is enough, because the names of the files that it imports contain hashes of their contents. For
 * sources, the stamps of all files are used.
 */
function identifyProgram(entry: URL): string {
  const file = fileURLToPath(entry);
  if (file.endsWith(".js")) return hash("sha256", readFileSync(file));
  const folder = join(dirname(dirname(file)), "src");
  const names = readdirSync(folder, { recursive: true, encoding: "utf8" }).sort();
  return hash("sha256", names.map((name) => name + readFileStamp(join(folder, name))).join());
}
