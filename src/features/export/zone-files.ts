// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the zone files of an export. A zone without changes keeps its text, and one with changes
 * is written anew from its records. All files get paths below the export folder, as `azimuth apply`
 * needs them.
 */

import { isAbsolute, join, relative } from "node:path";
import { type Fault, severityOf } from "../../base/common/faults.ts";
import { readRegular } from "../../base/system/file.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { generateMasterFile, rrsetToLines } from "../../dns/zone/master.ts";
import { iterateRRsets } from "../../dns/zone/owner-index.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { readChangedZone } from "../../reconciler/compile/unbuilt-zone.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { type FileBounds } from "../../state/config/file-bounds.ts";
import { expandFolders, zoneOfFile } from "../../state/config/folders.ts";
import {
  EXPORTED_FOLDER,
  formatZoneExportLine,
  isChallengeName,
  readZoneExportLine,
} from "../../state/merge/records/export-line.ts";
import { listFileRRsetsAt } from "../../state/merge/records/zone-file.ts";
import { isSafeRelativePath } from "../../state/revision/revision.ts";
import { createChallengeFilter } from "../../state/store/challenge-rows.ts";
import { type StorePoint, versionAt } from "../../state/store/history-rows.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import { baseOf, readRRsetRows, readZoneHead, zoneScope } from "../../state/store/zone-rows.ts";
import { canonicalName } from "../../steering/resource/decode/decode-rows.ts";
import { placeNowhere } from "../../steering/resource/place.ts";
import { listSteeringRows } from "../../steering/resource/steered-names.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { Written } from "../../steering/resource/written.ts";
import { keepIncludes, readWithIncludes, type ZonePlace } from "./includes.ts";
import type { Draft } from "./sections.ts";

export interface ZoneSources {
  /** The folder against which relative paths of zone files are resolved. */
  readonly folder: string;
  readonly stateFolder: string;
  /** Limits the files that a zone may read. */
  readonly bounds?: FileBounds | undefined;
  readonly reader: StoreReader;
  /**
   * The state of the store that the export contains. It is recorded in the first line of each
   * rewritten file.
   */
  readonly point: StorePoint;
  readonly raw: Written;
}

export interface ZoneFiles {
  /** The content of each file, by its path below the folder. */
  readonly files: ReadonlyMap<string, Uint8Array>;
  /** The number of zones with changed records. */
  readonly changed: number;
  /**
   * A zone file has changed, and the zone's rows in the store still belong to the previous file.
   */
  readonly isMerging: boolean;
  readonly warnings: readonly string[];
}

/**
 * Builds the files of the primary `zones`. Where a zone gets another path, its entry in `draft` is
 * changed.
 */
export function buildExportedZoneFiles(
  zones: readonly Zone[],
  sources: ZoneSources,
  draft: Draft,
): ZoneFiles | Refusal {
  const survey = surveyZones(zones, sources, draft);
  const files = new Map<string, Uint8Array>();
  const warnings: string[] = [];
  let isMerging = false;

  for (const zone of zones) {
    const { exportPath, copiedTexts } = placeZone(zone, sources.folder, survey, draft);
    for (const [name, octets] of copiedTexts ?? []) files.set(name, octets);
    // A copied zone is parsed only if the API has steered names in it, which may conflict with its
    // records.
    if (copiedTexts !== null && !listSteeringRows(zone.steered).some(({ isFromApi }) => isFromApi))
      continue;

    const read = readChangedZone({
      ...zone,
      bounds: sources.bounds,
      store: { stateFolder: sources.stateFolder },
    });
    if (read.zone === null)
      return { error: `the zone ${zone.apex} has errors`, faults: read.faults.filter(isError) };
    for (const { key, detail } of read.faults) {
      if (key === "ZONE_STEERED_LEFT_OUT")
        warnings.push(
          `${detail}; remove either the steered name or the records that conflict with it`,
        );
    }
    if (copiedTexts !== null) continue;

    if (hasRowsOfOtherFile(sources.reader, zone, read)) isMerging = true;
    const { folder } = sources;
    const isZoneFile = (path: string): boolean => survey.zonesByFile.has(join(folder, path));
    const place = { folder, path: relative(folder, zone.file), exportPath, isZoneFile };
    const { text, includes } = buildZoneText(sources, zone, read, survey, place);
    for (const [name, octets] of includes.texts) files.set(name, octets);
    files.set(exportPath, text);
    for (const name of includes.inlined) {
      warnings.push(
        `${exportPath} has the records of ${name} in place of its $INCLUDE, because they were changed at run time or that file cannot be exported: edits of it will not reach ${zone.apex}`,
      );
    }
  }
  return { files, changed: survey.changed.size, isMerging, warnings };
}

