// SPDX-License-Identifier: Apache-2.0
/**
 * Decides which file each exported zone gets. A zone without changes keeps its text, and one with changes
 * is written from its records. All files are below the folder, as `azimuth apply` needs them.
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
  /** Where relative paths of zone files begin. */
  readonly folder: string;
  readonly stateFolder: string;
  readonly bounds?: FileBounds | undefined;
  readonly reader: StoreReader;
  readonly point: StorePoint;
  readonly raw: Written;
}

export interface ZoneFiles {
  /** By path below the folder. */
  readonly files: ReadonlyMap<string, Uint8Array>;
  readonly changed: number;
  /** A file has changed, and the rows of its zone still belong to the one before. */
  readonly isMerging: boolean;
  readonly warnings: readonly string[];
}

/** `zones`: the primaries. Changes `draft` where a zone gets another file. */
export function zoneFiles(
  zones: readonly Zone[],
  sources: ZoneSources,
  draft: Draft,
): ZoneFiles | Refusal {
  const { folder, stateFolder, reader } = sources;
  const updatesOf = updatesFinder(stateFolder);
  const files = new Map<string, Uint8Array>();
  const warnings: string[] = [];
  let isMerging = false;
  const uses = Map.groupBy(zones, ({ file }) => file);
  const listed = keepFolders(sources, draft);
  const isListed = ({ apex, file }: Zone): boolean =>
    listed.has(file) && canonicalName(zoneOfFile(file)) === apex;
  const lasting = withoutChallenges(reader);
  const hasRows = ({ apex }: Zone): boolean => {
    for (const row of readRRsetRows(reader, zoneScope(apex)))
      if (baseOf(lasting(apex, row)) !== row.base) return true;
    return false;
  };
  const changed = new Set(zones.filter((zone) => hasRows(zone) || updatesOf(zone) !== null));
  // Other zones may name these files too.
  const rewritten = new Set([...changed].filter(isListed).map(({ file }) => file));
  for (const zone of zones) {
    const { apex, isFromStore = false } = zone;
    const path = relative(folder, zone.file);
    const copies =
      changed.has(zone) || isFromStore || rewritten.has(zone.file) ? null : textsOf(folder, path);
    const isAlone = !isFromStore && isInside(path) && uses.get(zone.file)!.length === 1;
    const own =
      copies !== null || isAlone || isListed(zone) ? path : savedFile(EXPORTED_FOLDER, apex);
    const written = draft.zoneRow(apex)["file"];
    const isNamed = written === undefined ? isListed(zone) : !isAbsolute(String(written));
    if (own !== path || !isNamed) draft.setZone(apex, { file: own });
    for (const [name, octets] of copies ?? []) files.set(name, octets);
    if (copies !== null && !steeringIn(zone.steered).some(({ isFromApi }) => isFromApi)) continue;
    const {
      zone: read,
      faults,
      basis,
      opaqueOwners = new Set<string>(),
    } = readChangedZone({
      ...zone,
      bounds: sources.bounds,
      updates: updatesOf(zone),
      store: { stateFolder },
    });
    if (read === null)
      return { error: `the zone ${apex} has errors`, faults: faults.filter(isError) };
    for (const { key, detail } of faults) {
      if (key === "ZONE_STEERED_LEFT_OUT")
        warnings.push(
          `${detail}; remove either the steered name or the records that conflict with it`,
        );
    }
    if (copies !== null) continue;
    const stored = readZoneHead(reader, zoneScope(apex)).file;
    const digest = basis?.file ?? undefined;
    isMerging ||= stored !== null && digest !== undefined && stored.digest !== digest;
    const soa = rrsetsAt(read, read.value.apex).find(({ type }) => type === Type.SOA)!;
    const all = Array.from(rrsetsOf(read.value, read.index), (one) => lasting(apex, one));
    const rrsets = all.filter(({ rdatas }) => rdatas.length > 0);
    const pieces = masterFile(
      soa,
      rrsets.map((one) => withOpaque(one, opaqueOwners)),
    );
    const texts = [firstLine(sources, zone, digest, lasting), ...pieces];
    files.set(own, Buffer.concat(texts.map((piece) => Buffer.from(piece))));
  }
  return { files, changed: changed.size, isMerging, warnings };
}

function firstLine(
  { reader, point }: ZoneSources,
  { apex, file, isFromStore }: Zone,
  digest: string | undefined,
  lasting: (apex: string, rrset: RRset) => RRset,
): string {
  const text = isFromStore ? "" : readRegular(file);
  const earlier = typeof text === "string" ? undefined : zoneExportOf(text);
  const scope = zoneScope(apex);
  // What a challenge has put at other names is left out too, and must not look like an edit.
  const isWhole = readRRsetRows(reader, scope).every(
    (row) => isChallengeName(row.owner) || lasting(apex, row).rdatas.length === row.rdatas.length,
  );
  return zoneExportLine(reader, scope, isWhole ? point : String(versionAt(point)), {
    digest,
    earlier,
  });
}

/** Written as ALIAS, a record that is only served as data would be an error. */
function withOpaque(rrset: RRset, opaqueOwners: ReadonlySet<string>): RRset {
  const isOpaque = rrset.type === Type.ALIAS && opaqueOwners.has(nameToText(rrset.owner));
  return isOpaque ? { ...rrset, isOpaque } : rrset;
}

const isError = (one: Fault): boolean => severityOf(one) === "error";

/** Removes the zone folders that are not below the configuration. Gives the files of the others. */
function keepFolders({ raw, folder }: ZoneSources, draft: Draft): ReadonlySet<string> {
  const rows = [raw["zoneFolders"] ?? []].flat();
  const kept = rows.filter((row) => {
    const path = String(typeof row === "string" ? row : Object.values(row)[0]);
    return !isAbsolute(path) && !relative(folder, join(folder, path)).startsWith("..");
  });
  if (kept.length < rows.length) draft.set("zoneFolders", kept.length === 0 ? undefined : kept);
  return new Set(expandFolders(kept, (path) => join(folder, path), placeNowhere("")).files);
}

/** A file with those that it includes, by path; null unless all can be read below the folder. */
function textsOf(folder: string, first: string): ReadonlyMap<string, Uint8Array> | null {
  const texts = new Map<string, Uint8Array>();
  // It grows by the files that these include.
  const paths = new Set([first]);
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
