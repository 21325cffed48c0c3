// SPDX-License-Identifier: Apache-2.0
/**
 * Converts the folder `zones` of gdnsd, in which each file is a zone and is named by its apex
 * (gdnsd(8), "Zone files").
 *
 * A zone that Azimuth can read as it is keeps its original file. The others, such as those with
 * plugin records, get a new file.
 */
import { readdirSync } from "node:fs";
import { join } from "node:path";
import { lowerName, nameFromText, nameToText } from "../../../dns/protocol/names.ts";
import type { SteeredName } from "../../../steering/translate/form.ts";
import { type Draft, normalizeImportedName, note, type ReadText } from "../draft.ts";
import { isFolder } from "../includes.ts";
import { writeSteering } from "../steering/write.ts";
import type { GdnsdOptions } from "./options.ts";
import { isReflecting, writeReflectLine } from "./reflect.ts";
import { type DynamicRecord, readGdnsdZone } from "./zone.ts";

export interface ZonesSource {
  readonly draft: Draft;
  /** gdnsd's folder of zones. */
  readonly folder: string;
  /** The folder for rewritten zone files. */
  readonly newFolder: string;
  readonly read: ReadText;
  readonly options: GdnsdOptions;
  readonly steer: (record: DynamicRecord, zone: string) => SteeredName;
}

export function fillZones(source: ZonesSource): void {
  const { draft, folder } = source;
  const names = isFolder(folder) ? readdirSync(folder).sort() : [];
  if (names.length === 0)
    note(draft, { file: folder, line: 0 }, "there are no zones in this folder");

  for (const name of names) {
    const file = join(folder, name);
    // Subfolders hold included files, not zones.
    if (!name.startsWith(".") && !isFolder(file)) addZone(source, name, file);
  }
}

/**
 * Returns the apex that a file is named after. In a file name `@` means a slash, and ROOT_ZONE the
 * root.
 */
function apexFromFileName(name: string): string | null {
  const wire = nameFromText(name === "ROOT_ZONE" ? "." : name.replaceAll("@", "/"));
  return wire === null ? null : nameToText(lowerName(wire));
}

function addZone(source: ZonesSource, name: string, file: string): void {
  const { draft, newFolder, read, options } = source;
  const apex = apexFromFileName(name);
  const id = apex === null ? "" : normalizeImportedName(apex);
  if (apex === null || draft.zones.has(id)) {
    const why =
      apex === null ? "its name is not that of a zone" : `there is another file for ${id}`;
    const effect = { kind: apex === null ? "lost" : "approximated", zone: id || name } as const;
    note(draft, { file, line: 0 }, `this file is left out: ${why}`, effect);
    return;
  }

  const zone = readGdnsdZone(file, { apex, ttlDefault: options.ttlDefault, read });
  const { records, text, notes, negativeTtlSecs } = zone;
  for (const zoneNote of notes)
    note(draft, zoneNote.at, zoneNote.text, { kind: "approximated", zone: id });

  const steered = records.filter((record) => !isReflecting(record));
  const names = new Map(steered.map((record) => [record.owner, source.steer(record, id)]));
  const steer = writeSteering(draft, id, [...names.values()]);
  const reflectLines = records
    .filter(isReflecting)
    .map((record) => writeReflectLine(record, { draft, id, negativeTtlSecs, options }));

  const path = text === null ? file : join(newFolder, name);
  if (text !== null)
    draft.files.push({
      path,
      text: `; From ${JSON.stringify(file)}.\n${text}${reflectLines.join("")}`,
    });
  draft.zones.set(id, { file: path, ...(Object.keys(steer).length === 0 ? {} : { steer }) });
}
