// SPDX-License-Identifier: Apache-2.0
/**
 * Previews what a new revision of the cluster's files, as by `apply`, would do to the steering
 * resources that were changed through the API: which changes it overrides, and which no longer fit.
 */

import { returnedText } from "../../state/merge/past.ts";
import {
  describeSteeringConflicts,
  listOverridden,
  type Merged,
  mergeSteering,
} from "../../state/merge/steering/merge.ts";
import { findZoneByApex, isRollback, withZones } from "../../steering/resource/changes.ts";
import { CombineCache } from "../../steering/resource/overlay/combine.ts";
import {
  isChange,
  resourceKeyFromText,
  resourceText,
} from "../../steering/resource/overlay/keys.ts";
import { viewOfFiles } from "../../steering/resource/overlay/view.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import { extractWrittenRows } from "../../steering/resource/written.ts";
import type { NextRevision, RevisionEffects } from "../service-host/service.ts";
import { extractSteeredState } from "./prepare.ts";
import type { Present } from "./present.ts";

/** `loaded` is the state of the files in force, without the zones of the API and of catalogs. */
export function previewRevision(
  { merged, overrides, context, reader }: Omit<Present, "core" | "memory" | "staged">,
  loaded: DesiredState,
  next: NextRevision,
): RevisionEffects {
  // Zones of the API and of catalogs outlast the revision, and their steered names would look broken without them.
  const zonesOutsideFiles = [...merged.names.keys()]
    .filter((apex) =>
      [loaded, next.state].every((state) => findZoneByApex(state, apex) === undefined),
    )
    .flatMap((apex) => findZoneByApex(merged.files.state, apex) ?? []);
  const files = { ...next.state, written: extractWrittenRows(next.raw) };
  const state = withZones(files, zonesOutsideFiles);

  const ownContext = { ...context, cache: new CombineCache() };
  const after = mergeSteering(viewOfFiles(state), overrides, ownContext, reader);

  const oldConflicts = new Set(describeSteeringConflicts(merged));
  return {
    overridden: listOverridden(after),
    broken: describeSteeringConflicts(after).filter((line) => !oldConflicts.has(line)),
    warnings: isRollback(state) ? warnOfKeptChanges(merged, after) : [],
    steering: [extractSteeredState(merged), extractSteeredState(after)],
  };
}

/**
 * Warns of changes by API that a rollback leaves in force. Example: the API adds a POP, and an operator copies it into
 * the files and later removes it there. The files now equal their earlier version, which counts as a rollback, so the POP
 * stays. There is no warning if the two versions come from different exports (`exportPoint`).
 */
export function warnOfKeptChanges(present: Merged, { updates, files }: Merged): string[] {
  if (files.state.exportPoint !== present.files.state.exportPoint) return [];

  const kept = [...updates].flatMap(([text, row]) => {
    const isBackInForce = row !== null && isChange(row) && !present.rows.has(text);
    return isBackInForce ? resourceText(resourceKeyFromText(text)) : [];
  });
  if (kept.length === 0) return [];
  return [`${returnedText(kept)}. Use \`azimuth resource reset\` to discard it`];
}
