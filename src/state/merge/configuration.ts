// SPDX-License-Identifier: Apache-2.0
/** Connects the merge with azimuth.yaml, on which steering and the settings of zones both depend. */

import type { DesiredState } from "../../steering/resource/types.ts";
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

/** `known` are the files that the caller's copy of the rows belongs to. */
export function readConfigPast(
  reader: StoreReader,
  scope: string,
  files: ConfigVersion,
  known?: StoredFiles,
): Past {
  return readPast(reader, scope, describeFile(files), { known });
}

/** Returns a warning if it is not certain which changes these files have seen. */
export function checkExportLine(reader: StoreReader, files: ConfigVersion): string[] {
  const lines = [STEERING_PAST_SCOPE, ZONES_PAST_SCOPE].flatMap((scope) => {
    const past = readConfigPast(reader, scope, files);
    if (hasLostLine(readKnownFiles(reader, scope), past, describeFile(files)))
      return lostLineText("the configuration");

    const isOfSteering = scope === STEERING_PAST_SCOPE;
    const isStale = isStaleExport(past, ({ zone, resources = [] }) =>
      isOfSteering ? resources.length > 0 : zone !== undefined,
    );
    return isStale ? staleExportText("this export") : [];
  });
  return [...new Set(lines)];
}