type ReadZone = ReturnType<typeof readChangedZone>;

interface Survey {
  /** Returns an RRset without the records of ACME challenges. */
  readonly dropChallenges: (apex: string, rrset: RRset) => RRset;
  readonly zonesByFile: ReadonlyMap<string, readonly Zone[]>;
  readonly isInZoneFolder: (zone: Zone) => boolean;
  readonly changed: ReadonlySet<Zone>;
  /**
   * The files in zone folders that are rewritten in place. Other zones may name these files too,
   * and cannot keep their text then.
   */
  readonly rewritten: ReadonlySet<string>;
}

/** Finds the changed zones and the shared files. It also limits `draft` to local zone folders. */
function surveyZones(zones: readonly Zone[], sources: ZoneSources, draft: Draft): Survey {
  const { reader } = sources;
  const zonesByFile = Map.groupBy(zones, ({ file }) => file);
  const folderFiles = keepLocalZoneFolders(sources, draft);
  const isInZoneFolder = ({ apex, file }: Zone): boolean =>
    folderFiles.has(file) && canonicalName(zoneOfFile(file)) === apex;

  const dropChallenges = createChallengeFilter(reader);
  // A row's `base` is the digest of the file's RRset, so a row that still has that digest changes
  // nothing.
  const hasChangedRows = ({ apex }: Zone): boolean => {
    for (const row of readRRsetRows(reader, zoneScope(apex)))
      if (baseOf(dropChallenges(apex, row)) !== row.base) return true;
    return false;
  };
  const changed = new Set(zones.filter(hasChangedRows));
  const rewritten = new Set([...changed].filter(isInZoneFolder).map(({ file }) => file));
  return { dropChallenges, zonesByFile, isInZoneFolder, changed, rewritten };
}

/**
 * Chooses the path of a zone, and enters it in `draft`: the present one if the text is copied or no
 * other zone is affected, or else a new one. `copiedTexts` is null if the text cannot be kept.
 */
function placeZone(zone: Zone, folder: string, survey: Survey, draft: Draft) {
  const { zonesByFile, isInZoneFolder, changed, rewritten } = survey;
  const { apex, isFromStore = false } = zone;
  const path = relative(folder, zone.file);
  const needsNewText = changed.has(zone) || isFromStore || rewritten.has(zone.file);
  const copiedTexts = needsNewText ? null : readWithIncludes(folder, path);

  const hasOwnFile =
    !isFromStore && isSafeRelativePath(path) && zonesByFile.get(zone.file)!.length === 1;
  const keepsPath = copiedTexts !== null || hasOwnFile || isInZoneFolder(zone);
  const exportPath = keepsPath ? path : buildExportedPath(apex);

  const configuredPath = draft.zoneRow(apex)["file"];
  // The entry needs no `file` if the path stays, and the zone either is in a zone folder or has a
  // relative path.
  const isPathUsable =
    configuredPath === undefined ? isInZoneFolder(zone) : !isAbsolute(String(configuredPath));
  if (exportPath !== path || !isPathUsable) draft.setZone(apex, { file: exportPath });
  return { exportPath, copiedTexts };
}

function hasRowsOfOtherFile(reader: StoreReader, { apex }: Zone, { basis }: ReadZone): boolean {
  const stored = readZoneHead(reader, zoneScope(apex)).file;
  const digest = basis?.file ?? undefined;
  return stored !== null && digest !== undefined && stored.digest !== digest;
}

