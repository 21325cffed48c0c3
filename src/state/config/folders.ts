// SPDX-License-Identifier: Apache-2.0
/**
 * Finds the zone files in folders and by globs, and the zone of each.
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
import { check } from "../../steering/resource/issues.ts";
import { type PlaceOf, placeNowhere } from "../../steering/resource/place.ts";
import { type FileBounds, refuseFile } from "./file-bounds.ts";
import { zoneFolderFields } from "./schema.ts";

/** What editors and package managers leave beside a file, and hidden files. */
const LEFTOVER = /^[.#]|~$|\.(?:sw[a-p]|bak|orig|rej|tmp|jnl|dpkg-\w+|rpm(?:save|new))$/;

/** What file managers make of a copy, and endings that are no top-level domain. */
const UNLIKELY = /[^\w.*\\\u0080-\uffff-]|[\u00a0\u2000-\u200b]|\.(?:txt|db)$/i;

const ENDING = ".zone";

export interface Folders {
  /** Sorted by file within each row. */
  zones(): readonly FoundZone[];
  /** The files of these zones: sorted, each once. */
  readonly files: readonly string[];
  /** Absolute paths of folders in which a file may come or go. */
  readonly folders: readonly string[];
  readonly faults: readonly Fault[];
}

interface FolderLimits {
  /** Given for a revision: only its own files count, and a folder that is not there is empty, because a revision has only files. */
  readonly hasFile?: ((file: string) => boolean) | undefined;
  readonly bounds?: FileBounds | undefined;
}

/** Expands the section `zoneFolders`. */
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
    const long = typeof row === "string" ? { folder: row } : row;
    const shape = check(zoneFolderFields, long, path, placeOf);
    append(faults, shape.faults);
    if (shape.value === null) return;
    const { folder, glob } = shape.value;
    const place = placeOf(path);
    if (folder !== undefined && glob !== undefined) {
      faults.push(fault("CONFIG_KEYS_EXCLUSIVE", place, "give either folder or glob, not both"));
      return;
    }
    if (folder === undefined && glob === undefined) {
      faults.push(fault("CONFIG_KEY_MISSING", place, "folder or glob is missing"));
      return;
    }
    const listed =
      folder !== undefined
        ? listFolderWithin(bounds, resolvePath(folder), hasFile !== undefined)
        : listGlobWithin(bounds, resolvePath(glob!));
    const found = hasFile ? { ...listed, files: listed.files.filter(hasFile) } : listed;
    for (const name of found.folders) folders.add(name);
    const written = placeOf([...path, folder !== undefined ? "folder" : "glob"]);
    if (found.error !== null) {
      faults.push(fault("FILE_UNREADABLE", written, found.error));
    } else if (found.files.length === 0) {
      const detail = `${folder ?? glob} has no zone file`;
      faults.push(fault("CONFIG_ZONE_FOLDER_EMPTY", written, detail));
    }
    lists.push({ files: found.files, place: written });
    for (const file of found.files) {
      const apex = zoneOfFile(file);
      if (!UNLIKELY.test(apex)) continue;
      const detail = `${file} is served as the zone ${JSON.stringify(apex)}: rename or move it if that is not its name`;
      faults.push(fault("CONFIG_ZONE_FILE_NAME", written, detail));
    }
  });
  const all = lists.map(({ files }) => files);
  return {
    zones: () =>
      lists.flatMap(({ files, place }) =>
        files.map((file) => ({ apex: zoneOfFile(file), file, place })),
      ),
    files: all.length === 1 ? all[0]! : [...new Set(all.flat())].sort(),
    folders: [...folders].sort(),
    faults,
  };
}

/**
 * The `files` of a section without findings, after `members` may have come or gone. Only these are
 * examined. Null if there may be a finding now, or if a pattern reaches into other folders.
 */
