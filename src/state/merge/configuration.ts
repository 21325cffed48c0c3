// SPDX-License-Identifier: Apache-2.0
/** Connects the merge with azimuth.yaml, on which steering and the settings of zones both depend. */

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

function describeFile(files: ConfigVersion): NextFile {
  const { fileDigest = "", exportPoint, revision, restores: restoredRevision } = files;
  const isRollback = restoredRevision !== undefined;
  return { digest: fileDigest, point: exportPoint, isRollback, revision };
}

/** A caller with cached rows passes the `known` files that it has read with them. The store may have a later merge by now. */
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
  const warnings = new Set<string>();
  for (const scope of [STEERING_PAST_SCOPE, ZONES_PAST_SCOPE]) {
    // An entry of the history has `resources` if it changed steering, and `zone` if it changed settings.
    const concernsScope = ({ zone, resources = [] }: PastChange): boolean =>
      scope === STEERING_PAST_SCOPE ? resources.length > 0 : zone !== undefined;
    if (lacksExportLine(reader, scope, files)) warnings.add(lostLineText("the configuration"));
    else if (isStaleExport(readConfigPast(reader, scope, files), concernsScope))
      warnings.add(staleExportText("this export"));
  }
  return [...warnings];
}
