// SPDX-License-Identifier: Apache-2.0
/**
 * Reads a revision that is not in force. Its files are known only by their digests. It may have
 * thousands of zone files, so only the requested ones are fetched into a scratch folder.
 */

import { existsSync, mkdirSync, readFileSync, rmSync, writeFileSync } from "node:fs";
import { dirname, join, relative, resolve } from "node:path";
import { hasError } from "../../base/common/faults.ts";
import { estimateScan } from "../../base/system/budget/estimates.ts";
import { requireRoom } from "../../base/system/budget/room.ts";
import { sizeOf } from "../../base/system/file.ts";
import { createScratchFolder } from "../../base/system/scratch.ts";
import { estimateDirectiveOutput } from "../../dns/zone/ahead.ts";
import { describeConfigText } from "../../state/config/export-mark.ts";
import { expandFolders } from "../../state/config/folders.ts";
import { parseConfig, withCutNames } from "../../state/config/steer-cut.ts";
import {
  applyTreeChanges,
  FILES_FOLDER,
  type FileDigest,
  isSafeRelativePath,
  parseStampTree,
  SHARED_CONFIG_NAME,
  SHARED_LOADED,
  type Tree,
  type TreeChanges,
} from "../../state/revision/revision.ts";
import { checkState } from "../../steering/resource/check/check.ts";
import { decodeState } from "../../steering/resource/decode/decode.ts";
import { hasOwnFile } from "../../steering/resource/roles.ts";
import type { DesiredState, Zone } from "../../steering/resource/types.ts";
import { type Written, withDefaultMap, writtenSections } from "../../steering/resource/written.ts";

export interface RevisionSource {
  /** The digest of each file of the revision, by path. */
  readonly tree: Tree;
  read(digest: FileDigest): Promise<Uint8Array>;
  readonly scratch: ReturnType<typeof createScratch>;
  /** The subfolder of `scratch` that gets the files of this revision, such as "next". */
  readonly name: string;
}

export interface RevisionConfig {
  readonly state: DesiredState;
  /** The configuration as it is written, before decoding. */
  readonly raw: Readonly<Record<string, unknown>>;
  /** The path of a zone's file in the revision. */
  pathOf(zone: Zone): string;
}

export function createScratch(stateFolder?: string) {
  let folder: string | null = null;
  const pathOf = (path: string): string => {
    folder ??= createScratchFolder(stateFolder);
    return join(folder, path);
  };
  return {
    pathOf,
    write(path: string, octets: Uint8Array): void {
      mkdirSync(dirname(pathOf(path)), { recursive: true });
      writeFileSync(pathOf(path), octets);
    },
    remove(): void {
      if (folder !== null) rmSync(folder, { recursive: true, force: true });
    },
  };
}

export function readLoadedTree(stateFolder: string): Tree {
  const list = join(stateFolder, SHARED_LOADED);
  return parseStampTree(existsSync(list) ? readFileSync(list, "utf8") : "");
}

/**
 * Opens the server's loaded revision with `changes` applied. A file that the server lacks reads as
 * empty, and is added to `missing`.
 */
export function openNextRevision(
  stateFolder: string,
  changes: TreeChanges,
  missing: Set<FileDigest>,
): RevisionSource {
  return {
    tree: applyTreeChanges(readLoadedTree(stateFolder), changes),
    async read(digest) {
      const file = join(stateFolder, FILES_FOLDER, digest);
      // The file is copied, and then read and scanned once more.
      requireRoom(estimateScan(2 * sizeOf(file)));
      if (existsSync(file)) return readFileSync(file);
      missing.add(digest);
      return new Uint8Array();
    },
    scratch: createScratch(stateFolder),
    name: "next",
  };
}

