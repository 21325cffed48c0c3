// SPDX-License-Identifier: Apache-2.0
/** What a revision would do to the steering resources that were changed by API. */

import { listText } from "../../base/common/list-text.ts";
import { conflictLines, type Merged, merge } from "../../state/merge/steering/merge.ts";
import { isRolledPast } from "../../state/merge/steering/seen.ts";
import { isRollback, withZones, zoneAt } from "../../steering/resource/changes.ts";
import { CombineCache } from "../../steering/resource/overlay/combine.ts";
import {
  isChange,
  keyOf,
  type Overrides,
  resourceText,
} from "../../steering/resource/overlay/keys.ts";
import { viewOfFiles } from "../../steering/resource/overlay/view.ts";
import type { DesiredState } from "../../steering/resource/types.ts";
import { writtenRows } from "../../steering/resource/written.ts";
import type { NextRevision, RevisionEffects } from "../service-host/service.ts";
import { type Present, steeredPart } from "./prepare.ts";

/** Not the next number, which a withdrawn rollout may have had: rows win against that revision alone. */
const NEW_REVISION = Number.MAX_SAFE_INTEGER;
const NAMED_MAX = 5;

/** `loaded`: what the files in force say, without the zones of the API and of catalogs. */
export function previewRevision(
  { merged, overrides, context }: Omit<Present, "core" | "memory" | "staged">,
  loaded: DesiredState,
  next: NextRevision,
): RevisionEffects {
  const put = [...merged.names.keys()]
    .filter((apex) => [loaded, next.state].every((state) => zoneAt(state, apex) === undefined))
    .flatMap((apex) => zoneAt(merged.files.state, apex) ?? []);
  const files = { ...next.state, written: writtenRows(next.raw) };
  const state = withZones(files, put);
  const after = merge(viewOfFiles(state), overrides, state.revision ?? NEW_REVISION, {
    ...context,
    cache: new CombineCache(),
  });
  const known = new Set(conflictLines(merged));
  return {
    overridden: after.overridden,
    broken: conflictLines(after).filter((line) => !known.has(line)),
    warnings: isRollback(state) ? keptChanges(overrides, after) : [],
    steering: [steeredPart(merged), steeredPart(after)],
  };
}

/** Taking a copy out of the files again gives the files of a rollback, and its author may expect a removal. */
function keptChanges({ rows }: Overrides, { files, updates }: Merged): string[] {
  const kept = [...updates].flatMap(([text, row]) => {
    const isBack = rows
      .get(text)
      ?.taken?.some((one) => !one.isAhead && isRolledPast(one, files.state));
    return isBack && row !== null && row.base !== null && isChange(row)
      ? resourceText(keyOf(text))
      : [];
  });
  const reason =
    "the change made by API stays in force, because these files are older than it. Use `azimuth resource reset` to discard it";
  return kept.length === 0 ? [] : [`${listText(kept, NAMED_MAX)}: ${reason}`];
}
