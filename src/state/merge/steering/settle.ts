// SPDX-License-Identifier: Apache-2.0
/**
 * Brings all overrides up to date with the files. settle-row.ts decides for each row. This file adds what an endpoint
 * takes over from its pool, and skips the pages of rows that cannot have changed.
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
import { zoneAt } from "../../../steering/resource/changes.ts";
import {
  isChange,
  keyOf,
  keyText,
  type Override,
  type ResourceKey,
} from "../../../steering/resource/overlay/keys.ts";
import { RowMap } from "../../../steering/resource/overlay/row-map.ts";
import { type Sections, type View, writtenName } from "../../../steering/resource/overlay/view.ts";
import { packedNames } from "../../../steering/resource/steered-names.ts";
import type { DesiredState, SteeredNames } from "../../../steering/resource/types.ts";
import { canonicalText, type WrittenSection } from "../../../steering/resource/written.ts";
import { hasCurrentFlags, poolKeyText, settleRow } from "./settle-row.ts";

export interface Settled {
  /** The rows that count. */
  readonly rows: RowMap<Override>;
  /** Rows that change nothing, and are kept for a rollback. Those of existing names stay in `rows`, whose pages are shared. */
  readonly resting: ReadonlyMap<string, Override>;
  /** Rows with fields of both sides, which nobody has checked together. */
  readonly mixed: ReadonlySet<string>;
  /** Rows that have lost a conflict. */
  readonly conflicting: ReadonlySet<string>;
  /** What is to be written to the store; null deletes a row. */
  readonly updates: ReadonlyMap<string, Override | null>;
  /** One line for each change by API that the files replace by something else. */
  readonly overridden: readonly string[];
  /** Rows that were made for a later revision, and do not count yet. */
  readonly early: readonly string[];
}

/**
 * `revision`: that of the files in a cluster. `unfit`: mixed rows that were found invalid, and give way. `inExport`: see
 * `Overrides`.
 */
export function settle(
  files: View,
  stored: ReadonlyMap<string, Override>,
  revision: number | undefined,
  unfit: ReadonlySet<string> = new Set(),
  inExport: ReadonlySet<string> = new Set(),
): Settled {
  const all = RowMap.from(stored);
  const counting = new Map<string, Override | undefined>();
  const resting = new Map<string, Override>();
  const updates = new Map<string, Override | null>();
  const lines = new Map<string, string>();
  const mixed = new Set<string>();
  const early: string[] = [];

  const hasPool = (key: ResourceKey): boolean =>
    key.kind !== "endpoints" ||
    files.sections.pools.has(key.parent) ||
    counting.get(poolKeyText(key)) !== undefined;

  /** An endpoint that was deleted with its pool is no change of its own, and shares the fate of that deletion. */
  const findPoolDeletion = (key: ResourceKey, row: Override): "holds" | "overridden" | null => {
    if (key.kind !== "endpoints" || row.value !== null) return null;

    const poolKey = poolKeyText(key);
    const pool = all.get(poolKey);
    if (pool?.value !== null || pool.base === null) return null;
    if (lines.has(poolKey)) return "overridden";
    return (counting.get(poolKey) ?? resting.get(poolKey))?.value ? null : "holds";
  };

  const others = unfit.size > 0 ? all.others : findOpenRowSearch(files.sections)(all.others.list);
  for (const [text, before] of [...others, ...listNamesToSettle(files, all)].sort(endpointsLast)) {
    const key = keyOf(text);
    const poolDeletion = findPoolDeletion(key, before);
    const fits = hasPool(key) && !unfit.has(text) && poolDeletion !== "overridden";
    const context = { files, key, revision, fits, rows: all };
    const { row, update, line, isEarly, isMixed } = settleRow(context, before);

    const rests = row !== undefined && isResting(key, row, poolDeletion !== null);
    counting.set(text, rests ? undefined : row);
    if (rests) resting.set(text, row);
    if (update !== undefined) updates.set(text, update);
    if (line !== undefined && poolDeletion === null) lines.set(text, line);
    if (isEarly) early.push(text);
    if (isMixed) mixed.add(text);
  }

  const conflicting = new Set(lines.keys());
  const overridden = [...lines].flatMap(([text, line]) => (inExport.has(text) ? [] : line));
  overridden.sort();
  return { rows: all.with(counting), resting, mixed, conflicting, updates, overridden, early };
}

type Entry = readonly [key: string, row: Override];

/** An endpoint needs the outcome of its pool. */
const endpointsLast = ([a]: Entry, [b]: Entry): number =>
  Number(a.startsWith("endpoints ")) - Number(b.startsWith("endpoints "));

/** See `Settled.resting`. A row with a note stays too, so that its client can read the note. */
function isResting(key: ResourceKey, row: Override, isDeletedWithPool: boolean): boolean {
  if (row.value !== null && (key.kind === "names" || row.note)) return false;
  return isDeletedWithPool || (row.taken !== undefined && !isChange(row));
}

/** Gives the rows that may not be up to date. Most others were made beside these very files, and have no history. */
const findOpenRowSearch = remembered((sections: Sections) => {
  const isOpen = ([text, { base, other, taken }]: Entry): boolean => {
    const { kind, id } = keyOf(text);
    // A pool and its endpoints depend on each other.
    if (kind === "pools" || kind === "endpoints") return true;
    if (other !== undefined || taken !== undefined) return true;
    return base !== canonicalText(sections[kind as WrittenSection].get(id));
  };
  return createPageSearch((rows: readonly Entry[]) => rows.filter(isOpen));
});

const hasOnlyPlainRows = remembered(({ values }: Page<Override>) =>
  values.every(({ base, taken }) => base === "" && taken === undefined),
);

/** Leaves out the zones in which only the API has ever steered names. */
const findOpenZoneSearch = remembered((zones: DesiredState["zones"]) => {
  const isOpen = ([apex, pages]: ZoneRows): boolean =>
    !pages.every((page) => hasOnlyPlainRows(page)) ||
    Boolean(zoneAt({ zones }, apex)?.steered.length);
  return createPageSearch((rows: readonly ZoneRows[]) => rows.filter(isOpen));
});

type ZoneRows = readonly [apex: string, pages: PackedMap<Override>];

/** By page of rows: the steered names of the files with which all its rows were found to be up to date. */
const checkedAgainst = new WeakMap<Page<Override>, WeakRef<SteeredNames>>();

/** The rows of steered names that may not be up to date. There may be a million, so whole pages are skipped. */
function* listNamesToSettle(files: View, { names }: RowMap<Override>): Generator<Entry> {
  const needsNoNewFlags = (row: Override): boolean =>
    row.taken === undefined || (row.value !== null && hasCurrentFlags(files, row));

  for (const [parent, pages] of findOpenZoneSearch(files.state.zones)(names.list)) {
    const steered = zoneAt(files.state, parent)?.steered ?? [];
    const packed = packedNames(steered);
    for (const page of pages) {
      const hasOnlyNewNames = page.values.every((row) => row.base === "" && needsNoNewFlags(row));
      const wasChecked =
        checkedAgainst.get(page)?.deref() === steered && page.values.every(needsNoNewFlags);
      if ((hasOnlyNewNames && steered.length === 0) || wasChecked) continue;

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