export function updateFiles(
  raw: unknown,
  resolvePath: (path: string) => string,
  files: readonly string[],
  members: ReadonlySet<string>,
): readonly string[] | null {
  const matchers = [raw].flat().flatMap((row) => matcherOf(row, resolvePath) ?? []);
  if (matchers.length !== [raw].flat().length) return null;
  const paths = [...members].filter(
    (path) => !LEFTOVER.test(basename(path)) && matchers.some((matches) => matches(path)),
  );
  let put: readonly string[];
  try {
    put = paths.filter(
      (path) => lstatSync(path, { throwIfNoEntry: false })?.isDirectory() === false,
    );
  } catch {
    return null;
  }
  if (put.some((file) => UNLIKELY.test(zoneOfFile(file)))) return null;
  // What is in both lists is put.
  const next = arrayWithChanges(files, { removed: paths, put }, (file) => file);
  return matchers.every((matches) => next.some(matches)) ? next : null;
}

/** Whether a row of the section has a file of this path. */
function matcherOf(
  row: unknown,
  resolvePath: (path: string) => string,
): ((path: string) => boolean) | null {
  const long = typeof row === "string" ? { folder: row } : row;
  const { folder, glob } = check(zoneFolderFields, long, [], placeNowhere("")).value ?? {};
  const whole = resolvePath(folder ?? glob ?? "");
  if (folder !== undefined) return (path) => dirname(path) === whole;
  const place = dirname(whole);
  if (glob === undefined || fixedFolder(whole) !== place || whole.includes("**")) return null;
  return (path) => dirname(path) === place && matchesGlob(path, whole);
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

/** A pattern can leave the bounds behind its fixed part too, by a link or by `{..,x}`. No name from there is shown. */
function listGlobWithin(bounds: FileBounds | undefined, pattern: string): Listing {
  const refuseAny = (folders: readonly string[]): Listing | undefined => {
    const refusal = folders.map((folder) => refuseFile(bounds, folder)).find(Boolean);
    return refusal ? { files: [], folders: [], error: `${pattern}: ${refusal}` } : undefined;
  };

  const listing = refuseAny([fixedFolder(pattern)]) ?? listGlob(pattern);
  return refuseAny(listing.folders) ?? listing;
}

/** A change within so long after another may get the same time. Milliseconds. */
const CLOCK_STEP_MS = 2000;

/** A start lists each folder again once it is watched, and so does each reload. Most have not changed. */
const listings = new Map<string, { readonly stamp: string; readonly files: WeakRef<string[]> }>();

function listFolder(folder: string, mayBeMissing: boolean): Listing {
  const start = join(folder, sep);
  try {
    const { dev, ino, ctimeMs } = statSync(folder);
    const stamp = `${dev} ${ino} ${ctimeMs}`;
    const known = listings.get(folder)?.stamp === stamp && listings.get(folder)!.files.deref();
    if (known) return { files: known, folders: [folder], error: null };
    const isSettled = Date.now() - ctimeMs > CLOCK_STEP_MS;
    const files = readdirSync(folder, { withFileTypes: true })
      // A link may lead to a file; that it leads to a folder is found by who reads it.
      .filter((entry) => !entry.isDirectory() && !LEFTOVER.test(entry.name))
      .map((entry) => start + entry.name)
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
      .filter((entry) => !entry.isDirectory() && !LEFTOVER.test(entry.name))
      .map((entry) => join(entry.parentPath, entry.name))
      .sort();
    const folders = new Set([fixedFolder(pattern), ...files.map((file) => dirname(file))]);
    return { files, folders: [...folders], error: null };
  } catch (error) {
    return { files: [], folders: [fixedFolder(pattern)], error: `${pattern}: ${reasonOf(error)}` };
  }
}

/** The folder in front of the first part that is a pattern. */
function fixedFolder(pattern: string): string {
  const parts = pattern.split(sep);
  const at = parts.findIndex((part) => /[*?[\]{}]/.test(part));
  return at < 0 ? dirname(pattern) : parts.slice(0, at).join(sep) || sep;
}

/** `zones.d/example.org.zone` and `zones.d/example.org` are both example.org. */
export function zoneOfFile(file: string): string {
  return file.slice(file.lastIndexOf(sep) + 1, file.endsWith(ENDING) ? -ENDING.length : undefined);
}
