// SPDX-License-Identifier: Apache-2.0
/**
 * Builds the zone files of an export. A zone without changes keeps its text, and one with changes
 * is written anew from its records. All files get paths below the export folder, as `azimuth apply`
 * needs them.
 */

import { dirname, isAbsolute, join, relative } from "node:path";
import { type Fault, severityOf } from "../../base/common/faults.ts";
import { readRegular } from "../../base/system/file.ts";
import { Type } from "../../dns/protocol/iana.ts";
import { nameToText } from "../../dns/protocol/names.ts";
import { lookAhead } from "../../dns/zone/ahead.ts";
import { masterFile } from "../../dns/zone/master.ts";
import { rrsetsOf } from "../../dns/zone/owner-index.ts";
import type { RRset } from "../../dns/zone/records.ts";
import { readChangedZone } from "../../reconciler/compile/zone.ts";
import type { Refusal } from "../../runtime/terminal/actions.ts";
import { type FileBounds } from "../../state/config/file-bounds.ts";
import { expandFolders, zoneOfFile } from "../../state/config/folders.ts";
import { updatesFinder } from "../../state/files/updates-file.ts";
import {
  EXPORTED_FOLDER,
  isChallengeName,
  zoneExportLine,
  zoneExportOf,
} from "../../state/merge/records/export-line.ts";
import { rrsetsAt } from "../../state/merge/records/judge.ts";
import { isInside } from "../../state/revision/revision.ts";
import { withoutChallenges } from "../../state/store/challenge-rows.ts";
import { type StorePoint, versionAt } from "../../state/store/history-rows.ts";
import type { StoreReader } from "../../state/store/reader.ts";
import { baseOf, readRRsetRows, readZoneHead, zoneScope } from "../../state/store/zone-rows.ts";
import { canonicalName } from "../../steering/resource/decode/decode-rows.ts";
import { savedFile } from "../../steering/resource/decode/decode-zones.ts";
import { placeNowhere } from "../../steering/resource/place.ts";
import { steeringIn } from "../../steering/resource/steered-names.ts";
import type { Zone } from "../../steering/resource/types.ts";
import type { Written } from "../../steering/resource/written.ts";
import type { Draft } from "./sections.ts";