/** Parses and checks the configuration of a revision. Null if it is missing or has errors. */
export async function readRevisionConfig(source: RevisionSource): Promise<RevisionConfig | null> {
  const { tree, read, scratch, name } = source;
  const digest = tree.get(SHARED_CONFIG_NAME);
  if (digest === undefined) return null;

  const octets = await read(digest);
  const { value, placeOf, faults, blocks } = parseConfig(SHARED_CONFIG_NAME, octets);
  if (hasError(faults) || typeof value !== "object") return null;

  const raw = withDefaultMap((value ?? {}) as Written);
  const hasFolders = raw["zoneFolders"] !== undefined;
  if (hasFolders) {
    // The zones of a folder follow from its file names, so empty files are enough.
    for (const path of [...tree.keys()].filter(isSafeRelativePath))
      scratch.write(join(name, path), new Uint8Array());
  }

  // Paths are resolved against this folder. It exists only if zone folders had to be listed.
  const root = hasFolders ? scratch.pathOf(name) : resolve(name);
  const resolvePath = (path: string): string => resolve(root, path);
  const hasFile = (file: string): boolean => tree.has(relative(root, file));
  const { decoded, faults: decodeFaults } = decodeState(raw, {
    placeOf,
    resolvePath,
    defaultCountryFile: resolvePath("country.mmdb"),
    foundZones: expandFolders(raw["zoneFolders"], resolvePath, placeOf, { hasFile }).zones(),
    zonesFolder: root,
    learnedFolder: root,
  });
  if (hasError(decodeFaults) || hasError(checkState(decoded, raw, placeOf))) return null;

  return {
    // The parser has cut the long lists of steered names out as `blocks`.
    state: { ...withCutNames(decoded.state, blocks), ...describeConfigText(octets) },
    raw,
    pathOf: ({ file }) => relative(root, file),
  };
}

export interface NextConfigJob {
  readonly stateFolder: string;
  readonly changes: TreeChanges;
  /** The text of the configuration, if the server has not saved it yet. */
  readonly text?: Uint8Array;
}

/** Plain data, which can come from another thread. */
export interface NextConfig {
  readonly state: DesiredState;
  /** The sections of steering as they are written. */
  readonly raw: RevisionConfig["raw"];
  /** The sections that can name files on a server (FILE_SECTIONS), as they are written. */
  readonly fileSections: RevisionConfig["raw"];
  /** By apex: the path of each zone's own file in the revision. */
  readonly paths: ReadonlyMap<string, string>;
}

const FILE_SECTIONS = ["keys", "remotes", "probes", "loads", "maps", "sources"];

/**
 * Reads the configuration of the next revision. In the result, `next` is null if it has errors, and
 * `missing` lists the files that the server needs first.
 */
export async function readNextConfig({ stateFolder, changes, text }: NextConfigJob) {
  const missing = new Set<FileDigest>();
  const revision = openNextRevision(stateFolder, changes, missing);
  // The configuration is the only file that is read, so its text can answer every read.
  const source = text ? { ...revision, read: async () => text } : revision;
  const config = await readRevisionConfig(source).finally(source.scratch.remove);

  const zones = [...(config?.state.zones ?? [])];
  const next: NextConfig | null = config && {
    state: { ...config.state, zones },
    raw: Object.fromEntries(writtenSections.map((name) => [name, config.raw[name]])),
    fileSections: Object.fromEntries(FILE_SECTIONS.map((name) => [name, config.raw[name]])),
    paths: mapZonePaths(zones, config.pathOf),
  };
  return { next, missing: [...missing] };
}

export function mapZonePaths(
  zones: readonly Zone[],
  pathOf: (zone: Zone) => string,
): Map<string, string> {
  return new Map(zones.filter(hasOwnFile).map((zone) => [zone.apex, pathOf(zone)]));
}

/** Writes a zone file and its includes to the scratch folder, and returns its path there. */
export async function fetchZone(source: RevisionSource, zonePath: string): Promise<string> {
  const { tree, read, scratch, name } = source;
  // The set grows during the loop, as `$INCLUDE` lines are found.
  const paths = new Set([zonePath]);
  for (const path of paths) {
    if (!tree.has(path) || !isSafeRelativePath(path)) continue;
    const octets = await read(tree.get(path)!);
    scratch.write(join(name, path), octets);
    // This call only finds the `$INCLUDE` paths. Their sizes do not matter here.
    estimateDirectiveOutput(octets, (included) => {
      paths.add(join(dirname(path), included));
      return 0;
    });
  }

  // A path outside the revision would name a file of the server. A path that does not exist is
  // returned instead, so the review reports the file as missing.
  return scratch.pathOf(
    isSafeRelativePath(zonePath) ? join(name, zonePath) : join(name, "file outside the revision"),
  );
}