function buildZoneText(
  sources: ZoneSources,
  zone: Zone,
  read: ReadZone,
  { dropChallenges }: Survey,
  place: ZonePlace,
) {
  const { basis, opaqueOwners = new Set<string>() } = read;
  const parsed = read.zone!;
  const soa = listFileRRsetsAt(parsed, parsed.value.apex).find(({ type }) => type === Type.SOA)!;
  const allSets = Array.from(iterateRRsets(parsed.value, parsed.index), (rrset) =>
    dropChallenges(zone.apex, rrset),
  );
  const rrsets = allSets.filter(({ rdatas }) => rdatas.length > 0);
  const includes = keepIncludes(place, soa, rrsets);
  const pieces = generateMasterFile(
    soa,
    includes.rrsets.map((rrset) => withOpaque(rrset, opaqueOwners)),
  );
  const first: string = pieces.next().value ?? "";
  const soaLine = rrsetToLines(soa);
  const head = soaLine + includes.directives + first.slice(soaLine.length);

  const exportLine = buildExportLine(sources, zone, basis?.file ?? undefined, dropChallenges);
  // Each piece is encoded as it is made, because as a string it takes many times its length.
  const rest = pieces.map((piece) => Buffer.from(piece));
  const text = Buffer.concat([Buffer.from(exportLine + head), ...rest]);
  return { text, includes };
}

/**
 * Builds the comment that begins a rewritten file. A later merge reads from it which changes the
 * file contains.
 */
function buildExportLine(
  { reader, point }: ZoneSources,
  { apex, file, isFromStore }: Zone,
  digest: string | undefined,
  dropChallenges: (apex: string, rrset: RRset) => RRset,
): string {
  // A string stands for no file, or one that cannot be read. `earlier` is the line of the export
  // that the present file comes from.
  const text = isFromStore ? "" : readRegular(file);
  const earlier = typeof text === "string" ? undefined : readZoneExportLine(text);
  const scope = zoneScope(apex);
  // Records that a challenge has added at other names are left out too, and their absence must not
  // look like an edit.
  const isWhole = readRRsetRows(reader, scope).every(
    (row) =>
      isChallengeName(row.owner) || dropChallenges(apex, row).rdatas.length === row.rdatas.length,
  );
  // A point is a version of the store with a hash that identifies the store. If such records are
  // left out, only the version is written.
  return formatZoneExportLine(reader, scope, isWhole ? point : String(versionAt(point)), {
    digest,
    earlier,
  });
}

/**
 * Marks a record of the ALIAS type that is only served as opaque data. Written as ALIAS, it would
 * be an error.
 */
function withOpaque(rrset: RRset, opaqueOwners: ReadonlySet<string>): RRset {
  const isOpaque = rrset.type === Type.ALIAS && opaqueOwners.has(nameToText(rrset.owner));
  return isOpaque ? { ...rrset, isOpaque } : rrset;
}

const isError = (fault: Fault): boolean => severityOf(fault) === "error";

/**
 * Removes the `zoneFolders` that are not below the configuration from the draft, and returns the
 * zone files in the remaining ones.
 */
function keepLocalZoneFolders({ raw, folder }: ZoneSources, draft: Draft): ReadonlySet<string> {
  const rows = [raw["zoneFolders"] ?? []].flat();
  // An entry is a path, or a mapping whose first value is the path.
  const kept = rows.filter((row) => {
    const path = String(typeof row === "string" ? row : Object.values(row)[0]);
    return !isAbsolute(path) && !relative(folder, join(folder, path)).startsWith("..");
  });
  if (kept.length < rows.length) draft.set("zoneFolders", kept.length === 0 ? undefined : kept);
  return new Set(expandFolders(kept, (path) => join(folder, path), placeNowhere("")).files);
}

/** Characters that are unsafe in file names become %xx. */
function buildExportedPath(apex: string): string {
  // The name must not begin with a dot, which would hide the file.
  const stem = apex === "." ? "%2e" : apex.slice(0, -1);
  const name = stem.replaceAll(/[^a-z0-9._-]/g, (c) => `%${c.charCodeAt(0).toString(16)}`);
  return `${EXPORTED_FOLDER}/${name.startsWith(".") ? `%2e${name.slice(1)}` : name}.zone`;
}
