// SPDX-License-Identifier: Apache-2.0
/**
 * Expands the section `zoneFolders`: lists the zone files in folders or matching globs, and derives
 * the zone of each.
 *
 * The apex is the base name of the file, so five thousand zones need no list of five thousand
 * lines. A folder is read once, and its files are not opened or examined. An unreadable file is
 * reported later, when it is read.
 */

import { globSync, lstatSync, readdirSync, statSync } from "node:fs";
import { basename, dirname, join, matchesGlob, sep } from "node:path";
import { append } from "../../base/common/append.ts";
import { type Fault, fault, type Place } from "../../base/common/faults.ts";
import { reasonOf } from "../../base/common/reason.ts";
import { arrayWithChanges } from "../../base/common/sorted-list.ts";
import type { FoundZone } from "../../steering/resource/decode/decode-zones.ts";
import { checkWithSchema } from "../../steering/resource/issues.ts";
import { type Path, type PlaceOf, placeNowhere } from "../../steering/resource/place.ts";
import { type FileBounds, refuseFile } from "./file-bounds.ts";
import { zoneFolderFields } from "./schema.ts";

/** Matches hidden files, and the backups that editors and package managers leave beside a file. */
const IGNORED_FILE = /^[.#]|~$|\.(?:sw[a-p]|bak|orig|rej|tmp|jnl|dpkg-\w+|rpm(?:save|new))$/;

/**
 * Matches names that are probably not meant as zones: copies made by a file manager, and endings
 * that are not a top-level domain.
 */
const UNLIKELY_ZONE_NAME = /[^\w.*\\\u0080-\uffff-]|[\u00a0\u2000-\u200b]|\.(?:txt|db)$/i;

const ZONE_SUFFIX = ".zone";

export interface Folders {
  /** Returns the zones, sorted by file within each entry of `zoneFolders`. */
  zones(): readonly FoundZone[];
  /** The files of these zones: sorted, each once. */
  readonly files: readonly string[];
  /** Absolute paths of the folders in which a zone file may be added or removed. */
  readonly folders: readonly string[];
  readonly faults: readonly Fault[];
}

interface FolderLimits {
  /**
   * Given for a revision. Only files that belong to the revision count. A missing folder counts as
   * empty, because a revision stores no empty folders.
   */
  readonly hasFile?: ((file: string) => boolean) | undefined;
  readonly bounds?: FileBounds | undefined;
}

export function expandFolders(
  raw: unknown,
  resolvePath: (path: string) => string,
  placeOf: PlaceOf,
  { hasFile, bounds }: FolderLimits = {},
): Folders {
  const lists: { readonly files: readonly string[]; readonly place: Place }[] = [];
  const folders = new Set<string>();
  const faults: Fault[] = [];

  const rows = typeof raw === "string" ? [raw] : (raw ?? []);
  if (!Array.isArray(rows)) {
    const detail = "zoneFolders must be a list, such as [{ folder: zones.d }]";
    faults.push(fault("CONFIG_TYPE", placeOf(["zoneFolders"]), detail));
  }

  (Array.isArray(rows) ? rows : []).forEach((row: unknown, i) => {
    const path = ["zoneFolders", i];
    const entry = decodeFolderEntry(row, path, placeOf, faults);
    if (entry === null) return;

    const { folder, glob } = entry;
    const listed =
      folder !== undefined
        ? listFolderWithin(bounds, resolvePath(folder), hasFile !== undefined)
        : listGlobWithin(bounds, resolvePath(glob!));
    const listing = hasFile ? { ...listed, files: listed.files.filter(hasFile) } : listed;
    for (const name of listing.folders) folders.add(name);

    const place = placeOf([...path, folder !== undefined ? "folder" : "glob"]);
    lists.push({ files: listing.files, place });
    checkListing(listing, folder ?? glob!, place, faults);
  });

  const fileLists = lists.map(({ files }) => files);
  return {
    zones: () =>
      lists.flatMap(({ files, place }) =>
        files.map((file) => ({ apex: zoneOfFile(file), file, place })),
      ),
    files: fileLists.length === 1 ? fileLists[0]! : [...new Set(fileLists.flat())].sort(),
    folders: [...folders].sort(),
    faults,
  };
}

function decodeFolderEntry(row: unknown, path: Path, placeOf: PlaceOf, faults: Fault[]) {
  const longForm = typeof row === "string" ? { folder: row } : row;
  const shape = checkWithSchema(zoneFolderFields, longForm, path, placeOf);
  append(faults, shape.faults);
  if (shape.value === null) return null;

  const { folder, glob } = shape.value;
  const place = placeOf(path);
  if (folder !== undefined && glob !== undefined) {
    faults.push(fault("CONFIG_KEYS_EXCLUSIVE", place, "give either folder or glob, not both"));
    return null;
  }
  if (folder === undefined && glob === undefined) {
    faults.push(fault("CONFIG_KEY_MISSING", place, "folder or glob is missing"));
    return null;
  }
  return shape.value;
}

function checkListing(listing: Listing, folderOrGlob: string, place: Place, faults: Fault[]): void {
  if (listing.error !== null) {
    faults.push(fault("FILE_UNREADABLE", place, listing.error));
  } else if (listing.files.length === 0) {
    faults.push(fault("CONFIG_ZONE_FOLDER_EMPTY", place, `${folderOrGlob} has no zone file`));
  }

  for (const file of listing.files) {
    const apex = zoneOfFile(file);
    if (!UNLIKELY_ZONE_NAME.test(apex)) continue;
    const detail = `${file} is served as the zone ${JSON.stringify(apex)}: rename or move it if that is not its name`;
    faults.push(fault("CONFIG_ZONE_FILE_NAME", place, detail));
  }
}

/**
 * Updates the list `files` after the paths in `changedPaths` may have been added or removed. Only
 * those paths are examined. The section must have had no findings. Returns null if it may have one
 * after the change, or if a glob reaches into other folders.
 */
export function updateZoneFileList(
  raw: unknown,
  resolvePath: (path: string) => string,
  files: readonly string[],
  changedPaths: ReadonlySet<string>,
): readonly string[] | null {
  const matchers = [raw].flat().flatMap((row) => createPathMatcher(row, resolvePath) ?? []);
  // An entry without a matcher needs the full listing.
  if (matchers.length !== [raw].flat().length) return null;

  const paths = [...changedPaths].filter(
    (path) => !IGNORED_FILE.test(basename(path)) && matchers.some((matches) => matches(path)),
  );
  let put: readonly string[];
  try {
    put = paths.filter(
      (path) => lstatSync(path, { throwIfNoEntry: false })?.isDirectory() === false,
    );
  } catch {
    return null;
  }
  if (put.some((file) => UNLIKELY_ZONE_NAME.test(zoneOfFile(file)))) return null;

  // A path that is in both `removed` and `put` ends up in the list.
  const next = arrayWithChanges(files, { removed: paths, put }, (file) => file);
  // An entry that has no file left would cause a warning.
  return matchers.every((matches) => next.some(matches)) ? next : null;
}

/**
 * Returns a function that tests whether a path belongs to this entry of `zoneFolders`. Returns null
 * for an invalid entry, or a glob that spans folders.
 */
function createPathMatcher(
  row: unknown,
  resolvePath: (path: string) => string,
): ((path: string) => boolean) | null {
  const longForm = typeof row === "string" ? { folder: row } : row;
  const { folder, glob } =
    checkWithSchema(zoneFolderFields, longForm, [], placeNowhere("")).value ?? {};
  const absolutePath = resolvePath(folder ?? glob ?? "");
  if (folder !== undefined) return (path) => dirname(path) === absolutePath;

  const globFolder = dirname(absolutePath);
  // A glob can be matched here only if all its wildcards are in the file name.
  if (
    glob === undefined ||
    findFixedFolder(absolutePath) !== globFolder ||
    absolutePath.includes("**")
  )
    return null;
  return (path) => dirname(path) === globFolder && matchesGlob(path, absolutePath);
}

interface Listing {
  readonly files: readonly string[];
  readonly folders: readonly string[];
  readonly error: string | null;
}

function listFolderWithin(
  bounds: FileBounds | undefined,
  folder: string,
  mayBeMissing: boolean,
): Listing {
  const refusal = refuseFile(bounds, folder);
  if (refusal === null) return listFolder(folder, mayBeMissing);
  return { files: [], folders: [], error: `${folder}: ${refusal}` };
}

/**
 * The folders are checked again after the listing, because a glob can leave the bounds after its
 * fixed part too, through a link or `{..,x}`. File names from outside are never shown.
 */
function listGlobWithin(bounds: FileBounds | undefined, pattern: string): Listing {
  const refuseAny = (folders: readonly string[]): Listing | undefined => {
    const refusal = folders.map((folder) => refuseFile(bounds, folder)).find(Boolean);
    return refusal ? { files: [], folders: [], error: `${pattern}: ${refusal}` } : undefined;
  };

  const listing = refuseAny([findFixedFolder(pattern)]) ?? listGlob(pattern);
  return refuseAny(listing.folders) ?? listing;
}

/** Two changes of a folder within this time may get the same timestamp. */
const CLOCK_STEP_MS = 2000;

/**
 * Caches the listing of each folder. A start lists each folder again once it is watched, and so
 * does each reload, but most have not changed.
 */
const listings = new Map<string, { readonly stamp: string; readonly files: WeakRef<string[]> }>();

function listFolder(folder: string, mayBeMissing: boolean): Listing {
  const pathPrefix = join(folder, sep);
  try {
    const { dev, ino, ctimeMs } = statSync(folder);
    // The stamp changes when an entry is added or removed, or the folder is replaced.
    const stamp = `${dev} ${ino} ${ctimeMs}`;
    const cachedFiles =
      listings.get(folder)?.stamp === stamp && listings.get(folder)!.files.deref();
    if (cachedFiles) return { files: cachedFiles, folders: [folder], error: null };

    // A folder that has just changed is not cached: it could change again and keep its stamp.
    const isSettled = Date.now() - ctimeMs > CLOCK_STEP_MS;
    const files = readdirSync(folder, { withFileTypes: true })
      // A link is kept, since it may lead to a file. If it leads to a folder, the reader of the
      // zone reports that.
      .filter((entry) => !entry.isDirectory() && !IGNORED_FILE.test(entry.name))
      .map((entry) => pathPrefix + entry.name)
      .sort();
    if (isSettled) listings.set(folder, { stamp, files: new WeakRef(files) });
    return { files, folders: [folder], error: null };
  } catch (error) {
    const isEmpty = mayBeMissing && (error as NodeJS.ErrnoException).code === "ENOENT";
    return {
      files: [],
      folders: [folder],
      error: isEmpty ? null : `${folder}: ${reasonOf(error)}`,
    };
  }
}

function listGlob(pattern: string): Listing {
  try {
    const files = globSync(pattern, { withFileTypes: true })
      .filter((entry) => !entry.isDirectory() && !IGNORED_FILE.test(entry.name))
      .map((entry) => join(entry.parentPath, entry.name))
      .sort();
    const folders = new Set([findFixedFolder(pattern), ...files.map((file) => dirname(file))]);
    return { files, folders: [...folders], error: null };
  } catch (error) {
    return {
      files: [],
      folders: [findFixedFolder(pattern)],
      error: `${pattern}: ${reasonOf(error)}`,
    };
  }
}

/** Returns the leading part of a glob that has no wildcard. */
function findFixedFolder(pattern: string): string {
  const parts = pattern.split(sep);
  const firstWildcard = parts.findIndex((part) => /[*?[\]{}]/.test(part));
  return firstWildcard < 0 ? dirname(pattern) : parts.slice(0, firstWildcard).join(sep) || sep;
}

/** `zones.d/example.org.zone` and `zones.d/example.org` are both example.org. */
export function zoneOfFile(file: string): string {
  return file.slice(
    file.lastIndexOf(sep) + 1,
    file.endsWith(ZONE_SUFFIX) ? -ZONE_SUFFIX.length : undefined,
  );
}
