// SPDX-License-Identifier: Apache-2.0
/**
 * Settles all steering overrides, the store's rows of changes by API: brings them up to date with
 * the configuration files. settle-row.ts decides for each row, and its head explains the fields
 * `value`, `base`, `taken` and `other`. This file adds the rules by which an endpoint depends on
 * its pool. Rows are kept in immutable pages, and pages that cannot be out of date are skipped.
 * `remembered` caches a function by its argument.
 */

import {
  entriesOf,
  lookUp,
  overlaps,
  type PackedMap,
  type Page,
} from "../../../base/common/packed-map.ts";
import { remembered } from "../../../base/common/remembered.ts";
import { createPageSearch } from "../../../base/common/sorted-list.ts";
import { findZoneByApex } from "../../../steering/resource/changes.ts";
import {
  isChange,
  keyText,
  type Override,
  type ResourceKey,
  resourceKeyFromText,
} from "../../../steering/resource/overlay/keys.ts";
import { RowMap } from "../../../steering/resource/overlay/row-map.ts";
import { type Sections, type View, writtenName } from "../../../steering/resource/overlay/view.ts";
import { toPackedNames } from "../../../steering/resource/steered-names.ts";
import type { DesiredState, SteeredNames } from "../../../steering/resource/types.ts";
import { canonicalText, type WrittenSection } from "../../../steering/resource/written.ts";
import { hasCurrentFlags, poolKeyText, settleRow } from "./settle-row.ts";

export interface Settled {
  /** The rows that apply. */
  readonly rows: RowMap<Override>;
  /**
   * Rows that change nothing, and are kept only for a rollback. The exceptions stay in `rows`:
   * those with a note, and those of existing steered names, so that the pages of `rows` need not be
   * copied.
   */
  readonly resting: ReadonlyMap<string, Override>;
  /**
   * The keys of "mixed" rows: the merge has combined fields of the API and of the files, and the
   * result has not been validated yet.
   */
  readonly mixed: ReadonlySet<string>;
  /** Rows that have lost a conflict. */
  readonly conflicting: ReadonlySet<string>;
  /** The writes for the store; null deletes a row. */
  readonly updates: ReadonlyMap<string, Override | null>;
  /** One message for each change by API that the files override. */
  readonly overridden: readonly string[];
  /** Rows that were made for a later revision, and do not count yet. */
  readonly early: readonly string[];
}

/**
 * Settles the `stored` rows. `revision` is that of the files, in a cluster. `unfit` has the keys of
 * mixed rows that were found invalid, so that the files win. `inExport` has the keys of the rows
 * that these files were exported with.
 */
export function settleOverrides(
  files: View,
  stored: ReadonlyMap<string, Override>,
  revision: number | undefined,
  unfit: ReadonlySet<string> = new Set(),
  inExport: ReadonlySet<string> = new Set(),
): Settled {
  const storedRows = RowMap.from(stored);
  const settling: Settling = {
    files,
    revision,
    unfit,
    storedRows,
    activeRows: new Map(),
    resting: new Map(),
    updates: new Map(),
    conflictMessages: new Map(),
    mixed: new Set(),
    early: [],
  };

  // `storedRows.others` has all rows but those of steered names. An unfit row may look up to date,
  // so with unfit rows none is skipped.
  const staleOthers =
    unfit.size > 0 ? storedRows.others : findStaleRowSearch(files.sections)(storedRows.others.list);
  const entries = [...staleOthers, ...listNamesToSettle(files, storedRows)].sort(endpointsLast);
  for (const [rowKey, row] of entries) settleAndRecordRow(settling, rowKey, row);

  const { activeRows, resting, updates, conflictMessages, mixed, early } = settling;
  const conflicting = new Set(conflictMessages.keys());
  // An edit of a row that the export was written with is not reported.
  const overridden = [...conflictMessages].flatMap(([rowKey, line]) =>
    inExport.has(rowKey) ? [] : line,
  );
  overridden.sort();
  return {
    rows: storedRows.with(activeRows),
    resting,
    mixed,
    conflicting,
    updates,
    overridden,
    early,
  };
}

interface Settling {
  readonly files: View;
  readonly revision: number | undefined;
  readonly unfit: ReadonlySet<string>;
  readonly storedRows: RowMap<Override>;
  /** Undefined for a row that does not apply. */
  readonly activeRows: Map<string, Override | undefined>;
  readonly resting: Map<string, Override>;
  readonly updates: Map<string, Override | null>;
  readonly conflictMessages: Map<string, string>;
  readonly mixed: Set<string>;
  readonly early: string[];
}

function settleAndRecordRow(settling: Settling, rowKey: string, before: Override): void {
  const { files, revision, unfit, storedRows } = settling;
  const key = resourceKeyFromText(rowKey);
  const poolDeletion = findPoolDeletion(settling, key, before);
  // The files win if an endpoint has no pool, if the row is an invalid mix, or if the deletion of
  // its pool has lost a conflict.
  const fits = hasPool(settling, key) && !unfit.has(rowKey) && poolDeletion !== "overridden";
  const context = { files, key, revision, fits, rows: storedRows };
  const { row, update, line, isEarly, isMixed } = settleRow(context, before);

  const rests = row !== undefined && isResting(key, row, poolDeletion !== null);
  settling.activeRows.set(rowKey, rests ? undefined : row);
  if (rests) settling.resting.set(rowKey, row);
  if (update !== undefined) settling.updates.set(rowKey, update);
  // For an endpoint that was deleted with its pool, the pool's row reports the conflict.
  if (line !== undefined && poolDeletion === null) settling.conflictMessages.set(rowKey, line);
  if (isEarly) settling.early.push(rowKey);
  if (isMixed) settling.mixed.add(rowKey);
}

