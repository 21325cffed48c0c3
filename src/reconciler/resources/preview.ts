// SPDX-License-Identifier: Apache-2.0
/**
 * Previews what a new revision of the cluster's files, as by `apply`, would do to the steering
 * resources that were changed through the API: which changes it overrides, and which no longer fit.
 */

import { listText } from "../../base/common/list-text.ts";
import {
  describeSteeringConflicts,
  type Merged,
  mergeSteering,
} from "../../state/merge/steering/merge.ts";
import { isRolledPast } from "../../state/merge/steering/seen.ts";
import { findZoneByApex, isRollback, withZones } from "../../steering/resource/changes.ts";
import { CombineCache } from "../../steering/resource/overlay/combine.ts";
import {
  isChange,
  type Overrides,
  resourceKeyFromText,
  resourceText,
} from "../../steering/resource/overlay/keys.ts";
import { viewOfFiles } from "../../steering/resource/overlay/view.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import { extractWrittenRows } from "../../steering/resource/written.ts";
import type { NextRevision, RevisionEffects } from "../service-host/service.ts";
import { extractSteeredState } from "./prepare.ts";
import type { Present } from "./present.ts";

/**
 * Stands for the new revision. The next free number would not do: a withdrawn rollout may have had
 * it, and rows that were written during that rollout win against it.
 */
const NEW_REVISION = Number.MAX_SAFE_INTEGER;
const NAMED_MAX = 5;

/** `loaded` is the state of the files in force, without the zones of the API and of catalogs. */
export function previewRevision(
  { merged, overrides, context }: Omit<Present, "core" | "memory" | "staged">,
  loaded: DesiredState,
  next: NextRevision,
): RevisionEffects {
  const zonesOutsideFiles = [...merged.names.keys()]
    .filter((apex) =>
      [loaded, next.state].every((state) => findZoneByApex(state, apex) === undefined),
    )
    .flatMap((apex) => findZoneByApex(merged.files.state, apex) ?? []);
  const files = { ...next.state, written: extractWrittenRows(next.raw) };
  const state = withZones(files, zonesOutsideFiles);

  const after = mergeSteering(viewOfFiles(state), overrides, state.revision ?? NEW_REVISION, {
    ...context,
    cache: new CombineCache(),
  });

  const oldConflicts = new Set(describeSteeringConflicts(merged));
  return {
    overridden: after.overridden,
    broken: describeSteeringConflicts(after).filter((line) => !oldConflicts.has(line)),
    warnings: isRollback(state) ? warnOfKeptChanges(overrides, after) : [],
    steering: [extractSteeredState(merged), extractSteeredState(after)],
  };
}

/**
 * Warns of changes by API that a rollback leaves in force. Removing an exported change from the
 * files again gives the same files as a rollback, and the author may expect the change to be gone.
 */
function warnOfKeptChanges({ rows }: Overrides, { files, updates }: Merged): string[] {
  const kept = [...updates].flatMap(([text, row]) => {
    const isBackInForce = rows
      .get(text)
      ?.taken?.some((taken) => !taken.isAhead && isRolledPast(taken, files.state));
    return isBackInForce && row !== null && row.base !== null && isChange(row)
      ? resourceText(resourceKeyFromText(text))
      : [];
  });
  const reason =
    "the change made by API stays in force, because these files are older than it. Use `azimuth resource reset` to discard it";
  return kept.length === 0 ? [] : [`${listText(kept, NAMED_MAX)}: ${reason}`];
}
