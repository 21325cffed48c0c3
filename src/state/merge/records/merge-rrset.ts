// SPDX-License-Identifier: Apache-2.0
/** Merges the changes of one RRset with the next zone file. */

import type { RRset } from "../../../dns/zone/records.ts";
import { baseOf, describeBase, type RRsetRow } from "../../store/zone-rows.ts";
import { type Item, mergeItem, type Outcome } from "../changes.ts";
import type { Rules } from "../decide.ts";
import { applyDifference, type FieldPath, isSame, isSameAt, readField } from "../fields.ts";
import { decodePast } from "../past.ts";
import type { RRsetRows } from "./owners.ts";
import { RRsetValues } from "./rrset-values.ts";
import { rrsetText } from "./zone-file.ts";
import type { ZonePast } from "./zone-past.ts";

export interface Verdict {
  readonly key: string;
  /** The row in the store, if there is one. */
  readonly stored: RRsetRow | undefined;
  /** The row that is served in the place of the file's RRset, if any. It is `stored` itself if that needs no write. */
  readonly row: RRsetRow | undefined;
  /** What the API had set, if the file overrides it. It has no records for a deletion. */
  readonly lost?: RRset & { readonly isOnlyTtl: boolean };
  /** The past to store; null deletes it. Absent if it stays. */
  readonly pastText?: string | null;
}

/** `file`: the file wins in any case. `deletion`: the RRset must go. */
export type Winner = "file" | "deletion";

/** A deletion does not conflict with a new TTL. */
const isSlight: Rules["isSlight"] = ({ before, after }) =>
  readField(before, "data") === readField(after, "data");

/** `inFile` has no records if the file lacks the RRset. */
export function mergeRRset(
  past: ZonePast,
  rows: RRsetRows,
  inFile: RRset,
  winner?: Winner,
): Verdict {
  const { key, stored } = rows;
  const stagedBase = past.staged.get(key);
  const isUntouched = past.step.isEdit && stored?.base === baseOf(inFile) && !stagedBase;
  if (isUntouched && winner === undefined && baseOf(stored) !== stored.base)
    return { key, stored, row: stored };

  const values = new RRsetValues(inFile);
  const pastText = rows.pastText ?? (past.step.isEdit ? past.read(key) : null);
  const { item, current } = readItem(past, rows, inFile, values, pastText);

  // A change during the rollout of the file is newer than that file, and wins.
  const staged =
    stagedBase && winner !== "file"
      ? { before: values.fromBase(stagedBase), after: current }
      : null;
  const isWon = (path: FieldPath): boolean =>
    staged !== null && !isSameAt(path, staged.before, staged.after);
  const outcome = decide(past, item, { isOverridden: winner === "file", isWon });
  let value = staged ? applyDifference(outcome.value, staged) : outcome.value;
  if (winner === "deletion") value = null;

  const wanted = values.toRRset(outcome.wanted);
  const isLost = (field: string): boolean =>
    outcome.conflicts.some(([name = field]) => name === field) &&
    readField(value, field) !== readField(outcome.wanted, field);
  const lost = { ...wanted, isOnlyTtl: !isLost("data") };

  const row = isSame(value, item.inFile)
    ? undefined
    : { ...values.toRRset(value), ...describeBase(inFile) };
  const isKept = row && stored?.base === row.base && baseOf(stored) === baseOf(row);
  const nextText = past.encode(values.toStored(outcome.changes));
  return {
    key,
    stored,
    row: isKept ? stored : row,
    ...((isLost("data") || isLost("ttl")) && { lost }),
    ...(nextText !== pastText && { pastText: nextText }),
  };
}

/** `current` is what was served before this file, if the RRset has been changed. */
function readItem(
  past: ZonePast,
  { key, stored }: RRsetRows,
  rrsetInFile: RRset,
  values: RRsetValues,
  pastText: string | null,
) {
  const inFile = values.fromRRset(rrsetInFile);
  const current = stored ? values.fromRRset(stored) : null;
  const exported = past.atExport.get(key);
  const exportedValue = exported ? values.fromRRset(exported) : inFile;
  const changes = values.fromStored(decodePast(pastText));

  // Only the row of an RRset that the file lacks is ever deleted by a request.
  const isDeleted = stored === undefined && past.deletedKeys.has(key);
  const row =
    stored || isDeleted
      ? { before: stored ? values.fromBase(stored) : null, after: current }
      : undefined;
  // Where it is not known what the export had, the file stands in for that, so the later change stays.
  const isUnexported = past.step.exportedAt !== undefined && past.isUnexported(rrsetInFile);
  const isLater = exported !== undefined || isUnexported;
  const atExport = isLater ? { value: isUnexported ? inFile : exportedValue } : undefined;
  const item: Item = { past: changes, row, inFile, atExport };
  return { item, current };
}

/** If the records are overridden, so is their TTL. */
function decide({ step, losesFile }: ZonePast, item: Item, rules: Rules): Outcome {
  const outcome = mergeItem(step, item, { ...rules, isSlight, hasNoFile: losesFile });
  const hasLostData = outcome.conflicts.some(([field]) => field === "data");
  if (!hasLostData || isSame(outcome.value, item.inFile)) return outcome;
  return mergeItem(step, item, { ...rules, isSlight, isOverridden: true });
}

/** Describes an overridden change as "name TYPE", with the TTL if only that is lost. */
export function describeOverride(lost: NonNullable<Verdict["lost"]>): string {
  return lost.isOnlyTtl ? `${rrsetText(lost)} (only the TTL ${lost.ttl})` : rrsetText(lost);
}