/** Whether the pool of an endpoint exists. True for any other kind of resource. */
function hasPool({ files, activeRows }: Settling, key: ResourceKey): boolean {
  if (key.kind !== "endpoints") return true;
  return files.sections.pools.has(key.parent) || activeRows.get(poolKeyText(key)) !== undefined;
}

/**
 * An endpoint that was deleted with its pool is not a separate change, and shares the fate of the
 * pool's deletion. Returns `holds` if the pool stays deleted, `overridden` if the files win against
 * the deletion, and null for any other row.
 */
function findPoolDeletion(
  { storedRows, activeRows, resting, conflictMessages }: Settling,
  key: ResourceKey,
  row: Override,
): "holds" | "overridden" | null {
  if (key.kind !== "endpoints" || row.value !== null) return null;

  const poolKey = poolKeyText(key);
  const pool = storedRows.get(poolKey);
  // The pool's row must be a deletion, which has the value null. It must not have ended, which a
  // base of null would mean.
  if (pool?.value !== null || pool.base === null) return null;
  if (conflictMessages.has(poolKey)) return "overridden";
  // If settling has given the pool a value again, there is no deletion to share.
  return (activeRows.get(poolKey) ?? resting.get(poolKey))?.value ? null : "holds";
}

type Entry = readonly [key: string, row: Override];

/** Sorts endpoints last, because they need the outcome of their pool. */
const endpointsLast = ([a]: Entry, [b]: Entry): number =>
  Number(a.startsWith("endpoints ")) - Number(b.startsWith("endpoints "));

/**
 * Whether a row is kept only for a rollback: it was deleted with its pool, or it equals the files
 * and remembers earlier changes. The row of an existing steered name never rests, nor does a row
 * with a note, which its client must be able to read.
 */
function isResting(key: ResourceKey, row: Override, isDeletedWithPool: boolean): boolean {
  if (row.value !== null && (key.kind === "names" || row.note)) return false;
  return isDeletedWithPool || (row.taken !== undefined && !isChange(row));
}

/**
 * Returns a search for the rows that may be out of date. It skips those whose base matches these
 * files and that have neither `other` nor `taken`.
 */
const findStaleRowSearch = remembered((sections: Sections) => {
  const mayBeStale = ([rowKey, { base, other, taken }]: Entry): boolean => {
    const { kind, id } = resourceKeyFromText(rowKey);
    // A pool and its endpoints depend on each other.
    if (kind === "pools" || kind === "endpoints") return true;
    if (other !== undefined || taken !== undefined) return true;
    return base !== canonicalText(sections[kind as WrittenSection].get(id));
  };
  return createPageSearch((rows: readonly Entry[]) => rows.filter(mayBeStale));
});

/**
 * Whether all rows of a page create a name that the files lacked (base ""), and remember no change.
 */
const hasOnlyPlainRows = remembered(({ values }: Page<Override>) =>
  values.every(({ base, taken }) => base === "" && taken === undefined),
);

/**
 * Returns a search for the zones whose rows of steered names may be out of date. It skips zones in
 * which only the API has ever steered names.
 */
const findStaleZoneSearch = remembered((zones: DesiredState["zones"]) => {
  const mayBeStale = ([apex, pages]: ZoneRows): boolean =>
    !pages.every((page) => hasOnlyPlainRows(page)) ||
    Boolean(findZoneByApex({ zones }, apex)?.steered.length);
  return createPageSearch((rows: readonly ZoneRows[]) => rows.filter(mayBeStale));
});

type ZoneRows = readonly [apex: string, pages: PackedMap<Override>];

/**
 * For each page of rows, the steered names of the files against which all its rows were found to be
 * up to date.
 */
const checkedAgainst = new WeakMap<Page<Override>, WeakRef<SteeredNames>>();

/**
 * Yields the rows of steered names that may be out of date. There may be a million, so whole pages
 * are skipped.
 */
function* listNamesToSettle(files: View, { names }: RowMap<Override>): Generator<Entry> {
  // Whether the row remembers no changes, or is no deletion and has their flags right for these
  // files.
  const needsNoNewFlags = (row: Override): boolean =>
    row.taken === undefined || (row.value !== null && hasCurrentFlags(files, row));

  for (const [parent, pages] of findStaleZoneSearch(files.state.zones)(names.list)) {
    const steered = findZoneByApex(files.state, parent)?.steered ?? [];
    const packed = toPackedNames(steered);

    for (const page of pages) {
      // A page is skipped if its rows only create names and the files steer none, or if it was
      // found up to date with these very names of the files.
      const hasOnlyNewNames = page.values.every((row) => row.base === "" && needsNoNewFlags(row));
      const wasChecked =
        checkedAgainst.get(page)?.deref() === steered && page.values.every(needsNoNewFlags);
      if ((hasOnlyNewNames && steered.length === 0) || wasChecked) continue;

      // Rows that only create names are up to date if the files have no name in the range of their
      // page.
      const candidates = hasOnlyNewNames && !overlaps(packed, page) ? [] : entriesOf([page]);
      let isUpToDate = true;
      for (const [id, row] of candidates) {
        const baseInFiles = canonicalText(writtenName(lookUp(packed, id) ?? []));
        if (row.base === baseInFiles && needsNoNewFlags(row)) continue;
        isUpToDate = false;
        yield [keyText({ kind: "names", parent, id }), row];
      }
      if (isUpToDate) checkedAgainst.set(page, new WeakRef(steered));
    }
  }
}
