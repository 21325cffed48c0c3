// SPDX-License-Identifier: Apache-2.0
/**
 * The verdict on the run-time changes of one RRset, and the merge of a single change with the file.
 * The head of judge-rrset.ts explains the words.
 */

import type { RRset } from "../../../dns/zone/records.ts";
import { baseOf, type RRsetRow } from "../../store/zone-rows.ts";
import type { ZonePast } from "./past.ts";
import { mergeRRset } from "./rrset.ts";
import type { FileOrigin, Taken } from "./seen.ts";

export interface Verdict {
  /**
   * The change. With the fate `counts` it is already merged with the file, which is its new base.
   */
  readonly row: RRsetRow;
  /**
   * `counts`: the row is served. `absorbed`: the file contains the change, so no row is needed.
   * `overridden`: the file conflicts with the change, and wins.
   */
  readonly fate: "counts" | "absorbed" | "overridden";
  /** The TTL of the change, if the file has overridden only that. */
  readonly lostTtl?: number | undefined;
  /** A change that had no row because the last file agreed with it, and that this file overrides. */
  readonly lostChange?: RRsetRow;
  /** The row as the store has it. Missing for a change that a file had taken up. */
  readonly stored?: RRsetRow | undefined;
  /** The changes of this RRset that are to be remembered. */
  readonly taken?: readonly Taken[];
  /**
   * The changes that were remembered before this merge, as stored text (past.ts); null if there
   * were none.
   */
  readonly takenText?: string | null;
  /** `taken` is unchanged, so it need not be encoded again. */
  readonly isUntouched?: true;
}

/**
 * The facts about the changed file and about the history of its zone. These decide the most:
 * `serial` is that of the changed file, and `fileSerial` that of the file before it; null means no
 * file. `known` is set if the changed file has been in force before. `later` has the RRsets that
 * were changed while this file was being rolled out, and `exported.later` those changed after it
 * was exported.
 */
export interface MergeContext extends ZonePast, FileOrigin {}

/** False for a row that equals its base. */
export const isChange = (row: RRsetRow): boolean => baseOf(row) !== row.base;

/** Whether the file wins a conflict, even one only about the TTL. */
export function isOverride({ fate, lostTtl, lostChange }: Verdict): boolean {
  return fate === "overridden" || lostTtl !== undefined || lostChange !== undefined;
}

/** The remembered changes of a verdict, without those that are ahead of the file. */
export const withoutAhead = ({ taken = [] }: Verdict): Taken[] =>
  taken.filter(({ isAhead }) => !isAhead);

/** Merges one change with the file's RRset. The file wins a conflict, unless `rowWins` is set. */
export function mergeWithFile(
  row: RRsetRow,
  inFile: RRset,
  ttls: readonly number[],
  rowWins: boolean,
): Verdict {
  const { rrset, conflict } = mergeRRset(row, inFile, ttls, rowWins ? "row" : "other");
  if (conflict === "data" && !rowWins) return { row, fate: "overridden" };

  const lostTtl = conflict === "ttl" && !rowWins ? row.ttl : undefined;
  const base = baseOf(inFile);
  if (baseOf(rrset) === base) return { row, fate: "absorbed", lostTtl };

  // If nothing has changed, `row` itself is returned. By that identity the caller sees that the
  // store needs no write.
  const merged = rrset === row && base === row.base ? row : { ...rrset, base };
  return { row: merged, fate: "counts", lostTtl };
}
