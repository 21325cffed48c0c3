// SPDX-License-Identifier: Apache-2.0
/**
 * Merges the rows of a request with the files: with those in force, which may refuse the request,
 * and with the staged ones, which may undo it. `overrides` are the rows as stored, `merged.rows` those that apply to
 * the files in force, and `merged.updates` the rewrites of stored rows that these files still need.
 */

import { listText } from "../../base/common/list-text.ts";
import { listWantedCopies, type Merged, mergeSteering } from "../../state/merge/steering/merge.ts";
import { applySteeringRows, planSteeringWrites } from "../../state/store/steering-rows.ts";
import { findZoneByApex } from "../../steering/resource/changes.ts";
import { CombineCache, combineView } from "../../steering/resource/overlay/combine.ts";
import {
  keyText,
  type Override,
  pathOfKey,
  resourceKeyFromPath,
  resourceKeyFromText,
  resourceText,
} from "../../steering/resource/overlay/keys.ts";
import { findValueInView, type View, withOverrides } from "../../steering/resource/overlay/view.ts";
import { type Path, pathText } from "../../steering/resource/place.ts";
import { lostToRolloutText } from "../../steering/resource/staged.ts";
import type { Edit } from "./edit-rows.ts";
import type { Present } from "./present.ts";
import { type Refused, type ResourceChange, refused } from "./types.ts";

export const NOT_VALID = "The change is not valid. Nothing has changed.";

/**
 * Merges the edited rows into what will be served. Only an edit of the files may make resources held or rows suspended: a
 * change by API that would need this is refused.
 */
export function mergeEdit(
  present: Present,
  files: View,
  { rows: edited, held }: Edit,
  changes: readonly ResourceChange[],
): Merged | Refused {
  const { merged, overrides, context } = present;
  // In `edited` a null deletes a row; `with` takes undefined for that.
  const rows = merged.rows.with([...edited].map(([text, row]) => [text, row ?? undefined]));
  const suspended = new Map(merged.suspended);
  for (const text of edited.keys()) suspended.delete(text);

  const view = withOverrides(files, rows, held);
  const combined = combineView(files, view, context, [...edited.keys()]);
  if (combined.errors.length > 0) {
    // An error of shape lies within one resource, such as an unknown field. The others are found across resources.
    const status = combined.errors.some(({ isShape }) => isShape) ? 400 : 422;
    const errors = combined.errors.map(({ path, detail }) => ({ field: pathText(path), detail }));
    const paths = combined.errors.map(({ path }) => path);
    const inUse = status === 422 ? refuseDeletionInUse(changes, combined.view, paths) : null;
    return inUse ?? refused(status, NOT_VALID, errors);
  }

  const next: Merged = { ...merged, ...combined, files, rows, held, suspended };
  if (held.size + suspended.size === 0) return next;

  // The change may end a conflict with the files, so everything is merged again. It is refused if
  // that suspends a row that was not suspended before.
  const writes = planSteeringWrites(
    overrides,
    new Map([...merged.updates, ...edited]),
    listWantedCopies(next),
  );
  const remerged = mergeSteering(files, applySteeringRows(overrides, writes), context);
  const errors = [...remerged.suspended]
    .filter(([text]) => !suspended.has(text))
    .map(([text, { reason }]) => ({
      field: pathText(pathOfKey(resourceKeyFromText(text))),
      detail: reason,
    }));
  return errors.length === 0 ? remerged : refused(422, NOT_VALID, errors);
}

/** The most users of a resource that a refusal lists. */
const NAMED_MAX = 5;

/**
 * Explains the errors of a request that only deletes one resource: each is at a reference to it.
 * The general check would word them as for a file, such as `there is no POP "sin"`, which sounds as
 * if the deletion had the wrong id.
 */
function refuseDeletionInUse(
  changes: readonly ResourceChange[],
  after: View,
  errorPaths: readonly Path[],
): Refused | null {
  const [deleted, other] = changes;
  if (deleted === undefined || other !== undefined || findValueInView(after, deleted) !== null)
    return null;
  // Nothing refers to these kinds, so their errors have other causes.
  if (deleted.kind === "endpoints" || deleted.kind === "names") return null;

  const title = resourceText(deleted);
  const users = errorPaths.map((path) => {
    const user = resourceKeyFromPath(path);
    return user === null ? pathText(path) : resourceText(user);
  });
  const errors = errorPaths.map(pathText).map((field) => ({
    field,
    detail: `${field}: refers to the ${title}`,
  }));
  const named = listText([...new Set(users)], NAMED_MAX);
  const detail = `Cannot delete the ${title}: it is used by ${named}. Change or delete these first.`;
  return refused(422, detail, errors);
}

/**
 * Merges the rows with the staged revision, the one that is being rolled out. Warns of each change
 * that would be lost once that revision is in force. `next` is what will be served now, and `rows`
 * are the rows to be written.
 */
export function warnOfRolloutLosses(
  { staged, context, overrides, reader }: Present,
  changes: readonly ResourceChange[],
  next: Merged,
  rows: ReadonlyMap<string, Override | null>,
): string[] {
  if (staged === null) return [];

  // The staged files lack the zones of the API. src/reconciler/live-review/rollout.ts checks the
  // names in those.
  const isKnown = ({ kind, parent }: ResourceChange): boolean =>
    kind !== "names" || findZoneByApex(staged.files.state, parent) !== undefined;
  // A reset asks for whatever the files have, so it cannot be lost.
  const keys = changes.filter((key) => isKnown(key) && !key.reset);
  if (keys.length === 0) return [];

  const writes = planSteeringWrites(overrides, rows, listWantedCopies(next));
  const written = { ...overrides, ...applySteeringRows(overrides, writes) };
  const ownContext = { ...context, cache: new CombineCache() };
  const after = mergeSteering(staged.files, written, ownContext, reader);

  return keys.flatMap((key) => {
    const subject = `the ${resourceText(key)}`;
    const willExist = findValueInView(after.view, key) !== null;
    if (findValueInView(next.view, key) === null)
      return willExist ? lostToRolloutText(`restores ${subject}`) : [];
    if (!willExist) return lostToRolloutText(`removes ${subject}`);

    const isLost = after.conflicts.has(keyText(key)) || after.suspended.has(keyText(key));
    return isLost ? lostToRolloutText(`replaces ${subject}`) : [];
  });
}
