// SPDX-License-Identifier: Apache-2.0
/**
 * Lets a start skip the compilation of unchanged zones. Whenever the table is saved, an entry for each
 * zone records what it was compiled from (src/state/files/known-zones.ts). At the next start, a
 * zone whose files, settings and rows still match its entry is served from the saved table.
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
  /** Writes what the table was compiled from. Must be called after the table was saved. Never rejects. */
  save(loop: Pick<Loop, "core" | "filesRead" | "last" | "rows">): Promise<void>;
}

/** After this many appended entries the file is rewritten. With many zones, the limit is half their number. */
const APPENDED_MAX = 1000;
const MUST_REWRITE = -1;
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
  /** How many more entries may be appended to the file. If negative, the next save rewrites it. */
  let appendableCount = MUST_REWRITE;
  /**
   * The zones that the start has loaded in bulk. Each rewrite includes them as they were then. If one has changed
   * since, the next start finds that this entry does not match, and uses the zone's newer one.
   */
  const columns: ZoneColumns[] = [];
  let programId: string | null = null;
  const getProgramId = (): string => (programId ??= identifyProgram(compilerEntry));

  const rewriteFile = async (entries: Iterable<KnownZone>, zoneCount: number): Promise<void> => {
    try {
      appendableCount = Math.max(APPENDED_MAX, zoneCount / 2);
      const knownColumns = columns.values().map(describeColumns);
      await writeKnownZones(stateFolder, getProgramId(), entries, knownColumns);
    } catch (error) {
      appendableCount = MUST_REWRITE;
      log.warn({ reason: reasonOf(error) }, "the next start will compile all zones");
    }
  };

  return {
    take(zones, onKnown, onOthers) {
      const shouldSearch = !wasTakeCalled && image().zoneCount > 0 && isWorthwhile(zones, image());
      wasTakeCalled = true;
      if (!shouldSearch) return onOthers(zones);

      const portions = readKnownZones(stateFolder, getProgramId());
      const search = { zones, isFound: new Uint8Array(zones.length), next: 0, store, image };
      isSearching = true;
      searchInSlices(search, portions, onKnown, () => {
        isSearching = false;
        onOthers(zones.filter((_, i) => !search.isFound[i]));
      });
    },
    keep(added) {
      columns.push(added);
      appendableCount = MUST_REWRITE;
    },
    async save(loop) {
      const { core, last } = loop;
      // The file would lose the entries that are not read yet.
      if (isSearching) return;
      if (last.publications === publicationsAtLastSave) return;
      if (!isWorthwhile(core.desired.zones, image())) return;
      publicationsAtLastSave = last.publications;

      // The zones whose record has changed are appended, unless they are too many.
      appendableCount -= core.zones.touched.size;
      const touched = takeTouched(core.zones);
      if (appendableCount >= 0) {
        const entries = [...listEntries(touched, loop, image)];
        if (await appendKnownZones(stateFolder, entries)) return;
      }

      // Draining the generator empties the list of touched zones.
      touched.forEach(() => {});
      // `individual` has all zones but those that `columns` still describes.
      await rewriteFile(listEntries(core.zones.individual.values(), loop, image), core.zones.size);
    },
  };
}

/** The state of comparing the saved entries with the zones of a start. */
interface Search {
  /** Sorted by apex. */
  readonly zones: readonly Zone[];
  /** By index of `zones`: 1 once a valid entry was found. */
  readonly isFound: Uint8Array;
  /** The index to try first, since most entries are in the order of the zones. */
  next: number;
  readonly store: StoreReader;
  readonly image: () => TableImage;
}

/** A zone that is unchanged, if the stamps of its files are. */
type Match = UnchangedZone & { readonly zoneIndex: number };

function searchInSlices(
  search: Search,
  portions: Iterator<readonly KnownZone[]>,
  onKnown: (known: readonly UnchangedZone[]) => void,
  onEnd: () => void,
): void {
  const until = performance.now() + SLICE_MS;
  for (let portion = portions.next(); !portion.done; portion = portions.next()) {
    onKnown(findUnchanged(search, portion.value));
    if (performance.now() > until)
      return void setImmediate(() => searchInSlices(search, portions, onKnown, onEnd));
  }
  onEnd();
}

