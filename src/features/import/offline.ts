// SPDX-License-Identifier: Apache-2.0
/** `azimuth import`: runs the importers with access to the files of this machine. */

import { resolve } from "node:path";
import type { Fault } from "../../base/common/faults.ts";
import type { WalkedDatabase } from "../../steering/geo/types.ts";
import { readMmdb } from "../../steering/mmdb/mmdb.ts";
import { importBind } from "./bind/convert.ts";
import type { Imported, ImportNote, ReadText } from "./draft.ts";
import { writeImported } from "./files.ts";
import { importGdnsd } from "./gdnsd/convert.ts";
import { importKnot } from "./knot/convert.ts";
import { importNsd } from "./nsd/convert.ts";
import { readOctets, readText } from "./read.ts";
import { importRoute53 } from "./route53/convert.ts";

/** The servers whose configuration can be converted. */
export type ImportSource = "bind" | "gdnsd" | "knot" | "nsd" | "route53";

/** The result of a conversion. */
export interface ImportReport {
  /** An azimuth.yaml; null if the source could not be read. */
  readonly yaml: string | null;
  readonly notes: readonly ImportNote[];
  /** The apexes that the configuration has. */
  readonly zones?: readonly string[] | undefined;
  /** Files that the configuration needs and that were written for it. */
  readonly written?: readonly string[];
  /** The errors for which `azimuth check` refuses the configuration. */
  readonly errors?: readonly Fault[];
  /** The warnings of `azimuth check`. */
  readonly warnings?: readonly Fault[];
  /** An azimuth.tests.yaml with the failover of its steered names. */
  readonly tests?: string;
}

/** Called with a description of each step as it begins. */
export type Progress = (step: string) => void;

/** Creates a reader of GeoIP databases with a cache, since several maps may use the same one. */
function createDatabaseReader(progress?: Progress): (file: string) => WalkedDatabase | string {
  const cache = new Map<string, WalkedDatabase | string>();
  return (file) => {
    const cached = cache.get(file);
    if (cached !== undefined) return cached;

    progress?.(`reading ${file}`);
    const { value, faults } = readMmdb(file);
    const result = value ?? faults[0]!.detail;
    cache.set(file, result);
    return result;
  };
}

type Importer = (
  file: string,
  read: ReadText,
  zonesFolder: string,
  view?: string,
  progress?: Progress,
) => Imported;

const importers: Readonly<Record<ImportSource, Importer>> = {
  bind: importBind,
  gdnsd: (file, read, zonesFolder, _, progress) =>
    importGdnsd(file, read, { readDatabase: createDatabaseReader(progress), zonesFolder }),
  knot: importKnot,
  nsd: importNsd,
  route53: importRoute53,
};

/** `zonesFolder` gets zone files that had to be changed. */
export function importConfig(
  from: ImportSource,
  file: string,
  zonesFolder = "azimuth-zones",
  view?: string,
  progress?: Progress,
): ImportReport {
  const read: ReadText = (path) => {
    progress?.(`reading ${path}`);
    return from === "gdnsd" ? readOctets(path) : readText(path);
  };
  return withFiles(importers[from](resolve(file), read, resolve(zonesFolder), view, progress));
}

/** Writes the files that the configuration needs. */
export function withFiles({ yaml, notes, zones, files = [] }: Imported): ImportReport {
  if (yaml === null) return { yaml, notes };
  const refusals = writeImported(files);
  if (refusals.length === 0) return { yaml, notes, zones, written: files.map(({ path }) => path) };
  return { yaml: null, notes: [...notes, ...refusals.map((refusal) => ({ ...refusal, line: 0 }))] };
}
