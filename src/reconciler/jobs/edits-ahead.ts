// SPDX-License-Identifier: Apache-2.0
/**
 * Edits a zone by the rows of a change while the writer of the store waits for the disk. The edit is
 * then ready when the change is durable.
 *
 * Invariant
 *   stored-first   A prepared edit is only used for the same rows, read back from the store, and for
 *                  the same served version. So rows that never reach the disk are never served.
 */
import { sameOctets } from "../../base/common/octets.ts";
import { currentEpoch } from "../../serving/table/publish.ts";
import type { Row } from "../../state/store/transaction.ts";
import { apexOfRow } from "../../state/store/zone-rows.ts";
import { editRowsVerified, isQuickEdit, type RowEdit, type RowsJob } from "../compile/row-edit.ts";
import { sourceInForce } from "./parts.ts";
import type { RowParts } from "./wanted-rows.ts";

export interface EditsAhead {
  /** Drops the edits of the last call. */
  prepare(rows: readonly Row[]): void;
  /** Returns null unless the edit for these stored rows is prepared. */
  take(apex: string, rows: RowsJob["rows"]): RowEdit | null;
}

interface PreparedEdit {
  readonly job: RowsJob;
  /** The number of the table that it builds on. */
  readonly epoch: number;
  readonly edit: RowEdit;
}

export function createEditsAhead(parts: RowParts): EditsAhead {
  const prepared = new Map<string, PreparedEdit>();
  const readEpoch = (): number => currentEpoch(parts.publisher.memory.control);

  return {
    prepare(rows) {
      prepared.clear();
      for (const [apex, ofZone] of Map.groupBy(rows, apexOfRow)) {
        if (apex === null) continue;
        const result = editIdleZone(parts, apex, ofZone);
        if (result !== null) prepared.set(apex, { ...result, epoch: readEpoch() });
      }
    },
    take(apex, rows) {
      const found = prepared.get(apex);
      prepared.delete(apex);
      if (found === undefined) return null;

      const { job, epoch, edit } = found;
      const isSameVersion = epoch === readEpoch() && job.basis === parts.bases.served.get(apex);
      return isSameVersion && areSameRows(job.rows, rows) ? edit : null;
    },
  };
}

/**
 * Takes the zone's counts of the names below each name, which are null until an edit needs them. An
 * edit changes them in place, so they would be wrong if its result is dropped.
 */
export function takeChildren({ bases }: RowParts, apex: string): RowsJob["children"] {
  const children = bases.children.get(apex) ?? { counts: null };
  bases.children.delete(apex);
  return children;
}

/** Returns null if the zone has other work, or the edit is not quick or is refused. */
function editIdleZone(parts: RowParts, apex: string, written: readonly Row[]) {
  const basis = parts.bases.served.get(apex);
  const isBusy = parts.queue.isWorking(apex) || Boolean(parts.queue.works.get(apex)?.rows);
  const inForce = isBusy ? null : sourceInForce(parts, apex);
  if (basis === undefined || inForce === null) return null;

  const rows = new Map(written.map((row) => [row.key, row]));
  const job = { inForce, basis, rows, children: takeChildren(parts, apex) };
  try {
    const edit = isQuickEdit(job) ? editRowsVerified(job) : null;
    return edit && { job, edit };
  } catch {
    // The job for the stored rows meets the same failure, and handles it.
    return null;
  }
}

function areSameRows(a: RowsJob["rows"], b: RowsJob["rows"]): boolean {
  const isInOther = ({ key, value, version }: Row): boolean => {
    const other = b.get(key);
    if (other?.version !== version) return false;
    return value && other.value ? sameOctets(value, other.value) : value === other.value;
  };
  return a.size === b.size && a.values().every(isInOther);
}
