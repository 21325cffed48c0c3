// SPDX-License-Identifier: Apache-2.0
/**
 * Connects the merge with azimuth.yaml, on which steering and the settings of zones both depend. `azimuth export` writes that
 * file with the changes by API in it, and with an "export line": a comment that names the version of the store (`exportPoint`).
 */

import type { DesiredState } from "../../steering/resource/types.ts";
import type { PastChange } from "../store/history-rows.ts";
import type { StoreReader } from "../store/reader.ts";
import {
  hasLostLine,
  isStaleExport,
  lostLineText,
  type Past,
  readKnownFiles,
  readPast,
  type StoredFiles,
  staleExportText,
} from "./past.ts";
import type { NextFile } from "./positions.ts";

/** The scopes of the store for past.ts. Each is merged in a transaction of its own, so each has its list of files. */
export const STEERING_PAST_SCOPE = "steering-past";
export const ZONES_PAST_SCOPE = "zones-past";

export type ConfigVersion = Pick<
  DesiredState,
  "fileDigest" | "exportPoint" | "revision" | "restores"
>;

function describeFile({
  fileDigest = "",
  exportPoint,
  revision,
  restores,
}: ConfigVersion): NextFile {
  return { digest: fileDigest, point: exportPoint, isRollback: restores !== undefined, revision };
}

/** A caller that keeps the rows in memory passes the list of files that it has read with them, since the store may be ahead. */
export function readConfigPast(
  reader: StoreReader,
  scope: string,
  files: ConfigVersion,
  known?: StoredFiles,
): Past {
  return readPast(reader, scope, describeFile(files), { known });
}

/** Whether these files replace an export, are new to the store, and have no export line. */
export function lacksExportLine(reader: StoreReader, scope: string, files: ConfigVersion): boolean {
  if (files.exportPoint !== undefined) return false;
  const known = readKnownFiles(reader, scope);
  return hasLostLine(known, readConfigPast(reader, scope, files, known), describeFile(files));
}

/**
 * Returns a warning if it is not certain which changes these files have seen: somebody has deleted their export line, or
 * they are an export that other files and further changes have overtaken.
 */
export function checkExportLine(reader: StoreReader, files: ConfigVersion): string[] {
  const lines = [STEERING_PAST_SCOPE, ZONES_PAST_SCOPE].flatMap((scope) => {
    if (lacksExportLine(reader, scope, files)) return lostLineText("the configuration");

    // An entry of the history of undo has `resources` if it changed steering, and `zone` if it changed settings.
    const concernsScope = ({ zone, resources = [] }: PastChange): boolean =>
      scope === STEERING_PAST_SCOPE ? resources.length > 0 : zone !== undefined;
    const isStale = isStaleExport(readConfigPast(reader, scope, files), concernsScope);
    return isStale ? staleExportText("this export") : [];
  });
  return [...new Set(lines)];
}
