// SPDX-License-Identifier: Apache-2.0
/** Merges the changes of one RRset with the next zone file, as an item whose values rrset-values.ts makes. */

import type { RRset } from "../../../dns/zone/records.ts";
import { baseOf, describeBase, type RRsetRow } from "../../store/zone-rows.ts";
import { type Item, mergeItem, type Outcome } from "../changes.ts";
import type { Rules } from "../decide.ts";
import { applyDifference, hasConflictIn, isSame, isSameAt, readField } from "../fields.ts";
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

/** Forces the result: the RRset of the file is served, or none at all. */
export type Winner = "file" | "deletion";

/** `inFile` has no records if the file lacks the RRset. */
export function mergeRRset(
  past: ZonePast,
  rows: RRsetRows,
  inFile: RRset,
  winner?: Winner,
): Verdict {
  const { key, stored } = rows;
  const beforeRollout = past.beforeRollout.get(key);
  const isUntouched =
    past.step.isEdit && stored?.base === baseOf(inFile) && !beforeRollout && winner === undefined;
  // `baseOf` is the digest of an RRset. A row with the digest of its own base is needless, and the merge below deletes it.
  if (isUntouched && baseOf(stored) !== stored.base) return { key, stored, row: stored };

  const values = new RRsetValues(inFile);
  // For an edit, the pasts have not been scanned.
  const pastText = rows.pastText ?? (past.step.isEdit ? past.read(key) : null);
  const item = readItem(past, rows, inFile, values, pastText);

  // A change during the rollout of the file is newer than that file, and wins.
  const inRollout =
    beforeRollout && winner !== "file"
      ? { before: values.fromBase(beforeRollout), after: item.row?.after ?? null }
      : null;
  const outcome = mergeRecordsAndTtl(past, item, {
    isOverridden: winner === "file",
    isWonInRollout: (path) =>
      inRollout !== null && !isSameAt(path, inRollout.before, inRollout.after),
  });
  const merged = inRollout ? applyDifference(outcome.value, inRollout) : outcome.value;
  const served = winner === "deletion" ? null : merged;

  const lost = findLost(values, outcome, served);
  const row = isSame(served, item.inFile)
    ? undefined
    : { ...values.toRRset(served), ...describeBase(inFile) };
  const isAsStored = row && stored?.base === row.base && baseOf(stored) === baseOf(row);
  const nextText = past.encode(values.toStored(outcome.changes));
  return {
    key,
    stored,
    row: isAsStored ? stored : row,
    ...(lost && { lost }),
    ...(nextText !== pastText && { pastText: nextText }),
  };
}

function readItem(
  past: ZonePast,
  { key, stored }: RRsetRows,
  rrsetInFile: RRset,
  values: RRsetValues,
  pastText: string | null,
): Item {
  const inFile = values.fromRRset(rrsetInFile);
  const inStore = stored ? values.fromRRset(stored) : null;
  const exported = past.atExport.get(key);
  // Where it is not known what the export had, the file stands in for that, so the later change stays.
  const exportedValue = exported ? values.fromRRset(exported) : inFile;
  const changes = values.fromStored(decodePast(pastText));

  let row: Item["row"];
  if (stored) row = { before: values.fromBase(stored), after: inStore };
  // A request deletes a row only if the file lacks the RRset too.
  else if (past.deletedKeys.has(key)) row = { before: null, after: null };

  let atExport: Item["atExport"];
  // An export omits ACME challenges and steered RRsets. It has not seen their changes, so their absence is no removal.
  const isLeftOut = past.step.exportedAt !== undefined && past.isUnexported(rrsetInFile);
  if (isLeftOut) atExport = { value: inFile };
  else if (past.atExport.has(key)) atExport = { value: exportedValue };

  return { past: changes, row, inFile, atExport };
}

/** If the records are overridden, so is their TTL. */
function mergeRecordsAndTtl({ step, losesFile }: ZonePast, item: Item, rules: Rules): Outcome {
  const outcome = mergeItem(step, item, { ...rules, isSlight, hasNoFile: losesFile });
  const hasLostData = outcome.conflicts.some(([field]) => field === "data");
  if (!hasLostData || isSame(outcome.value, item.inFile)) return outcome;
  return mergeItem(step, item, { ...rules, isSlight, isOverridden: true });
}

/** A deletion does not conflict with a new TTL. */
const isSlight: Rules["isSlight"] = ({ before, after }) =>
  readField(before, "data") === readField(after, "data");

function findLost(values: RRsetValues, { wanted, conflicts }: Outcome, served: unknown) {
  const isLost = (field: string): boolean =>
    hasConflictIn(conflicts, field) && readField(served, field) !== readField(wanted, field);
  if (!isLost("data") && !isLost("ttl")) return undefined;
  return { ...values.toRRset(wanted), isOnlyTtl: !isLost("data") };
}

/** Describes an overridden change as "name TYPE", with the TTL if only that is lost. */
export function describeOverride(lost: NonNullable<Verdict["lost"]>): string {
  return lost.isOnlyTtl ? `${rrsetText(lost)} (only the TTL ${lost.ttl})` : rrsetText(lost);
}
