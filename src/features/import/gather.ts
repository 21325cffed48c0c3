// SPDX-License-Identifier: Apache-2.0
/**
 * The last step of an import. `apply` sends only files below the folder of the configuration, which
 * it must name by relative paths. So zone files that are elsewhere are copied there.
 */

import { isAbsolute, relative, sep } from "node:path";
import { isMap, parseDocument, type YAMLMap } from "yaml";
import type { ImportedFile } from "./draft.ts";
import { writeImported } from "./files.ts";
import type { ImportReport } from "./offline.ts";
import { copyFileTree, listIncludes, readFileTree } from "./zone-copies.ts";

/** `home` is the folder in which the operator saves the configuration. */
export function gatherZoneFiles(
  report: ImportReport,
  home: string,
  zonesFolder: string,
): ImportReport {
  const isAtHome = (file: string): boolean =>
    [home, zonesFolder].some((folder) => relative(folder, file).split(sep)[0] !== "..");
  const document = parseDocument(report.yaml!);
  const copies = new Map<string, ImportedFile>();

  for (const { value: zone } of (document.get("zones") as YAMLMap).items) {
    const file = isMap(zone) ? zone.get("file") : undefined;
    const tree = typeof file === "string" ? readFileTree(file) : null;
    if (!isMap(zone) || typeof file !== "string" || tree === null) continue;

    const canStay =
      tree.keys().every(isAtHome) && !listIncludes(tree).some(({ path }) => isAbsolute(path));
    const files = canStay ? [] : copyFileTree(tree, zonesFolder);
    for (const copy of files) copies.set(copy.path, copy);
    zone.set("file", relative(home, files[0]?.path ?? file));
  }

  const refusals = writeImported([...copies.values()]).map((refusal) => ({ ...refusal, line: 0 }));
  if (refusals.length > 0) return { yaml: null, notes: [...report.notes, ...refusals] };

  const text = "the zone files are copied here, so later edits of the originals have no effect";
  const copied = { file: zonesFolder, line: 0, text, effect: { kind: "none" } } as const;
  return {
    ...report,
    yaml: document.toString({ lineWidth: 0 }),
    notes: copies.size === 0 ? report.notes : [...report.notes, copied],
    written: [...new Set([...(report.written ?? []), ...copies.keys()])],
  };
}