export interface ZoneSources {
  /** The folder against which relative paths of zone files are resolved. */
  readonly folder: string;
  readonly stateFolder: string;
  readonly bounds?: FileBounds | undefined;
  readonly reader: StoreReader;
  /**
   * The state of the store that the export contains. It is recorded in the first line of each
   * rewritten file.
   */
  readonly point: StorePoint;
  /** The parsed configuration. */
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
export function zoneFiles(
  zones: readonly Zone[],
  sources: ZoneSources,
  draft: Draft,
): ZoneFiles | Refusal {
  const { folder, stateFolder, reader } = sources;
  const findUpdateJournal = updatesFinder(stateFolder);
  const files = new Map<string, Uint8Array>();
  const warnings: string[] = [];
  let isMerging = false;

  const zonesByFile = Map.groupBy(zones, ({ file }) => file);
  const folderFiles = keepLocalZoneFolders(sources, draft);
  const isInZoneFolder = ({ apex, file }: Zone): boolean =>
    folderFiles.has(file) && canonicalName(zoneOfFile(file)) === apex;

  const dropChallenges = withoutChallenges(reader);
  const hasChangedRows = ({ apex }: Zone): boolean => {
    for (const row of readRRsetRows(reader, zoneScope(apex)))
      if (baseOf(dropChallenges(apex, row)) !== row.base) return true;
    return false;
  };
  const changed = new Set(
    zones.filter((zone) => hasChangedRows(zone) || findUpdateJournal(zone) !== null),
  );
  // The files in zone folders that are rewritten in place. Other zones may name these files too,
  // and cannot keep their text then.
  const rewritten = new Set([...changed].filter(isInZoneFolder).map(({ file }) => file));

  for (const zone of zones) {
    const { apex, isFromStore = false } = zone;
    // Choose the path: the present one if the text is copied or no other zone is affected, or else
    // a new one.
    const path = relative(folder, zone.file);
    const copiedTexts =
      changed.has(zone) || isFromStore || rewritten.has(zone.file)
        ? null
        : readWithIncludes(folder, path);
    const hasOwnFile = !isFromStore && isInside(path) && zonesByFile.get(zone.file)!.length === 1;
    const exportPath =
      copiedTexts !== null || hasOwnFile || isInZoneFolder(zone)
        ? path
        : savedFile(EXPORTED_FOLDER, apex);

    const configuredPath = draft.zoneRow(apex)["file"];
    const isPathUsable =
      configuredPath === undefined ? isInZoneFolder(zone) : !isAbsolute(String(configuredPath));
    if (exportPath !== path || !isPathUsable) draft.setZone(apex, { file: exportPath });

    for (const [name, octets] of copiedTexts ?? []) files.set(name, octets);
    // A copied zone is parsed only if the API has steered names in it, which may conflict with its
    // records.
    if (copiedTexts !== null && !steeringIn(zone.steered).some(({ isFromApi }) => isFromApi))
      continue;

    const {
      zone: parsed,
      faults,
      basis,
      opaqueOwners = new Set<string>(),
    } = readChangedZone({
      ...zone,
      bounds: sources.bounds,
      updates: findUpdateJournal(zone),
      store: { stateFolder },
    });
    if (parsed === null)
      return { error: `the zone ${apex} has errors`, faults: faults.filter(isError) };
    for (const { key, detail } of faults) {
      if (key === "ZONE_STEERED_LEFT_OUT")
        warnings.push(
          `${detail}; remove either the steered name or the records that conflict with it`,
        );
    }
    if (copiedTexts !== null) continue;

    // Write the zone from its records, without those of ACME challenges.
    const stored = readZoneHead(reader, zoneScope(apex)).file;
    const digest = basis?.file ?? undefined;
    isMerging ||= stored !== null && digest !== undefined && stored.digest !== digest;

    const soa = rrsetsAt(parsed, parsed.value.apex).find(({ type }) => type === Type.SOA)!;
    const allSets = Array.from(rrsetsOf(parsed.value, parsed.index), (rrset) =>
      dropChallenges(apex, rrset),
    );
    const rrsets = allSets.filter(({ rdatas }) => rdatas.length > 0);
    const pieces = masterFile(
      soa,
      rrsets.map((rrset) => withOpaque(rrset, opaqueOwners)),
    );
    const texts = [buildExportLine(sources, zone, digest, dropChallenges), ...pieces];
    files.set(exportPath, Buffer.concat(texts.map((piece) => Buffer.from(piece))));
  }
  return { files, changed: changed.size, isMerging, warnings };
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
  const text = isFromStore ? "" : readRegular(file);
  const earlier = typeof text === "string" ? undefined : zoneExportOf(text);
  const scope = zoneScope(apex);
  // Records that a challenge has added at other names are left out too, and their absence must not
  // look like an edit.
  const isWhole = readRRsetRows(reader, scope).every(
    (row) =>
      isChallengeName(row.owner) || dropChallenges(apex, row).rdatas.length === row.rdatas.length,
  );
  return zoneExportLine(reader, scope, isWhole ? point : String(versionAt(point)), {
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
  const kept = rows.filter((row) => {
    const path = String(typeof row === "string" ? row : Object.values(row)[0]);
    return !isAbsolute(path) && !relative(folder, join(folder, path)).startsWith("..");
  });
  if (kept.length < rows.length) draft.set("zoneFolders", kept.length === 0 ? undefined : kept);
  return new Set(expandFolders(kept, (path) => join(folder, path), placeNowhere("")).files);
}

/**
 * Reads a zone file and all files that it includes, by path. Returns null unless all of them can be
 * read below the folder.
 */
function readWithIncludes(
  folder: string,
  firstPath: string,
): ReadonlyMap<string, Uint8Array> | null {
  const texts = new Map<string, Uint8Array>();
  // The set grows during the loop by the included files.
  const paths = new Set([firstPath]);
  for (const path of paths) {
    const octets = isInside(path) ? readRegular(join(folder, path)) : "";
    if (typeof octets === "string") return null;
    texts.set(path, octets);
    lookAhead(octets, (included) => {
      paths.add(isAbsolute(included) ? included : join(dirname(path), included));
      return 0;
    });
  }
  return texts;
}
