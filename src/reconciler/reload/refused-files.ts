// SPDX-License-Identifier: Apache-2.0
/**
 * Lists the certificates, secrets, databases and lists that cannot be used, for the status and the
 * metrics.
 *
 * The previous content usually stays in force, so a problem would show only at a restart, or when
 * the data is too old. The metric also has a sample, 0, for each valid file. So an alert can
 * distinguish a repaired file from one that is not used any more.
 */

import { severityOf } from "../../base/common/faults.ts";
import { type Family, family } from "../../runtime/telemetry/metrics.ts";
import { listCredentialFiles } from "../../state/config/credential-files.ts";
import { listMapFiles } from "../../state/config/load.ts";
import type { CoreView } from "../core/state.ts";
import type { ConfigurationState } from "./config-state.ts";

/** The errors of each file, by path. The list is empty for a valid file. */
export type RefusedFiles = ReadonlyMap<string, readonly string[]>;

export function listRefusedFiles(
  { loaded, credentialFaults }: Pick<ConfigurationState, "loaded" | "credentialFaults">,
  { maps }: Pick<CoreView, "maps">,
): RefusedFiles {
  const paths = [...listCredentialFiles(loaded), ...loaded.state.maps.flatMap(listMapFiles)];
  const files = new Map<string, readonly string[]>(paths.map((file) => [file, []]));

  const ofMaps = [...maps.values()].flatMap(({ faults }) => faults);
  for (const fault of [...credentialFaults, ...ofMaps]) {
    if (severityOf(fault) !== "error") continue;
    const { file } = fault.place;
    const details = files.get(file) ?? [];
    // Several maps may have one database.
    if (!details.includes(fault.detail)) files.set(file, [...details, fault.detail]);
  }
  return files;
}

export function refusedFileWarnings(files: RefusedFiles): readonly string[] {
  return [...files].flatMap(([file, details]) =>
    details.map((detail) => (detail.includes(file) ? detail : `${file}: ${detail}`)),
  );
}

export function refusedFileFamily(files: RefusedFiles): Family {
  return family(
    "azimuth_file_refused",
    [...files].map(([file, details]) => ({
      labels: { file },
      value: details.length === 0 ? 0 : 1,
    })),
  );
}