/** Returns the zones of these entries that need no compiling. */
function findUnchanged(search: Search, entries: readonly KnownZone[]): readonly UnchangedZone[] {
  try {
    const matches = search.store.consistently(() => matchEntries(search, entries));
    // A zone that was compiled twice from the same files has two entries. The first counts.
    return filterSameStamps(matches).filter(({ zoneIndex }) => {
      const isFirst = !search.isFound[zoneIndex];
      search.isFound[zoneIndex] = 1;
      return isFirst;
    });
  } catch {
    // The compilations report that the store cannot be read.
    return [];
  }
}

/** Compares each entry with the zone in the table, its settings, and its state in the store. */
function matchEntries(search: Search, entries: readonly KnownZone[]): Match[] {
  const { zones, store, image } = search;
  const { version, resets } = store.head();
  const isStoreEmpty = version === 0;
  const heads = readZoneHeads(
    store,
    isStoreEmpty ? [] : entries.map(({ apex }) => zoneScope(apex)),
  );

  const matches: Match[] = [];
  entries.forEach((entry, i) => {
    const { apex, digest, owners, faults } = entry;
    const isNext = zones[search.next]?.apex === apex;
    const zoneIndex = isNext ? search.next : findLowerBound(zones, apex, apexOf);
    const zone = zones[zoneIndex];
    search.next = zoneIndex + 1;
    if (zone?.apex !== apex || digest !== readZoneDigest(image(), zone.apex)) return;

    const head = heads[i];
    const basis = head && isPrimary(zone) ? storedBasis(head, resets) : undefined;
    if (entry.settings !== formatKey(zone, basis, entry)) return;

    const files = entry.files.map((stamp) => replacePath(stamp, "", zone.file));
    matches.push({ zoneIndex, zone, files, basis, digest, owners, faults });
  });
  return matches;
}

/** The present stamps of all zones are read at once, into one flat list. */
function filterSameStamps(matches: readonly Match[]): Match[] {
  const present = readFileStamps(matches.flatMap(({ files }) => files.map(({ file }) => file)));
  let end = 0;
  return matches.filter(({ files }) => {
    const start = end;
    end += files.length;
    return files.every(({ stamp }, i) => stamp === present[start + i]);
  });
}

/** Whether there are many zones, or a large one in the store. Otherwise compiling is quicker than checking. */
function isWorthwhile(zones: SortedList<Zone>, image: TableImage): boolean {
  const isLarge = ({ apex, isFromStore }: Zone): boolean => {
    const entry = isFromStore ? findZone(image, nameFromText(apex)!) : null;
    const names = entry === null ? 0 : readZoneHeader(image.views, entry.header.ref).ownerCount;
    return names >= MANY_STORED_NAMES;
  };
  return zones.length >= MANY_ZONES || [...zones].some(isLarge);
}

/** Yields an entry for each zone that is served in its latest version. Others may change during the write. */
function* listEntries(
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
    // Large files get no entry, since a start must read their text anyway.
    if (!zone.isFromStore && !areSmall(files)) continue;

    const storedFiles = files.map((stamp) => replacePath(stamp, zone.file, ""));
    const settings = formatKey(zone, basis, { files, faults });
    yield { apex, digest, settings, files: storedFiles, owners, faults };
  }
}

/** Each zone in columns has one file and no faults. `formatKey` reads only these two counts. */
const ONE_FILE = { files: [{ file: "", stamp: "" }], faults: [] };

function describeColumns({ zones, ...columns }: ZoneColumns): KnownColumns {
  const settings = zones.map((zone) => formatKey(zone, undefined, ONE_FILE));
  return { apexes: zones.map(apexOf), settings, ...columns };
}

/** Replaces the path `from` in a stamp. The entries have "" for the zone's own file. */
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

/** Returns 53 bits of the digest of the zone's header, or null if the table lacks the zone. */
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
